/** The options of `startTestBroker`, and their translation into the gateway's flags. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { BootError } from "@amqp/util";

/** Options of {@link startTestBroker}. */
export interface TestBrokerOptions {
  /** `rabbitmq` adds RabbitMQ's features, such as dots in names, priorities and policies. The default is `hip`. */
  readonly profile?: "hip" | "rabbitmq" | undefined;
  /** The exchanges, queues and bindings to create: a RabbitMQ definitions file's path, or its content. */
  readonly definitions?: string | TestDefinitions | undefined;
  /** The only users that may log in. Without this option, any login is accepted. */
  readonly users?: readonly TestUser[] | undefined;
  /** The Service Bus entities to create, or the path of the emulator's Config.json. */
  readonly serviceBus?: string | TestEntities | undefined;
  /** Further flags of `amqp-gateway`, such as `["--ops-port=0"]`. They take precedence over the other options. */
  readonly args?: readonly string[];
}

/** Definitions as RabbitMQ exports them. An entry without a `vhost` belongs to `/`. */
export interface TestDefinitions {
  readonly exchanges?: readonly { name: string; type: string; [field: string]: unknown }[];
  readonly queues?: readonly { name: string; [field: string]: unknown }[];
  readonly bindings?: readonly {
    source: string;
    destination: string;
    destination_type: string;
    routing_key: string;
    [field: string]: unknown;
  }[];
  readonly [section: string]: unknown;
}

/** A user of a test broker. */
export interface TestUser {
  readonly name: string;
  readonly password: string;
  /** RabbitMQ's tags, such as `administrator`. The management API needs one. */
  readonly tags?: readonly string[];
  /**
   * Regular expressions for the names that the user may use, by virtual host. By default the user has every right in
   * `/`.
   */
  readonly permissions?: Readonly<Record<string, { configure?: string; write?: string; read?: string }>>;
}

/** The queues and topics of a namespace, as in the Service Bus emulator's Config.json. */
export interface TestEntities {
  readonly Queues?: readonly TestEntity[];
  readonly Topics?: readonly (TestEntity & {
    readonly Subscriptions?: readonly (TestEntity & { readonly Rules?: readonly TestEntity[] })[];
  })[];
}

/** A Service Bus queue, topic, subscription or rule. */
export interface TestEntity {
  readonly Name: string;
  /** The properties under the emulator's names, such as `{ LockDuration: "PT1M", RequiresSession: true }`. */
  readonly Properties?: Readonly<Record<string, unknown>>;
}

const EVERY_RIGHT: TestUser["permissions"] = { "/": { configure: ".*", write: ".*", read: ".*" } };

/** Translates the options into flags, and writes the files that those name into `folder`. @throws BootError */
export function toFlags(options: TestBrokerOptions, folder: string): string[] {
  const { profile, definitions, users, serviceBus, args = [], ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw new BootError(
      `startTestBroker has no option ${JSON.stringify(unknown)}`,
      "use profile, definitions, users, serviceBus or args",
    );
  if (users !== undefined && !Array.isArray(users)) throw new BootError("the option users must be a list");
  const toFile = (name: string, content: object): string => {
    const path = join(folder, name);
    writeFileSync(path, JSON.stringify(content));
    return path;
  };
  const values = {
    profile,
    definitions: typeof definitions === "object" ? toFile("definitions.json", definitions) : definitions,
    users: users && JSON.stringify(users.map((user) => ({ permissions: EVERY_RIGHT, ...user }))),
    // Logins would otherwise shut out the key in `connectionString`.
    "servicebus-emulator-key": users && serviceBus && "always",
    "servicebus-config":
      typeof serviceBus === "object" ? toFile("Config.json", toEmulatorConfig(serviceBus)) : serviceBus,
  };
  return [
    ...Object.entries(values).flatMap(([flag, value]) => (value === undefined ? [] : `--${flag}=${value}`)),
    ...args,
  ];
}

function toEmulatorConfig(entities: TestEntities): object {
  return { UserConfig: { Namespaces: [{ Name: "sbemulatorns", ...entities }] } };
}

/**
 * Replaces the advice to set a variable, which a test broker ignores. This is done when a text is shown, because the
 * table of refusals and the translator's faults are released with the variable's name in them.
 */
export function adviseInstead(advice: string, setting: string): (text: string) => string {
  return (text) =>
    text
      .replace(/set AMQP_PROFILE=rabbitmq( \(--profile\) or AMQP_NAMES=escaped)?/g, advice)
      .replaceAll("AMQP_PROFILE=rabbitmq", setting);
}

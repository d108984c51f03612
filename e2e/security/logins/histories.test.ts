// After each step of the histories in histories.json, other machines can do no more here than on the recorded RabbitMQ.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { expect, it } from "vitest";
import { IMAGE_DEFAULTS_TEXT } from "../../harness/containers/etc-rabbitmq.ts";
import { startProxy } from "../../harness/faults/proxy.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { managementUrl } from "../../harness/gateways/http.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { needs } from "../../harness/platform.ts";
import {
  type Access,
  definitionsOf,
  type Edit,
  follow,
  isStart,
  mount,
  type Server,
  type Start,
  type Step,
} from "./histories.ts";
import { inImage } from "./image.ts";

const record: { readonly histories: readonly { steps: readonly Step[]; access: readonly Access[] }[] } = JSON.parse(
  readFileSync(join(import.meta.dirname, "histories.json"), "utf8"),
);

const REMOTE = "192.0.2.7";

/** Sends a request over the control socket, as rabbitmqctl does, and resolves to its status. */
async function operate(socketPath: string, method: string, path: string, body?: object): Promise<number> {
  const sent = request({ socketPath, method, path: `/api/${path}`, agent: false }).end(body && JSON.stringify(body));
  const [response] = await once(sent, "response");
  await once(response.resume(), "end");
  return response.statusCode;
}

async function apply(socket: string, { edit, name }: Edit): Promise<void> {
  const user = `users/${name}`;
  const exists = (await operate(socket, "GET", user)) === 200;
  if (edit !== "import" && exists === (edit === "add")) return;
  const grant = (vhost: string, pattern: string) =>
    ["PUT", `permissions/${vhost}/${name}`, { configure: pattern, write: pattern, read: pattern }] as const;
  const setPassword = ["PUT", user, { password: "edited" }] as const;
  const requests: Record<Edit["edit"], readonly (readonly [string, string, object?])[]> = {
    untag: [["PUT", user, { tags: [] }]],
    "clear /": [["DELETE", `permissions/%2F/${name}`]],
    "restrict /": [grant("%2F", "^$")],
    "grant shop": [grant("shop", ".*")],
    "change password": [setPassword],
    delete: [["DELETE", user]],
    add: [setPassword, grant("%2F", ".*")],
    import: [["POST", "definitions", definitionsOf(name)]],
  };
  for (const each of requests[edit]) expect([200, 201, 204, 404]).toContain(await operate(socket, ...each));
}

async function start(step: Start, dataDir: string): Promise<Server> {
  needs("a POSIX shell");
  const [etc, socket] = [temporaryFolder("etc"), join(temporaryFolder("control"), "socket")];
  const env = { ...mount(step, etc, IMAGE_DEFAULTS_TEXT), ETC_RABBITMQ: etc, AMQP_CONTROL_SOCKET: socket };
  const gateway = await bootGateway(inImage("", { env, dataDir, args: ["--trusted-proxies=127.0.0.1"] }));
  const proxy = await startProxy("127.0.0.1", gateway.port, `PROXY TCP4 ${REMOTE} 127.0.0.1 1 5672\r\n`);
  return {
    remote: `127.0.0.1:${proxy.port}`,
    managementUrl: managementUrl(gateway),
    headers: { "x-forwarded-for": REMOTE },
    addVhost: async (name) => expect(await operate(socket, "PUT", `vhosts/${name}`, {})).toBe(201),
    apply: (edit) => apply(socket, edit),
    stop: async () => void (await Promise.all([proxy.close(), gateway.stop()])),
  };
}

/** The logins that a later start has set with a real password, which RabbitMQ ignores. */
function changedLogins(steps: readonly Step[]): readonly string[] {
  const [first, ...later] = steps.filter(isStart).map(({ user }) => user.replace(/^-/, "guest"));
  return later.filter((login) => login !== first && /:(one|two)$/.test(login));
}

/** Returns the access that RabbitMQ does not give, without the exceptions that docs/reference/differences.md lists. */
function excess(steps: readonly Step[], here: Access, there: Access): readonly string[] {
  const changed = changedLogins(steps);
  return Object.entries(here).flatMap(([login, access]) => {
    const [name] = login.split(":");
    if (changed.includes(login)) return [];
    // A renamed default user keeps its place when its password is edited.
    const isRenamed = changed.some((each) => each.startsWith(`${name}:`)) && login.endsWith(":edited");
    if (isRenamed && there[login] === undefined) return [];
    const isUnrestricted = ["administrator", "configure /", "write /", "read /"].every((each) =>
      there[login]?.includes(each),
    );
    const allowed = (right: string) => there[login]?.includes(right) || (isUnrestricted && right.endsWith(" shop"));
    return access.filter((right) => !allowed(right)).map((right) => `${login} ${right}`);
  });
}

it("the record is complete", () => {
  expect(record.histories).toHaveLength(30);
});

it.each(record.histories.map((history, at) => ({ ...history, at })))("history $at", async ({ steps, access }) => {
  const dataDir = temporaryFolder("data");
  const seen = await follow(steps, (step) => start(step, dataDir));
  for (const [at, here] of seen.entries()) {
    const [past, there = {}] = [steps.slice(0, at + 1), access[at]];
    expect(excess(past, here, there), JSON.stringify(past)).toEqual([]);
    // A chosen password that the settings have not changed keeps working.
    const chosen = Object.keys(there).filter((login) => /^(app|ada):(one|two|edited)$/.test(login));
    if (changedLogins(past).length === 0)
      expect(Object.keys(here), JSON.stringify(past)).toEqual(expect.arrayContaining(chosen));
  }
});

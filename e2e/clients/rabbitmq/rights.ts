// A random program of users, their rights, and what they try over AMQP 0-9-1, AMQP 1.0 and HTTP. A step's result is
// "ok", the text of a refused right ("refused" over HTTP), or "failed". Left out: HTTP status codes, and whether AMQP
// 1.0 ends the session or only the link. Passive declares are tested in e2e/security, because their rights differ
// between the patch releases of RabbitMQ 4.2.
import type { ConfirmChannel } from "amqplib";
import type { EventContext } from "rhea";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { Http } from "../../harness/gateways/http.ts";
import { randomOf } from "../../harness/random.ts";
import { connectTo } from "../../harness/rhea/links.ts";

/** A broker with the administrator guest. */
export interface Broker {
  readonly port: number;
  readonly management: string;
}

export interface RightsStep {
  readonly name: string;
  run(broker: Broker): Promise<unknown>;
}

const PASSWORD = "secret";
const QUEUES = ["app.jobs", "app.mail", "old-app.jobs", "Ünï", "q"];
const EXCHANGES = { "app.events": "topic", events: "topic", "app.fan": "fanout", x: "direct" };
const KEYS = ["eu.paid", "us.paid", "eu", "", "u0.a", "u1.a", "u-0.a", "#"];
const PATTERNS = [
  ...[
    ".*",
    ".*",
    ".*",
    "",
    "^$",
    "^app\\..*",
    "app\\.",
    "jobs$",
    "^(amq\\.gen.*|app\\..*)$",
    "^(amq\\.default|events|q)$",
  ],
  ...["^(?!old-)", "(?i)^APP", "\\Aapp\\.[[:lower:]]+\\z", "^\\Qapp.\\E", "^.{3,5}$", "^(\\w+\\.?)+$", "^[^.]+$"],
];
const TOPIC_PATTERNS = [".*", "", "^eu\\.", "paid$", "^{username}\\.", "^({username}|eu)\\b", "^[a-z.]+$"];
const TAGS = ["", "management", "management,impersonator", "policymaker", "monitoring"];
const REFUSED = /(configure|write|read) access to .* refused for user '[^']*'|user_id property set to .* was '[^']*'/;

function outcomeOf(text: unknown): string {
  return REFUSED.exec(String(text))?.[0].replace(/amq\.gen-[\w-]+/, "amq.gen-") ?? "failed";
}

export function rightsProgramOf(seed: number, length: number): readonly RightsStep[] {
  const random = randomOf(seed, "rights");
  const vhost = `rights${seed}`;
  const users = ["u0", "u1", "u.0"];
  const exchanges = Object.keys(EXCHANGES);
  const [queue, exchange, key] = [() => random.pick(QUEUES), () => random.pick(exchanges), () => random.pick(KEYS)];

  const request = (user: string, method: string, path: string, body?: object): RightsStep => ({
    name: `${user}: ${method} ${path} ${JSON.stringify(body)}`,
    run: async ({ management }) => {
      const http = new Http(management, `${user}:${user === "guest" ? user : PASSWORD}`);
      const reply = await http.ask(method, encodeURI(path), body, { "content-type": "application/json" });
      if (user === "guest" && method !== "DELETE" && reply.status >= 300)
        throw new Error(`${path}: ${reply.body?.reason}`);
      // For most routes RabbitMQ says only "Access refused."
      const isRefused = /access.refused/i.test(reply.body?.reason) || outcomeOf(reply.body?.reason) !== "failed";
      return reply.status < 300 ? "ok" : isRefused ? "refused" : "failed";
    },
  });
  const declarations = [
    ...QUEUES.map((name) => request("guest", "PUT", `queues/${vhost}/${name}`, { durable: true })),
    ...Object.entries(EXCHANGES).map(([name, type]) =>
      request("guest", "PUT", `exchanges/${vhost}/${name}`, { type, durable: true }),
    ),
  ];
  const grant = (user: string): RightsStep => {
    const [configure, write, read] = [1, 2, 3].map(() => random.pick(PATTERNS));
    return request("guest", "PUT", `permissions/${vhost}/${user}`, { configure, write, read });
  };
  /**
   * By exchange and user. Repeated after a deletion: RabbitMQ drops them with their exchange, a documented difference.
   */
  const topicGrants = new Map<string, Map<string, RightsStep>>();
  const grantTopic = (user: string): RightsStep => {
    const [write, read] = [1, 2].map(() => random.pick(TOPIC_PATTERNS));
    const body = { exchange: exchange(), write, read };
    const step = request("guest", "PUT", `topic-permissions/${vhost}/${user}`, body);
    topicGrants.set(body.exchange, new Map(topicGrants.get(body.exchange)).set(user, step));
    return step;
  };
  const tag = (user: string): RightsStep =>
    request("guest", "PUT", `users/${user}`, { password: PASSWORD, tags: random.pick(TAGS) });

  // Each step has its own connection, because RabbitMQ's channels cache what they were permitted.
  const classic = (user: string, name: string, use: (channel: ConfirmChannel) => Promise<unknown>): RightsStep => ({
    name: `${user}: ${name}`,
    run: async ({ port }) => {
      const connection = await login(port, { user, password: user === "guest" ? user : PASSWORD, vhost });
      const channel = await channelOf(connection);
      const refused = new Promise<Error>((resolve) => channel.once("error", resolve));
      const outcome = await use(channel).then(
        () => "ok",
        async () => outcomeOf((await refused).message),
      );
      await connection.close();
      return outcome;
    },
  });
  const call = (user: string, method: keyof ConfirmChannel, ...args: unknown[]): RightsStep =>
    classic(user, `${String(method)} ${JSON.stringify(args)}`, (channel) =>
      // Cast: a table gives the method's name and arguments.
      Reflect.apply(channel[method] as () => Promise<unknown>, channel, args),
    );
  const publishing = (user: string): RightsStep => {
    const [to, routingKey] = random.chance(0.2) ? ["", queue()] : [random.pick([...exchanges, "app.none"]), key()];
    const options = {
      ...(random.chance(0.2) && { userId: random.pick(users) }),
      ...(random.chance(0.2) && { CC: [key()] }),
    };
    return classic(user, `publish ${JSON.stringify([to, routingKey, options])}`, async (channel) => {
      channel.publish(to, routingKey, Buffer.from("text"), options);
      // Without waiting for the confirm: a refusal must precede the channel's next answer.
      await channel.prefetch(1);
    });
  };
  const link = (user: string, role: "sender" | "receiver", address: string): RightsStep => ({
    name: `${user}: AMQP 1.0 ${role} ${address}`,
    run: async ({ port }) => {
      const connection = await connectTo(port, { username: user, password: PASSWORD, hostname: `vhost:${vhost}` });
      const outcome = await new Promise((resolve) => {
        for (const scope of ["connection", "session", "sender", "receiver"] as const)
          connection.on(`${scope}_error`, (context: EventContext) =>
            resolve(outcomeOf((context[scope]?.error as { description?: string })?.description)),
          );
        for (const event of ["accepted", "released", "receiver_drained"]) connection.on(event, () => resolve("ok"));
        connection.on("rejected", ({ delivery }: EventContext) =>
          resolve(outcomeOf(delivery?.remote_state?.error?.description)),
        );
        if (role === "sender")
          connection
            .open_sender(address)
            .once("sendable", ({ sender }: EventContext) => sender?.send({ body: "text" }));
        else
          connection
            .open_receiver({ source: address, credit_window: 0 })
            .once("receiver_open", ({ receiver }: EventContext) => {
              receiver?.add_credit(1_000);
              receiver?.drain_credit();
            });
      });
      connection.close();
      return outcome;
    },
  });

  const attempt = (user: string): readonly RightsStep[] => {
    const [q, x] = [queue(), exchange()];
    const fresh = `${random.pick(["app.", "new."])}${steps.length}`;
    const message = {
      routing_key: key(),
      payload: "text",
      payload_encoding: "string",
      properties: random.chance(0.3) ? { user_id: "u0" } : {},
    };
    const redeclare = (kind: string, name: string): RightsStep[] =>
      declarations.filter((step) => step.name.includes(`${kind}/${vhost}/${name} `));
    return random.pick<() => readonly RightsStep[]>([
      () => [call(user, "assertQueue", random.pick([q, fresh, ""]), { exclusive: false })],
      () => [call(user, "assertQueue", fresh, { deadLetterExchange: random.pick([x, ""]) })],
      () => [call(user, "assertExchange", fresh, "fanout", random.chance(0.7) ? { alternateExchange: x } : {})],
      () => [call(user, random.pick(["purgeQueue", "get"] as const), random.pick([q, q, "app.none"]))],
      () => [classic(user, `consume ${q}`, (channel) => channel.consume(q, () => undefined))],
      () => [call(user, "deleteQueue", q), ...redeclare("queues", q)],
      () => [call(user, "deleteExchange", x), ...redeclare("exchanges", x), ...(topicGrants.get(x)?.values() ?? [])],
      () => [call(user, random.pick(["bindQueue", "bindQueue", "unbindQueue"] as const), q, x, key())],
      () => [call(user, random.pick(["bindExchange", "unbindExchange"] as const), exchange(), x, key())],
      () => [publishing(user)],
      () => [publishing(user)],
      () => [publishing(user)],
      () => [link(user, "sender", `/exchanges/${x}/${encodeURIComponent(key() || "k")}`)],
      () => [link(user, random.pick(["sender", "receiver"] as const), `/queues/${encodeURIComponent(q)}`)],
      () => [request(user, "POST", `exchanges/${vhost}/${x}/publish`, message)],
      () => [
        request(user, "POST", `queues/${vhost}/${q}/get`, { count: 1, ackmode: "ack_requeue_false", encoding: "auto" }),
      ],
      () => [request(user, "POST", `bindings/${vhost}/e/${x}/q/${q}`, { routing_key: key() })],
      () => [request(user, "PUT", `queues/${vhost}/${fresh}`, { durable: true })],
      () => [request(user, "DELETE", `queues/${vhost}/${q}/contents`)],
      () => [random.pick([grant, grant, grantTopic, grantTopic, tag])(user)],
      () => [random.pick([grant, grantTopic])(user)],
    ])();
  };

  const listing = (user: string): readonly RightsStep[] =>
    [
      "overview",
      "nodes",
      "vhosts",
      "users",
      "permissions",
      "topic-permissions",
      "definitions",
      "connections",
      "consumers",
    ]
      .concat(
        [vhost, "foreign"].flatMap((name) => [
          `vhosts/${name}`,
          `vhosts/${name}/connections`,
          `queues/${name}`,
          `exchanges/${name}`,
          `bindings/${name}`,
          `policies/${name}`,
        ]),
      )
      .map((path) => request(user, "GET", path));

  const steps: RightsStep[] = [
    ...[vhost, "foreign"].map((name) => request("guest", "PUT", `vhosts/${name}`, {})),
    request("guest", "PUT", `permissions/${vhost}/guest`, { configure: ".*", write: ".*", read: ".*" }),
    ...declarations,
    ...users.flatMap((user) => [tag(user), grant(user), grantTopic(user), grantTopic(user)]),
  ];
  while (steps.length < length) steps.push(...attempt(random.pick(users)));
  return [...steps, ...users.flatMap(listing)];
}

// What NATS users ordinarily do beside a stream. Each row is done to every stream of the gateway.
import type { StoredMsg } from "@nats-io/jetstream";
import { headers } from "@nats-io/transport-node";
import type { NatsClient } from "../../harness/nats/client.ts";
import { PATIENCE } from "../../harness/patience.ts";

/** The body of the neighbour's own messages. */
export const FOREIGN = "foreign";

export interface Stream extends NatsClient {
  readonly name: string;
  readonly subject: string;
  /** The clients' messages in it. */
  readonly stored: readonly StoredMsg[];
  /** Sends a request to JetStream's API, and throws if it is refused. */
  api(verb: string, body?: object): Promise<void>;
}

export interface Row {
  readonly title: string;
  act(stream: Stream): Promise<unknown>;
  /** The messages that the neighbour deletes itself: those that begin with `doomed`, or all that were sent before. */
  readonly deletes?: "doomed" | "earlier";
  /** The gateway logs this warning. */
  readonly warning?: RegExp;
  /** The gateway logs this warning if it serves Service Bus. */
  readonly serviceBusWarning?: RegExp;
  /**
   * With a nats-server that has this fault, of which the start warns, a queue with a consumer can lose its held
   * messages.
   */
  readonly serverFault?: RegExp;
  readonly isBehindLeaf?: boolean;
  /** It is not done to the bucket. */
  readonly sparesBucket?: boolean;
}

const isDoomed = (message: StoredMsg) => message.string().includes("doomed");
const subjectsOf = (messages: readonly StoredMsg[]) => [...new Set(messages.map(({ subject }) => subject))];
/** One subject of each backlog. A publish on that of a schedule would replace the schedule. */
const inlets = ({ stored }: Stream) =>
  subjectsOf(stored).filter((subject) => /\.kept\.0$|\.m\.(active|session)|^amqp-q/.test(subject));

async function publish({ nats }: Stream, subjects: Iterable<string>, fields: Record<string, string> = {}) {
  const all = headers();
  for (const [name, value] of Object.entries(fields)) all.set(name, value);
  // NATS may refuse it.
  for (const subject of subjects) await nats.request(subject, FOREIGN, { headers: all, timeout: PATIENCE });
}

const copy =
  (config: (name: string) => object) =>
  ({ api, name }: Stream) =>
    api(`STREAM.CREATE.COPY_${name}`, { name: `COPY_${name}`, ...config(name) });

const edit = (config: (stream: Stream) => object) => async (stream: Stream) =>
  await stream.api(`STREAM.UPDATE.${stream.name}`, {
    ...(await stream.manager.streams.info(stream.name)).config,
    ...config(stream),
  });

/** Each subject of the stream with one token replaced, and also cut off behind that token. */
async function withWildcards({ manager, name, subject: filter }: Stream) {
  const { subjects = {} } = (await manager.streams.info(name, { subjects_filter: ">" })).state;
  const fixed = filter.split(".").filter((token) => token !== ">").length;
  const odd = new Set<string>();
  const shapes = new Map(Object.keys(subjects).map((subject) => [subject.replace(/[^.]+$/, ""), subject.split(".")]));
  for (const tokens of shapes.values())
    for (let index = fixed; index < tokens.length; index++)
      for (const wildcard of ["*", ">", "*x"]) {
        odd.add(tokens.with(index, wildcard).join("."));
        odd.add([...tokens.slice(0, index), wildcard].join("."));
      }
  if (filter.endsWith(">"))
    for (const rest of ["$txn.*.1", "$pos.*", "$namespace.*", "$journal.*", "*.m.due"])
      odd.add(filter.replace(">", () => rest));
  return odd;
}

export const ROWS: readonly Row[] = [
  { title: "mirrors it", act: copy((name) => ({ mirror: { name } })) },
  { title: "mirrors its last messages", act: copy((name) => ({ mirror: { name }, max_msgs: 5 })) },
  {
    title: "mirrors its last message, and the gateway is behind a leaf node",
    act: copy((name) => ({ mirror: { name }, max_msgs: 1 })),
    isBehindLeaf: true,
  },
  {
    title: "makes it the source of a work queue",
    act: copy((name) => ({ sources: [{ name }], retention: "workqueue" })),
  },
  { title: "republishes it", act: edit(() => ({ republish: { src: ">", dest: "audit.>" } })) },
  {
    title: "transforms its subjects",
    act: edit(({ subject }) => ({ subject_transform: { src: subject, dest: `moved.${subject}` } })),
    warning: /subject_transform/,
  },
  {
    title: "reads and acknowledges it with consumers of its own",
    async act({ api, name, stream }) {
      for (const config of [
        { name: "audit", durable_name: "audit", ack_policy: "all", inactive_threshold: 2e9 },
        { name: "glance", ack_policy: "none", inactive_threshold: 2e9 },
      ]) {
        await api(`CONSUMER.CREATE.${name}.${config.name}`, { stream_name: name, config });
        const consumer = await stream.consumers.get(name, config.name);
        for await (const message of await consumer.fetch({ max_messages: 50, expires: 1_000 })) message.ack();
      }
    },
  },
  {
    title: "deletes all its consumers",
    async act({ manager, name }) {
      for (const consumer of await manager.consumers.list(name).next())
        await manager.consumers.delete(name, consumer.name).catch(() => "it has ended by itself");
    },
    // The trim logs the first text, unless the consumers are rebuilt before its next check.
    warning: /lost their consumers|consumer was missing and was rebuilt/,
  },
  {
    title: "publishes on subjects with wildcards",
    act: async (stream) => publish(stream, await withWildcards(stream)),
  },
  {
    title: "publishes with NATS's own headers",
    async act(stream) {
      for (const fields of [
        { "Nats-Msg-Id": "1" },
        { "Nats-TTL": "1s" },
        { "Nats-Expected-Last-Sequence": "1" },
        { "Nats-Incr": "+1" },
        { "Nats-Msg-Size": "many" },
        { "Nats-Batch-Id": "unfinished", "Nats-Batch-Sequence": "1" },
        // As a message that another stream has republished.
        { "Nats-Stream": "OTHER", "Nats-Subject": "other", "Nats-Sequence": "1000000", "Nats-Last-Sequence": "7" },
      ])
        await publish(stream, inlets(stream), fields);
    },
  },
  {
    title: "publishes rollups",
    act: (stream) => publish(stream, inlets(stream), { "Nats-Rollup": "sub" }),
    serviceBusWarning: /Nats-Rollup/,
    deletes: "earlier",
  },
  {
    title: "deletes single messages",
    async act({ manager, name, stored }) {
      for (const { seq } of stored.filter(isDoomed))
        await manager.streams.deleteMessage(name, seq).catch(() => "it was due");
    },
    deletes: "doomed",
  },
  {
    title: "purges single subjects",
    async act({ api, name, stored }) {
      const shared = subjectsOf(stored.filter((message) => !isDoomed(message)));
      for (const filter of subjectsOf(stored))
        if (!shared.includes(filter)) await api(`STREAM.PURGE.${name}`, { filter });
    },
    serverFault: /can lose a queue's other unacknowledged messages/,
    deletes: "doomed",
  },
  {
    title: "purges it",
    act: ({ api, name }) => api(`STREAM.PURGE.${name}`),
    deletes: "earlier",
    sparesBucket: true,
    serviceBusWarning: /AMQP_SB was purged/,
  },
];

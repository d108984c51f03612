/**
 * The import rules of the house (CONTRIBUTING.md) are linter rules. Here each is shown a file that breaks it and one
 * that keeps it, laid out in a folder of its own and checked by lint-imports.mjs: biome reports nothing on standard
 * input, and a violating file must not stand in the tree itself.
 */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";

const script = fileURLToPath(new URL("../lint-imports.mjs", import.meta.url));
const folder = mkdtempSync(join(tmpdir(), "imports-"));

/** file, what it imports, and a piece of the message it must earn (absent: it is allowed). */
const cases: readonly (readonly [file: string, from: string, message?: string])[] = [
  ["packages/codec/src/frames.ts", "./reader.ts"],
  ["packages/codec/src/frames.ts", "@amqp/translator", "depend on nothing"],
  ["packages/codec/src/frames.ts", "node:fs", "depend on nothing"],
  ["packages/codec/src/frames.ts", "../../translator/src/names.ts", "reaches into another"],
  ["packages/selector/src/parser.ts", "./lexer.ts"],
  ["packages/selector/src/parser.ts", "@amqp/codec", "depend on nothing"],
  ["packages/selector/src/parser.ts", "node:crypto", "depend on nothing"],
  ["packages/selector/test/like.test.ts", "../../codec/src/frames.ts", "reaches into another"],
  ["packages/codec10/src/frames.ts", "./reader.ts"],
  ["packages/codec10/src/frames.ts", "@amqp/codec", "depend on nothing"],
  ["packages/codec10/src/frames.ts", "node:buffer", "depend on nothing"],
  ["packages/engine10/src/session.ts", "./link.ts"],
  ["packages/engine10/src/session.ts", "@amqp/codec10"],
  ["packages/engine10/src/session.ts", "@amqp/codec", "imports codec10 and nothing else"],
  ["packages/engine10/src/session.ts", "node:timers", "imports codec10 and nothing else"],
  ["packages/engine10/src/session.ts", "../../codec10/src/frames.ts", "reaches into another"],
  ["packages/broker/src/core/leader/skip.ts", "node:timers/promises", "Wait with a Lifetime"],
  ["packages/translator/src/names.ts", "./fault.ts"],
  ["packages/translator/src/names.ts", "@amqp/codec", "depend on nothing"],
  ["packages/jetstream/src/stream/stream.ts", "@nats-io/nats-core"],
  ["packages/jetstream/src/stream/stream.ts", "@amqp/topology", "jetstream knows no exchange"],
  ["packages/topology/src/nats.ts", "@nats-io/jetstream", "Only @amqp/jetstream sends"],
  ["packages/broker/src/nats/jetstream.ts", "@nats-io/jetstream", "Only @amqp/jetstream sends"],
  ["apps/gateway/src/nats/check.ts", "@nats-io/jetstream", "Only @amqp/jetstream sends"],
  ["packages/topology/src/nats.ts", "@amqp/jetstream/internal", "topology imports the translator"],
  ["packages/broker/src/amqp091/outbox.ts", "@amqp/jetstream/util"],
  ["packages/broker/src/amqp091/outbox.ts", "@amqp/jetstream", "knows the ports of core/ only"],
  ["packages/broker/src/core/host/replica.ts", "@amqp/jetstream/internal", "knows JetStream by its port"],
  ["packages/topology/src/topology.ts", "@amqp/translator"],
  ["packages/topology/src/topology.ts", "@amqp/codec", "topology imports the translator"],
  ["packages/topology/src/topology.ts", "@amqp/broker", "topology imports the translator"],
  ["packages/topology/src/nats.ts", "@amqp/broker", "topology imports the translator"],
  ["apps/gateway/src/boot/boot.ts", "@amqp/broker/internal"],
  ["packages/topology/src/topology.ts", "@amqp/broker/internal", "topology imports the translator"],
  ["packages/broker/src/core/queue/queue.ts", "@amqp/topology"],
  ["packages/broker/src/core/queue/queue.ts", "@amqp/translator"],
  ["packages/broker/src/amqp091/channel.ts", "@amqp/codec"],
  ["packages/broker/src/amqp10/filters.ts", "@amqp/selector"],
  ["packages/broker/src/amqp091/channel.ts", "../core/ports/virtual-host.ts"],
  ["packages/broker/src/amqp091/channel.ts", "../core/queue/queue.ts", "ports of core/ only"],
  ["packages/broker/src/amqp091/channel.ts", "../nats/jetstream.ts", "ports of core/ only"],
  ["packages/broker/src/amqp091/channel/channel.ts", "../outbox.ts"],
  ["packages/broker/src/amqp091/channel/channel.ts", "../../core/ports/message.ts"],
  ["packages/broker/src/amqp091/channel/channel.ts", "../connection.ts", "the interface that it declares"],
  ["packages/broker/src/amqp091/methods/basic.ts", "../connection.ts", "the interface that it declares"],
  ["packages/broker/src/server/login.ts", "../auth/authenticator.ts"],
  ["packages/broker/src/server/login.ts", "../amqp091/connection.ts", "knows a protocol by protocol.ts"],
  ["packages/broker/src/auth/jwt.ts", "../core/namespace.ts"],
  ["packages/broker/src/auth/jwt.ts", "../server/login.ts", "knows neither server/"],
  ["packages/broker/src/auth/nats.ts", "@nats-io/nats-core"],
  ["packages/broker/src/core/replica.ts", "../server/login.ts", "speaks no protocol's terms"],
  ["packages/broker/src/core/replica.ts", "../nats/jetstream.ts", "knows JetStream by its port"],
  ["packages/broker/src/core/replica.ts", "./leader/leader.ts"],
  ["packages/broker/src/core/queue/queue.ts", "../ports/jetstream.ts"],
  ["packages/broker/src/core/queue/queue.ts", "../replicas/rpc.ts"],
  ["packages/broker/src/core/queue/queue.ts", "../replicas/replicas.ts", "other replicas by its context"],
  ["packages/broker/src/core/queue/queue.ts", "../leader/leader.ts", "folders below it"],
  ["packages/broker/src/core/leader/queues.ts", "../replicas/leader-election.ts"],
  ["packages/broker/src/core/leader/queues.ts", "../queue/queue.ts", "by the context that it is given"],
  ["packages/broker/src/core/leader/queues.ts", "../host/replica.ts", "folders below it"],
  ["packages/broker/src/core/leader/context.ts", "../queue/local-queues.ts"],
  ["packages/broker/src/core/monitoring/inspector.ts", "../host/context.ts", "folders below it"],
  ["packages/broker/src/core/ports/virtual-host.ts", "../storage/transaction.ts", "folders below it"],
  ["packages/broker/src/core/replicas/replicas.ts", "../ports/jetstream.ts"],
  ["packages/broker/src/core/replicas/replicas.ts", "../queue/queue.ts", "folders below it"],
  ["packages/broker/src/nats/pull.ts", "../core/ports/jetstream.ts"],
  ["packages/broker/src/nats/pull.ts", "../core/host/context.ts", "implements the ports of core/"],
  ["packages/broker/src/nats/side/writer.ts", "../../server/server.ts", "implements the ports of core/"],
  ["packages/broker/src/amqp091/channel.ts", "@amqp/gateway", "broker imports the codecs"],
  ["packages/broker/src/nats.ts", "@amqp/gateway", "broker imports the codecs"],
  ["packages/broker/src/server/server.ts", "@amqp/gateway", "broker imports the codecs"],
  ["packages/topology/src/topology.ts", "@nats-io/nats-core", "know the NATS client"],
  ["packages/broker/src/servicebus/queue/queue.ts", "../nats/store.ts"],
  ["packages/broker/src/servicebus/queue/locks.ts", "../entities/records.ts", "folders of servicebus/ below it"],
  ["packages/broker/src/servicebus/nats/store.ts", "../queue/queue.ts", "folders of servicebus/ below it"],
  ["packages/broker/src/servicebus/links/connection.ts", "../amqp10/nodes.ts"],
  ["packages/broker/src/servicebus/links/connection.ts", "../amqp10/links/attach.ts", "by the ports of amqp10/"],
  ["packages/broker/src/servicebus/operations/peek.ts", "../../server/login.ts", "by the ports of amqp10/"],
  ["packages/broker/src/servicebus/queue/queue.ts", "@nats-io/nats-core", "know the NATS client"],
  ["packages/broker/src/amqp091/channel.ts", "@nats-io/nats-core", "know the NATS client"],
  ["packages/broker/src/amqp091/channel.ts", "@nats-io/nats-core/internal", "know the NATS client"],
  ["packages/broker/src/core/queue/queue.ts", "@nats-io/nats-core", "know the NATS client"],
  ["packages/broker/src/server/server.ts", "@nats-io/nats-core", "know the NATS client"],
  ["apps/gateway/src/boot.ts", "@nats-io/transport-node", "know the NATS client"],
  ["packages/topology/src/nats.ts", "@nats-io/nats-core"],
  ["packages/broker/src/nats/watch.ts", "@nats-io/nats-core"],
  ["apps/gateway/src/nats/nats.ts", "@nats-io/transport-node"],
  ["packages/broker/test/queue.test.ts", "@nats-io/jetstream"],
  ["e2e/spec/nats/native.test.ts", "@nats-io/jetstream"],
  ["packages/broker/src/server/server.ts", "node:net"],
  ["packages/broker/src/server/server.ts", "node:tls"],
  ["packages/broker/src/amqp091/connection.ts", "node:net", "opens sockets"],
  ["packages/broker/src/core/replicas/replicas.ts", "node:tls", "opens sockets"],
  ["packages/broker/src/nats.ts", "net", "opens sockets"],
  ["apps/gateway/src/boot.ts", "node:net", "opens sockets"],
  ["apps/gateway/src/admin/users/definitions.ts", "../../http/management/answer.ts", "folders below it"],
  ["apps/gateway/src/nats/check.ts", "../shovels/store.ts", "folders below it"],
  ["apps/gateway/src/config/config.ts", "../boot/boot.ts", "folders below it"],
  ["apps/gateway/src/http/port.ts", "../admin/check.ts"],
  ["apps/gateway/src/health.ts", "node:http"],
  ["packages/broker/test/server.test.ts", "node:net"],
  ["packages/broker/src/core/replica.ts", "../amqp091/channel.ts", "speaks no protocol's terms"],
  ["packages/broker/src/core/replica.ts", "@amqp/codec", "speaks no protocol's terms"],
  ["apps/gateway/src/boot.ts", "@amqp/broker"],
  ["apps/gateway/src/boot.ts", "@amqp/broker/dist/server.js", "reaches into another"],
  ["packages/broker/src/amqp091/channel.ts", "../../../codec/src/frames.ts", "reaches into another"],
  ["packages/broker/test/queue.test.ts", "../../topology/src/topology.ts", "reaches into another"],
  ["packages/broker/test/queue.test.ts", "../src/core/queue/queue.ts"],
  ["e2e/clients/amqplib.test.ts", "../../packages/codec/src/frames.ts", "reaches into another"],
  ["packages/broker/src/amqp091/outbox.ts", "../amqp10/output.ts", "No front end imports another"],
  ["packages/broker/src/amqp10/output.ts", "../amqp091/outbox.ts", "No front end imports another"],
  ["packages/broker/src/management/management.ts", "../amqp091/outbox.ts", "No front end imports another"],
  ["packages/broker/src/amqp10/output.ts", "../message/convert.ts"],
  ["packages/broker/src/amqp10/output.ts", "../boot/open.ts", "boot/ composes the broker"],
  ["packages/broker/src/index.ts", "./boot/open.ts"],
  ["packages/broker/src/message/convert.ts", "../amqp10/output.ts", "below all front ends"],
  ["packages/broker/src/arguments/arguments.ts", "../amqp091/outbox.ts", "below all front ends"],
  ["packages/broker/src/core/retention/trim.ts", "../leader/queues.ts", "folders below it"],
  ["packages/broker/src/util/stalls.ts", "../core/ports/jetstream.ts", "nothing of the broker but its logger"],
];

const forms = {
  "a value import": (from: string, name: string) => `import { x as ${name} } from "${from}";`,
  "a type import": (from: string, name: string) => `import type { X as ${name} } from "${from}";`,
  "a re-export": (from: string, name: string) => `export { x as ${name} } from "${from}";`,
  "a dynamic import": (from: string, name: string) => `export const ${name} = () => import("${from}");`,
} as const;
type Form = keyof typeof forms;

/** The diagnostics by place, `file:line`. A file's imports stand on lines of their own, so one run of biome shows all. */
const found = new Map<string, string>();
const lines = new Map<string, string[]>();
const places = new Map<string, string>();

cases.forEach(([file, from], index) => {
  for (const [form, write] of Object.entries(forms)) {
    const written = lines.get(file) ?? [];
    lines.set(file, written);
    written.push(write(from, `x${written.length}`));
    places.set(`${index} ${form}`, `${file}:${written.length}`);
  }
});

beforeAll(() => {
  for (const [file, written] of lines) {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), `${written.join("\n")}\n`);
  }
  const only = ["--reporter=github", "--max-diagnostics=none", "."];
  const run = spawnSync(process.execPath, [script, ...only], { cwd: folder, encoding: "utf8" });
  for (const line of run.stdout.split("\n")) {
    const place = /file=(?<file>[^,]+),line=(?<line>\d+).*?::(?<message>.*)$/.exec(line)?.groups;
    if (place === undefined) continue;
    const at = `${String(place.file)
      .replaceAll(sep, "/")
      .split(`${basename(folder)}/`)
      .pop()}:${place.line}`;
    found.set(at, `${found.get(at) ?? ""}${place.message}\n`);
  }
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe.each(Object.keys(forms) as Form[])("%s", (form) => {
  it.each(cases.map(([file, from, message], index) => ({ file, from, message, index })))(
    "$file from $from",
    ({ message, index }) => {
      const told = found.get(places.get(`${index} ${form}`) ?? "");
      if (message === undefined) expect(told).toBeUndefined();
      else expect(told).toContain(message);
    },
  );
});

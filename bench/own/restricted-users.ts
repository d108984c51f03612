// What the gateway's own check of rights costs under the profile: CPU per message, and memory per connected user.
import { setTimeout as sleep } from "node:timers/promises";
import { type ChannelModel, connect } from "amqplib";
import { Http, managementUrl } from "../../e2e/harness/gateways/http.ts";
import { KeyServer, now, signing, token } from "../../packages/protocols/test/auth/issuer.ts";
import { cpuSeconds, residentKib } from "../processes.ts";
import { type Finding, median, type OwnRow } from "../row.ts";
import { startOurs } from "../targets.ts";

const MESSAGES = 90_000;
const MAX_COST_RATIO = 1.05;
const MAX_SCOPES_RATIO = 1.2;
const USERS = 500;
const MAX_GROWTH_MIB = 50;
const SETTLE_MS = 2_000;
const PROFILE = { AMQP_PROFILE: "rabbitmq" };
const PASSWORD = "secret";

/** A gateway whose users `user0`, `user1`, … have prefix permissions and a topic permission. */
async function startWithUsers(count: number): ReturnType<typeof startOurs> {
  const ours = await startOurs({ env: { ...PROFILE, AMQP_USER: `admin:${PASSWORD}`, AMQP_MANAGEMENT_PORT: "0" } });
  const names = Array.from({ length: count }, (_, number) => `user${number}`);
  const granted = (user: string): string => `^(load|${user}\\.).*`;
  const { status, body } = await new Http(managementUrl(ours.gateway), `admin:${PASSWORD}`).ask("POST", "definitions", {
    users: names.map((name) => ({ name, password: PASSWORD })),
    permissions: names.map((user) => ({
      user,
      vhost: "/",
      configure: granted(user),
      write: granted(user),
      read: granted(user),
    })),
    topic_permissions: names.map((user) => ({ user, vhost: "/", exchange: "load.x", write: "^a\\.", read: "^a\\." })),
    exchanges: [{ name: "load.x", vhost: "/", type: "topic", durable: true }].slice(0, count > 1 ? 1 : 0),
  });
  if (status === 204) return ours;
  await ours.stop();
  throw new Error(`the users were refused: ${body.reason}`);
}

const COST: OwnRow = {
  name: "restricted users: publish, consume and ack against an anonymous client",
  must: `at most ${MAX_COST_RATIO} of its CPU per message`,
  measure: async (load, { rounds, scale }): Promise<Finding> => {
    const [anonymous, restricted] = [await startOurs({ env: PROFILE }), await startWithUsers(1)];
    const call = `-m flow -w 1000 -f 100 -s 1024 -e load.x -E topic -K a.0.b -n ${Math.round(MESSAGES * scale)} -U user0 -W ${PASSWORD}`;
    const [costs, rates]: [number[], number[]] = [[], []];
    try {
      // The first quarter warms up. So small a difference needs more rounds than other rows.
      for (let round = 0; round < 4 * rounds; round++) {
        const [checked, plain] = [await load.run(call, restricted), await load.run(call, anonymous)];
        costs.push(checked.micros / plain.micros);
        rates.push(checked.perSecond / plain.perSecond);
      }
    } finally {
      await Promise.all([anonymous.stop(), restricted.stop()]);
    }
    const [cost, rate] = [median(costs.slice(rounds)), median(rates.slice(rounds))];
    const lines = [`restricted : anonymous = ${cost.toFixed(3)} in CPU per message, ${rate.toFixed(3)} in rate`];
    return { lines, met: cost <= MAX_COST_RATIO };
  },
};

const MEMORY: OwnRow = {
  name: `restricted users: memory of ${USERS} connected ones`,
  must: `under ${MAX_GROWTH_MIB} MiB in the gateway and its nats-server`,
  measure: async (): Promise<Finding> => {
    const ours = await startWithUsers(USERS);
    const connections: ChannelModel[] = [];
    const residentMib = async (): Promise<number> => {
      await sleep(SETTLE_MS);
      return ours.pids().reduce((sum, pid) => sum + residentKib(pid), 0) / 1024;
    };
    try {
      const before = await residentMib();
      for (let number = 0; number < USERS; number++) {
        const connection = await connect(`amqp://user${number}:${PASSWORD}@127.0.0.1:${ours.port}`, { noDelay: true });
        connections.push(connection);
        // Each one uses its rights, so that its patterns are compiled.
        const channel = await connection.createConfirmChannel();
        channel.publish("load.x", `a.${number}`, Buffer.alloc(0));
        await channel.waitForConfirms();
      }
      const grown = (await residentMib()) - before;
      return { lines: [`${grown.toFixed(1)} MiB`], met: grown < MAX_GROWTH_MIB };
    } finally {
      await Promise.allSettled(connections.map((connection) => connection.close()));
      await ours.stop();
    }
  },
};

const SCOPES: OwnRow = {
  name: "restricted users: publish with 100 scopes against one",
  must: `at most ${MAX_SCOPES_RATIO} of its CPU per message`,
  measure: async (_, { rounds, scale }): Promise<Finding> => {
    const key = await signing("k");
    const issuer = await KeyServer.start(key.jwk);
    const ours = await startOurs({
      env: { ...PROFILE, AMQP_OAUTH: JSON.stringify({ resource_server_id: "amqp", jwks_uri: issuer.url }) },
    });
    // The keys take turns, and only the last scope permits them.
    const cost = async (length: number): Promise<number> => {
      const scope = Array.from({ length }, (_, at) => `amqp.write:%2F/amq.topic/team${length - at}.*`);
      const connection = await connect(
        `amqp://any:${await token(key, { scope, exp: now() + 3600 })}@127.0.0.1:${ours.port}`,
      );
      const channel = await connection.createConfirmChannel();
      const before = cpuSeconds([ours.gateway.pid]);
      for (let sent = 1; sent <= MESSAGES * scale; sent++) {
        channel.publish("amq.topic", `team1.${sent % 10}`, Buffer.alloc(16));
        if (sent % 500 === 0) await channel.waitForConfirms();
      }
      await connection.close();
      return cpuSeconds([ours.gateway.pid]) - before;
    };
    const ratios: number[] = [];
    try {
      for (let round = 0; round < 4 * rounds; round++) ratios.push((await cost(100)) / (await cost(1)));
    } finally {
      await Promise.all([ours.stop(), issuer.stop()]);
    }
    const ratio = median(ratios.slice(rounds));
    return {
      lines: [`100 scopes : 1 scope = ${ratio.toFixed(2)} in the gateway's CPU per message`],
      met: ratio <= MAX_SCOPES_RATIO,
    };
  },
};

export const RESTRICTED_USERS: readonly OwnRow[] = [COST, MEMORY, SCOPES];

// The bucket, and the calls between gateways, on the model of NATS.

import type { Bucket, Entry } from "@amqp/topology";
import { type GatewayRpc, NoSuchGateway, RemoteError, RpcTimeout } from "../../../../core/src/gateways/rpc.ts";
import { JetStreamUnavailable } from "../../../../core/src/ports/jetstream.ts";
import { heardNatsTime } from "../../../../jetstream/src/util/nats-time.ts";
import { at, time } from "../time.ts";
import type { Link } from "./link.ts";
import type { Nats } from "./server.ts";

export function bucketOf(nats: Nats, link: Link, prefix = ""): Bucket {
  const { publishing: connection } = link;
  const put = (key: string, value: Uint8Array, revision: number, ttl = 0): number | "conflict" | Error =>
    nats.refusesKey(prefix + key, link)
      ? new JetStreamUnavailable("the bucket is full")
      : nats.write(prefix + key, value, revision, { ttl });
  // The write names the deletion that it replaces. After a later one, the gateway has to check its lease and try again.
  const create: Bucket["create"] = async (key, value, check) => {
    const known = nats.revision;
    const isOvertaken = () => {
      const present = nats.entries.get(prefix + key);
      return present !== undefined && present.value === undefined && present.revision > known;
    };
    const written = await connection.write(() => (isOvertaken() ? undefined : put(key, value, 0)), check);
    return written ?? (await create(key, value, check));
  };
  return {
    within: (inner) => bucketOf(nats, link, prefix + inner),
    create,
    update: (key, value, revision, check) => connection.write(() => put(key, value, revision), check),
    remove: (key, revision, check) =>
      connection.write(() => nats.write(prefix + key, undefined, revision, { isDeleted: true }), check),
    expire: (key, revision) => connection.write(() => nats.write(prefix + key, undefined, revision)),
    refresh: (key, value, revision, ttl) => {
      const write = () => {
        const written = put(key, value, revision, ttl);
        if (typeof written === "number" && `${prefix}${key}`.startsWith("r.")) link.renewals.push(time.now);
        return written;
      };
      return connection.write(write, undefined, ttl / 3);
    },
    read: (key) => connection.write(() => ({ value: undefined, revision: 0, ...nats.entries.get(prefix + key), key })),
    lastRevision: async () => {
      const sentAt = time.now;
      const answer = await connection.write(() => ({ ...nats.stampOf(nats.bucketLeader), revision: nats.revision }));
      heardNatsTime(answer, sentAt);
      return answer.revision;
    },
    watch: async (listener) => {
      let seen = 0;
      let waiting: (readonly [revision: number, resolve: () => void])[] = [];
      const watcher = (entry: Entry) =>
        connection.down(() => {
          if (entry.revision <= seen || !nats.watchers.has(watcher)) return;
          seen = entry.revision;
          if (entry.key.startsWith(prefix)) listener.entry({ ...entry, key: entry.key.slice(prefix.length) });
          for (const [revision, resolve] of waiting) if (revision <= seen) resolve();
          waiting = waiting.filter(([revision]) => revision > seen);
        });
      const replay = () => {
        for (const entry of nats.entries.values()) if (entry.revision > seen) watcher(entry);
      };
      const caughtUp = async (revision: number) => {
        if (revision > seen) await new Promise<void>((resolve) => waiting.push([revision, resolve]));
      };
      nats.watchers.add(watcher);
      link.onReturn.add(replay);
      replay();
      await caughtUp(nats.revision);
      return {
        caughtUp,
        stop: async () => {
          nats.watchers.delete(watcher);
          link.onReturn.delete(replay);
        },
      };
    },
  };
}

const asJson = (value: unknown) => (value === undefined ? value : JSON.parse(JSON.stringify(value)));

export function rpcOf(nats: Nats, own: Link): GatewayRpc {
  const { served, publishing } = own;
  let id = "";
  const linkOf = (gateway: string) => nats.links.find((link) => link.isUp && link.served.has(gateway));
  return {
    maxPayload: 2 ** 20,
    call: (gateway, question, details, timeoutMs, stamp) => {
      const sent = asJson(details);
      return publishing.request(timeoutMs, RpcTimeout, (reply) => {
        const route = () => {
          const other = linkOf(gateway);
          if (other === undefined) return reply(new NoSuchGateway(gateway));
          other.publishing.down(() => {
            void other.served
              .get(gateway)
              ?.answer(question, sent, stamp)
              .then(asJson, (error: Error) => new RemoteError(error.name, error.message))
              .then((value) => other.publishing.up(() => reply(value)));
          });
        };
        const delayMs = nats.delayOf(question);
        if (delayMs > 0) at(time.now + delayMs, route);
        else route();
      });
    },
    send: (gateway, frame) =>
      publishing.up(() => {
        if (time.now < own.losesFramesUntil || nats.losesFrame()) return;
        const other = linkOf(gateway);
        other?.publishing.down(() => other.served.get(gateway)?.receive?.(frame));
      }),
    serve: (gateway, answer, receive) => {
      served.delete(id);
      id = gateway;
      served.set(id, { answer, receive });
    },
    close: () => void served.delete(id),
  };
}

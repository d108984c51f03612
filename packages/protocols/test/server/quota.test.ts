// What one connection may have: refused beyond the limit, and not for what is gone.
import { describe, expect, it } from "vitest";
import type { BindingSpec, VirtualHost } from "../../../core/src/ports/virtual-host.ts";
import { Traffic } from "../../../core/src/traffic.ts";
import { DEFAULT_LIMITS, type Limits } from "../../src/server/limits.ts";
import { Quota } from "../../src/server/quota.ts";
import { quietVerbs } from "../amqp091/rig.ts";

/** Verbs to which those queues are there, in a namespace of that size. */
function verbs(exists: (queue: string) => boolean, size = { queues: 0, bindings: 0 }): VirtualHost {
  return { ...quietVerbs(), size, routable: ({ routingKey }) => exists(routingKey) };
}

/** `name` is a queue and a key, with a dot between them. */
function toSpec(name: string): BindingSpec {
  return { queue: name.split(".")[0] ?? "", exchange: "x", key: name, arguments: "" };
}

/** A queue exists as long as it has a binding. */
function withBindings(limits: Partial<Limits>) {
  const bound = new Set<string>();
  const host: VirtualHost = {
    ...verbs((queue) => [...bound].some((name) => toSpec(name).queue === queue)),
    hasBinding: ({ key }) => bound.has(key),
    bind: async (_, specs) => {
      await undefined;
      for (const { key } of specs) bound.add(key);
      return { done: specs.length, refusal: undefined };
    },
  };
  const quota = new Quota({ ...DEFAULT_LIMITS, ...limits }, () => host, new Traffic());
  const bind = async (...names: string[]) => (await quota.bind(host.openClient(), names.map(toSpec))).refusal;
  return { quota, bound, bind };
}

describe("Quota", () => {
  it("refuses queues beyond the limit, but never one that it has declared", () => {
    const quota = new Quota({ ...DEFAULT_LIMITS, queues: 2 }, () => verbs(() => true), new Traffic());
    for (const name of ["a", "b", "a"]) {
      expect(quota.forQueue(name)).toBeUndefined();
      quota.declared(name);
    }
    expect(quota.forQueue("c")).toMatchObject({ code: 506, scope: "channel" });
    expect(quota.forQueue("b")).toBeUndefined();
    quota.deleted("a");
    expect(quota.forQueue("c")).toBeUndefined();
  });

  it("lets a connection make temporary queues and bindings for ever", async () => {
    const { quota, bind, bound } = withBindings({ queues: 3, bindings: 4 });
    for (let i = 0; i < 50; i++) {
      expect(quota.forQueue(`q${i}`)).toBeUndefined();
      quota.declared(`q${i}`);
      expect(await bind(`q${i}.a`, `q${i}.b`)).toBeUndefined();
      for (const key of ["a", "b"]) bound.delete(`q${i - 1}.${key}`); // the one before was auto-deleted
    }
    expect(await bind("q49.c", "q49.d", "q49.e")).toMatchObject({ code: 506 });
  });

  it("no longer counts a removed binding, whoever has removed it", async () => {
    const { quota, bind, bound } = withBindings({ bindings: 1 });
    quota.unbound(toSpec("q.a"));
    expect([await bind("q.a"), await bind("q.b")]).toMatchObject([undefined, { code: 506 }]);
    bound.delete("q.a");
    expect([await bind("q.b", "q.c"), await bind("q.b")]).toMatchObject([{ code: 506 }, undefined]);
  });

  it("counts a binding once, however many requests make it at the same time", async () => {
    const { bind } = withBindings({ bindings: 1 });
    expect(await Promise.all([bind("q.a", "q.a"), bind("q.a")])).toEqual([undefined, undefined]);
    expect([await bind("q.a"), await bind("q.b")]).toMatchObject([undefined, { code: 506 }]);
  });

  it("refuses consumers beyond the limit", () => {
    const quota = new Quota({ ...DEFAULT_LIMITS, consumers: 1 }, () => verbs(() => true), new Traffic());
    quota.consuming(1);
    expect(quota.forConsumer()).toMatchObject({ code: 506 });
    quota.consuming(-1);
    expect(quota.forConsumer()).toBeUndefined();
  });

  it("refuses new entities above the namespace's limit, whoever created the others, but accepts existing ones", () => {
    const limits = { ...DEFAULT_LIMITS, namespaceQueues: 5, namespaceBindings: 9 };
    const quota = new Quota(limits, () => verbs((name) => name === "there", { queues: 5, bindings: 8 }), new Traffic());
    expect(quota.forQueue("new")).toMatchObject({ name: "too-many-in-namespace", code: 506, scope: "channel" });
    expect(quota.forQueue("there")).toBeUndefined();
    expect(quota.forBindings([toSpec("q.a")])).toBeUndefined();
    expect(quota.forBindings(["q.a", "q.b"].map(toSpec))).toMatchObject({ name: "too-many-in-namespace" });
  });
});

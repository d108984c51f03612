// A dead letter is routed a little after its message has died. A later command must not take its route away.
import type { ConfirmChannel, Message } from "amqplib";
import { describe, expect, it } from "vitest";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { inLongRun } from "../../harness/long-run.ts";
import { fill, openSite, type Site } from "../../harness/sites/distant.ts";

const JOBS = 200;
const BODY = Buffer.alloc(65_536);
const POLICY_PATH = "policies/%2F/alternate";
const POLICY = { pattern: "^middle$", definition: { "alternate-exchange": "inner" } };

const CHANGES: Record<string, (channel: ConfirmChannel, http: Http) => Promise<unknown>> = {
  "an unbind of their queue": (channel) => channel.unbindQueue("dead", "inner", "job.*"),
  "an unbind of their exchanges": (channel) => channel.unbindExchange("middle", "outer", ""),
  "the deletion of their exchange": (channel) => channel.deleteExchange("outer"),
  "the deletion of their alternate exchange": (channel) => channel.deleteExchange("inner"),
  "the deletion of the policy that names it": async (channel, http) => {
    // The gateway has handled the channel's earlier commands when it answers this one.
    await channel.checkExchange("inner");
    await http.ask("DELETE", POLICY_PATH);
  },
};

/** Each makes `JOBS` messages of the queue `jobs` die. With two gateways, the other one owns that queue. */
const DEATHS: Record<string, (site: Site, channel: ConfirmChannel) => Promise<void>> = {
  async rejected(site, channel) {
    await declareOn(site, {});
    await fill(channel, "jobs", JOBS, BODY);
    const taken: Message[] = [];
    await channel.consume("jobs", (job) => job && taken.push(job));
    await expect.poll(() => taken.length).toBe(JOBS);
    for (const job of taken) channel.reject(job, false);
  },
  async overflowed(site, channel) {
    await declareOn(site, { maxLength: 1 });
    await fill(channel, "jobs", JOBS + 1, BODY);
  },
};

async function declareOn(site: Site, options: object): Promise<void> {
  const channel = await site.channel(site.leader);
  await channel.assertQueue("jobs", { deadLetterExchange: "outer", deadLetterRoutingKey: "job.dead", ...options });
  await channel.get("jobs");
}

describe.for([2, ...inLongRun(1)])("with %i gateways", (gateways) => {
  it.for(Object.keys(DEATHS))("%s messages are dead-lettered before their route is removed", async (death) => {
    const site = await openSite({ profile: "rabbitmq", distanceMs: 0, gateways });
    const channel = await site.channel();
    const http = new Http(managementUrl(site.gateway));
    const arrived: Record<string, number> = {};
    for (const [name, change] of Object.entries(CHANGES)) {
      for (const exchange of ["outer", "middle"]) await channel.assertExchange(exchange, "fanout");
      await channel.assertExchange("inner", "topic");
      await http.ask("PUT", POLICY_PATH, POLICY);
      await channel.bindExchange("middle", "outer", "");
      await channel.assertQueue("dead");
      await channel.bindQueue("dead", "inner", "job.*");
      await DEATHS[death]?.(site, channel);
      await change(channel, http);
      // A deletion waits for the queue's dead letters.
      await channel.deleteQueue("jobs");
      arrived[name] = (await channel.deleteQueue("dead")).messageCount;
    }
    expect(arrived).toEqual(Object.fromEntries(Object.keys(CHANGES).map((name) => [name, JOBS])));
  });
});

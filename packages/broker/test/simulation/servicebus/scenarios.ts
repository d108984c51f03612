// The scenarios of Service Bus. The prefix of a name is the fault of planted.ts that the scenario finds.
import { ok } from "node:assert";
import { IDLE_SWEEP_INTERVAL_MS } from "../../../../servicebus/src/entities/idle.ts";
import { sleep } from "../time.ts";
import { ADOPTION_RULES } from "./adoption-rules.ts";
import { CLOCK_RULES } from "./clock-rules.ts";
import { prepare } from "./prepare.ts";
import { randomRun } from "./run.ts";
import { STOP_RULES } from "./stop-rules.ts";
import { STORAGE_RULES } from "./storage-rules.ts";
import { TOKEN_RULES } from "./token-rules.ts";

const JOBS = { applications: ["jobs"], gateways: 2, lockMs: 20_000, hasLongOutage: false };
const EXHAUSTED = { ...JOBS, applications: ["exhaustion"], faultMs: [50], expires: false };

/** Random runs whose applications meet their fault many times, so that every seed finds it. */
const WORKLOADS: Readonly<Record<string, () => Promise<void>>> = {
  "refusal-locked: a completion after a refusal deletes nothing": () => randomRun({ ...EXHAUSTED, faults: ["pause"] }),
  "token-unvoided: no gateway adopts a refused lock": () => randomRun({ ...EXHAUSTED, faults: ["pause"] }),
  "token-unshared: a refused lock stays void after a stop or crash": () =>
    randomRun({ ...EXHAUSTED, gateways: 1, faults: ["stop", "crash"] }),
  "refusal-unsettled: refusals do not stop a prefetching receiver": () =>
    randomRun({ ...JOBS, applications: ["prefetch", "exhaustion"], faults: ["pause"], faultMs: [50] }),
  "retries-unpaced: kept messages do not starve live ones": () =>
    randomRun({ ...JOBS, applications: ["backlog"], faults: ["pause"], faultMs: [50] }),
  "details-uncut: long descriptions refuse no settlement": () =>
    randomRun({ ...EXHAUSTED, applications: ["jobs", "ballast"], faults: ["pause"] }),
};

export const SCENARIOS: Readonly<Record<string, () => Promise<void>>> = {
  ...CLOCK_RULES,
  ...ADOPTION_RULES,
  ...TOKEN_RULES,
  ...STOP_RULES,
  ...STORAGE_RULES,
  ...WORKLOADS,

  // The gateway notes the queue's last use, and is then cut off for longer than the queue may be idle. It checks for
  // idle entities twice before a client returns.
  "outage-idle: a long outage deletes no queue": async () => {
    const { gateways, client } = await prepare(1, { AutoDeleteOnIdle: "PT5M" });
    const [{ core, serviceBus }] = gateways;
    const outageMs = 400_000;
    client.close();
    await sleep(IDLE_SWEEP_INTERVAL_MS + 10_000);
    core.link.disconnect(outageMs);
    await sleep(outageMs + 2 * IDLE_SWEEP_INTERVAL_MS);
    ok(await core.run(() => serviceBus.administration.get("jobs")), "the queue is deleted");
  },
};

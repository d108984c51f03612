/** Turns the warnings that an operator has muted into hints. */
import type { Mute } from "@amqp/core/ports";
import { muteKey } from "../mutes.ts";
import type { Finding } from "./finding.ts";

export class Muting {
  /** Since when each muted warning has lasted, for the rules that do not know. */
  #since: ReadonlyMap<string, number> = new Map();

  /** `mutes` are by virtual host. */
  apply(findings: readonly Finding[], mutes: ReadonlyMap<string, readonly Mute[]>): readonly Finding[] {
    const periods = new Map<string, number>();
    for (const [vhost, own] of mutes)
      for (const mute of own) periods.set(`${vhost} ${muteKey(mute)}`, mute.afterMs ?? Number.POSITIVE_INFINITY);
    const [before, since, now] = [this.#since, new Map<string, number>(), performance.now()];
    this.#since = since;
    return findings.map((finding) => {
      const { kind, severity, isHarm, labels } = finding;
      if (!isHarm || severity === "critical") return finding;
      for (const [type, name] of Object.entries(labels)) {
        const key = `${labels.vhost ?? "/"} ${muteKey({ kind, type, name })}`;
        const periodMs = periods.get(key);
        if (periodMs === undefined) continue;
        const start = finding.since ?? before.get(key) ?? now;
        since.set(key, start);
        if (now - start < periodMs) return { ...finding, isHarm: false, muted: true };
      }
      return finding;
    });
  }
}

/** Turns the warnings that an operator has muted into hints. */
import type { Mute } from "@amqp/core/ports";
import { Matcher } from "@amqp/protocols";
import { muteKey } from "../mutes.ts";
import type { Finding } from "./finding.ts";

export class Muting {
  /** Since when each muted warning has lasted, for the rules that do not know. */
  #since: ReadonlyMap<string, number> = new Map();
  #matchers: ReadonlyMap<string, Matcher | undefined> = new Map();

  /** `mutes` are by virtual host. An object's own mute takes precedence over patterns. */
  apply(findings: readonly Finding[], mutes: ReadonlyMap<string, readonly Mute[]>): readonly Finding[] {
    const all = [...mutes].flatMap(([vhost, own]) => own.map((mute) => ({ vhost, ...mute })));
    const byKey = new Map(all.map((mute) => [`${mute.vhost} ${muteKey(mute)}`, mute]));
    const patterns = all.filter(({ isPattern }) => isPattern);
    const byKind = Map.groupBy(patterns, ({ vhost, kind, type }) => `${vhost} ${kind} ${type}`);
    this.#matchers = new Map(patterns.map(({ name }) => [name, this.#matchers.get(name) ?? Matcher.of(name)]));
    const [before, since, now] = [this.#since, new Map<string, number>(), performance.now()];
    this.#since = since;
    if (all.length === 0) return findings;
    return findings.map((finding) => {
      const { kind, severity, isHarm, labels } = finding;
      if (!isHarm || severity === "critical") return finding;
      const { vhost = "/" } = labels;
      for (const [type, name] of Object.entries(labels)) {
        const key = `${vhost} ${muteKey({ kind, type, name })}`;
        const mute =
          byKey.get(key) ??
          byKind.get(`${vhost} ${kind} ${type}`)?.find((each) => this.#matchers.get(each.name)?.matches(name));
        if (mute === undefined) continue;
        const start = finding.since ?? before.get(key) ?? now;
        since.set(key, start);
        if (now - start < (mute.afterMs ?? Number.POSITIVE_INFINITY)) return { ...finding, isHarm: false, muted: true };
      }
      return finding;
    });
  }
}

import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { describe, expect, it } from "vitest";
import { cacheFolder, dataFolder } from "../../../../packages/embedded-nats/src/util/folders.ts";
import { config, type Env } from "./parsed.ts";

describe("the per-user folders", () => {
  it.each([
    ["linux", {}, "/h/.local/share/amqp-gateway", "/h/.cache/amqp-gateway"],
    ["linux", { XDG_DATA_HOME: "/d", XDG_CACHE_HOME: "/c" }, "/d/amqp-gateway", "/c/amqp-gateway"],
    ["linux", { XDG_DATA_HOME: "d" }, "/h/.local/share/amqp-gateway", "/h/.cache/amqp-gateway"],
    ["darwin", {}, "/h/Library/Application Support/amqp-gateway", "/h/Library/Caches/amqp-gateway"],
    ["win32", { LOCALAPPDATA: "C:\\L" }, "C:\\L\\amqp-gateway\\Data", "C:\\L\\amqp-gateway\\Cache"],
  ] as readonly (readonly [NodeJS.Platform, Env, string, string])[])("%s %j", (platform, env, data, cache) => {
    expect(dataFolder({ env, platform, home: "/h" })).toBe(data);
    expect(cacheFolder({ env, platform, home: "/h" })).toBe(cache);
  });

  it("are those of the systemd unit, whose user has no home", () => {
    const unit = readFileSync(new URL("../../../../deploy/systemd/amqp-gateway.service", import.meta.url), "utf8");
    const [, state] = /^StateDirectory=(.*)$/m.exec(unit) ?? [];
    const [, cache] = /^CacheDirectory=(.*)$/m.exec(unit) ?? [];
    const [, variables = ""] = /^Environment=(.*)$/m.exec(unit) ?? [];
    const env = Object.fromEntries(variables.split(" ").map((variable) => variable.split("=")));
    expect(env.AMQP_DATA_DIR).toBe(`/var/lib/${state}`);
    expect(cacheFolder({ env, platform: "linux", home: "/" })).toBe(`/var/cache/${cache}`);
  });

  it("AMQP_DATA_DIR names another", () => {
    expect(config([], { AMQP_DATA_DIR: "/d" }).nats).toEqual({ kind: "embedded", port: 4222, dataDir: resolve("/d") });
  });
});

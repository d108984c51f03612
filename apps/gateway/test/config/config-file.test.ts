/** The configuration file, and what `amqp-gateway config` shows of the settings. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { showConfig } from "../../src/cli/serving/config.ts";
import { gatherSettings, parseConfigFile } from "../../src/config/sources/gather.ts";
import { config, error } from "./parsed.ts";

const folder = mkdtempSync(join(tmpdir(), "config-"));
afterAll(() => rmSync(folder, { recursive: true }));

function file(text: string): string {
  const path = join(folder, "gateway.toml");
  writeFileSync(path, text);
  return path;
}

describe("a configuration file", () => {
  it("is below flags and environment, and above the defaults", () => {
    const path = file('port = 5700\nworkers = 2\nproduct = "Hare"\n');
    const { port, workers, product, bucket } = config(["--config", path, "--port", "5701"], { AMQP_WORKERS: "3" });
    expect({ port, workers, product, bucket }).toEqual({ port: 5701, workers: 3, product: "Hare", bucket: "amqp" });
    expect(config([], { AMQP_CONFIG: path }).port).toBe(5700);
  });

  it("has tables, lists and switches", () => {
    const path = file(
      'allow-anonymous = true\nhost = "0.0.0.0"\n[nats]\nurl = ["nats://a", "nats://b"]\ntls-first = true',
    );
    const { host, nats } = config(["--config", path]);
    expect(host).toBe("0.0.0.0");
    expect(nats).toMatchObject({ servers: ["nats://a:4222", "nats://b:4222"], tls: { first: true } });
  });

  it("is accepted as docs/operators/settings.md shows one, without a warning", () => {
    const text = readFileSync(new URL("../../../../docs/operators/settings.md", import.meta.url), "utf8");
    const [, example = ""] = /```toml\n(.*?)```/s.exec(text) ?? [];
    expect(config(["--config", file(example)])).toMatchObject({ host: "0.0.0.0", names: "escaped", warnings: [] });
  });

  it.each([
    ["prot = 1", "unknown setting prot in gateway.toml: did you mean port?"],
    ["[nats]\nurls = 1", "unknown setting nats-urls in gateway.toml:2: did you mean nats-url?"],
    ["max_queues = 1", "unknown setting max_queues in gateway.toml: did you mean max-queues?"],
    ["colour-of-the-log = 1", "unknown setting colour-of-the-log in gateway.toml: amqp-gateway --help-all lists all"],
    ['config = "other.toml"', "unknown setting config in gateway.toml"],
    ["port = [5672]", "port in gateway.toml has a value of the wrong type: use a string or a number"],
    ["port = 2026-01-01", "port in gateway.toml has a value of the wrong type"],
    ["allow-anonymous = 3", "allow-anonymous in gateway.toml has a value of the wrong type: use true or false"],
    ['tls-cert = "a"\n[tls]\ncert = "b"', "tls-cert in gateway.toml:1 is set twice: remove one"],
    ["port = ", "gateway.toml:1:"],
  ])("%j is an error", (text, named) => {
    expect(() => parseConfigFile(text, "gateway.toml")).toThrow(named);
  });

  it("is named by the errors of its values, and where it cannot be read", () => {
    const path = file("port = 70000");
    expect(error(["--config", path])).toBe(`port in ${path} cannot be "70000": use a whole number, 0 to 65535`);
    const none = join(folder, "none");
    const why = "cannot be read (ENOENT): correct the path, or let this user read it";
    expect(error(["--config", none])).toBe(`the file ${none} of --config ${why}`);
    expect(error([], { AMQP_CONFIG: none })).toBe(`the file ${none} of AMQP_CONFIG ${why}`);
  });
});

describe("the settings in force", () => {
  const env = { NATS_URL: "nats://ada:hunter2@a:4222, b", NATS_TOKEN: "hunter2", AMQP_ALLOW_ANONYMOUS: "1" };
  const shown = showConfig(gatherSettings({ workers: "2" }, env));

  it("name their origin", () => {
    expect(shown).toMatch(/^workers = 2 +# --workers$/m);
    expect(shown).toMatch(/^allow-anonymous = true +# AMQP_ALLOW_ANONYMOUS$/m);
    expect(shown).toMatch(/^bucket = "amqp" +# default$/m);
  });

  it("show no secret", () => {
    expect(shown).toMatch(/^nats-url = "nats:\/\/\*\*\*@a:4222, b" +# NATS_URL$/m);
    expect(shown).toMatch(/^nats-token = "\*\*\*" /m);
    expect(shown).not.toContain("hunter2");
  });

  it("are a configuration file with the same values", () => {
    const again = parseConfigFile(showConfig(gatherSettings({ workers: "2" }, { AMQP_NAMES: "escaped" })), "x.toml");
    expect(again).toMatchObject({ workers: { text: "2" }, names: { text: "escaped" }, port: { text: "5672" } });
  });
});

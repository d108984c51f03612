/**
 * The port of health checks and metrics where it cannot be had: one that nobody named is done without, one that was
 * named is an error. What it answers is tested in e2e/monitoring.
 */
import { createServer } from "node:net";
import { describe, expect, it } from "vitest";
import { config, error } from "./config/parsed.ts";
import { Site } from "./site.ts";

const site = new Site("ops");
const free = ["--port", "0", "--nats-port", "0"];

describe("the ops port", () => {
  it("is 15692 on the loopback address, another one, or none", () => {
    expect(config([]).ops).toEqual({ host: "127.0.0.1", port: 15_692, isNamed: false });
    expect(config([], { AMQP_OPS_HOST: "0.0.0.0", AMQP_OPS_PORT: "9090" }).ops).toEqual({
      host: "0.0.0.0",
      port: 9090,
      isNamed: true,
    });
    expect(config(["--ops-port", "none"]).ops).toBeUndefined();
    expect(error(["--ops-port", "some"])).toBe('--ops-port cannot be "some": use a whole number, 0 to 65535');
  });

  it("is done without where the default is taken, with a warning", async () => {
    const taken = createServer();
    // Taken by another gateway of this machine: as good.
    taken.on("error", () => undefined);
    taken.listen(15_692, "127.0.0.1");
    const program = site.run(free, { AMQP_OPS_PORT: "" });
    const warning = await program.line("port 15692 on 127.0.0.1 is taken");
    expect(warning).toMatchObject({
      level: "warn",
      msg: "port 15692 on 127.0.0.1 is taken: health checks and metrics are not served; set AMQP_OPS_PORT to another port, or to none",
    });
    await program.line("serving AMQP");
    // No word of it where something else keeps the gateway from serving.
    const other = site.run(["--port", `${await site.takenPort()}`], { AMQP_OPS_PORT: "" });
    expect(await other.ended).toBe(1);
    expect(other.lines).toMatchObject([{ level: "fatal" }]);
    taken.close();
  });

  it("is an error where the port was named, before anything else is started", async () => {
    const port = await site.takenPort();
    const program = site.run([...free, "--ops-port", `${port}`]);
    const { level, msg } = await program.line("is taken");
    expect({ level, msg }).toEqual({
      level: "fatal",
      msg: `port ${port} on 127.0.0.1 is taken: set AMQP_OPS_PORT to another port, or to none`,
    });
    expect(await program.ended).toBe(1);
    expect(program.lines).toHaveLength(1);
  });
});

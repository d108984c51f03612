/** The program while NATS is away: its port tells, and it stops and goes on all the same. */
import { describe, expect, it } from "vitest";
import { accepts } from "./program.ts";
import { Site } from "./site.ts";

const site = new Site("outage");

describe("an embedded server", () => {
  it("that is killed is started again", async () => {
    const program = site.run(["--port", "0", "--nats-port", "0"]);
    const { port } = await program.line("serving");
    const { pid } = await program.line("embedded nats-server runs on");
    process.kill(pid ?? 0, "SIGKILL");
    await program.line("embedded nats-server runs again");
    await program.line("connected to NATS again");
    expect(await accepts(port ?? 0)).toBe(true);
  });
});

describe("a NATS server that stays away", () => {
  it("closes the port, which a readiness check sees, and opens it when it is back", async () => {
    const url = await site.serve();
    const program = site.run(["--port", "0", "--nats-url", url, "--nats-timeout", "1"]);
    const { port = 0 } = await program.line("serving");
    expect(await accepts(port)).toBe(true);
    site.servers[0]?.signal("SIGKILL");
    await program.line(`port ${port} is closed`);
    expect(await accepts(port)).toBe(false);
    await site.serveAgain(url);
    await program.line(`port ${port} is open again`);
    expect(await accepts(port)).toBe(true);
    program.signal("SIGTERM");
    expect(await program.ended).toBe(0);
  });

  it("does not keep a gateway from stopping", async () => {
    const url = await site.serve();
    const program = site.run(["--port", "0", "--nats-url", url, "--nats-timeout", "1"]);
    const { port = 0 } = await program.line("serving");
    site.servers[0]?.signal("SIGKILL");
    await program.line(`port ${port} is closed`);
    program.signal("SIGTERM");
    expect(await program.ended).toBe(0);
  });
});

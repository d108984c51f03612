// Microsoft's two Service Bus SDKs for Java, unchanged: their checks are in java/.
import { beforeAll, describe, expect, it } from "vitest";
import type { BootedGateway } from "../../harness/gateways/booted.ts";
import { type NatsServer, startNats } from "../../harness/nats/server.ts";
import { connect, connectionString, startNamespace } from "../../harness/servicebus/namespace.ts";
import { type JavaProgram, missingJava, startJava, trusting } from "./java/java.ts";

const CHECKS = new URL("java/Checks.java", import.meta.url);
/** The older SDK takes no port, so it has an address of its own. */
const HOST = "127.0.56.71";

describe.skipIf(missingJava(CHECKS) !== undefined)("Java", () => {
  let nats: NatsServer;
  let gateway: BootedGateway;
  let program: JavaProgram;

  beforeAll(async () => {
    nats = await startNats();
    const queues = [
      ...["dead-letter", "footer", "doubt"].map((Name) => ({ Name })),
      { Name: "lost-lock", Properties: { LockDuration: "PT2S" } },
      { Name: "renewals", Properties: { RequiresSession: true } },
    ];
    gateway = await startNamespace(queues, { env: { NATS_URL: nats.url, AMQP_NATS_TIMEOUT: "5" } }, [
      { Name: "rules", Subscriptions: [{ Name: "all" }] },
    ]);
    program = startJava(CHECKS, connectionString(gateway.port));
  });

  it.each([
    ["dead-letter", "odd"],
    ["lost-lock", "MESSAGE_LOCK_LOST"],
    ["footer", "{k=v}"],
    ["renewals", "50"],
    ["rules", "{whole=2.0}"],
  ])("%s", async (check, line) => {
    expect(await program.next(check)).toBe(line);
  });

  it("reports a commit in doubt, and commits the next transaction", async () => {
    expect(await program.next("doubt")).toBe("ready to commit");
    process.kill(nats.pid, "SIGSTOP");
    const failure = await program.next("").finally(() => nats.restart());
    expect(failure).toContain("may have been committed");
    const client = connect(connectionString(gateway.port), { retryOptions: { maxRetries: 10, retryDelayInMs: 200 } });
    await client.createSender("footer").sendMessages({ body: "NATS is back" });
    await client.createReceiver("footer").peekMessages(1);
    expect(await program.next("")).toBe("next");
  });

  it("the older SDK sends, receives, schedules through another entity and closes", async () => {
    const { dataDir } = await startNamespace([{ Name: "older" }, { Name: "via" }], {
      args: ["--host", HOST],
      env: { AMQP_TLS_DEVELOPMENT: HOST, AMQP_TLS_PORT: "5671" },
    });
    const connection = `Endpoint=sb://${HOST};SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=SAS_KEY_VALUE`;
    const older = startJava(new URL("OlderChecks.java", CHECKS), connection, trusting(dataDir));
    expect(await older.next()).toBe("received id");
    expect(await older.next()).toBe("scheduled later");
    expect(await older.next()).toContain("is not a topic");
  });
});

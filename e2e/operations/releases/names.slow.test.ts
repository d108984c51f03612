/** No export, option or route of a release disappears. See also apps/gateway/test/releases.test.ts. */
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { ApiNames } from "../../../scripts/api-names.ts";
import { freePorts } from "../../harness/free-ports.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { FOLDER, RELEASES, recorded } from "../../harness/releases.ts";
import { tokenFor } from "../../harness/servicebus/entity-file.ts";
import { serviceBusEnv } from "./contents.ts";

let api: ApiNames;
beforeAll(() => {
  api = new ApiNames(join(FOLDER, "../../.."));
}, 300_000);

describe.each(RELEASES)("release %s", (release) => {
  it("keeps its exports with their members, options and parameters", () => {
    expect(api.missing(recorded(release, "api"))).toEqual([]);
  });
});

it("keeps the HTTP routes outside the management API", async () => {
  const [ops = 0, management = 0] = await freePorts(2);
  const gateway = await startGateway({
    env: serviceBusEnv(),
    args: ["--ops-port", `${ops}`, "--management-port", `${management}`],
  });
  const expectServed = async (port: number, paths: readonly string[], init: RequestInit = {}): Promise<void> => {
    for (const path of paths) {
      const status = async (): Promise<string> => {
        const response = await fetch(`http://127.0.0.1:${port}${path}`, init);
        const text = await response.text();
        return response.ok ? "ok" : `${path}: ${response.status} ${text}`;
      };
      await expect.poll(status).toBe("ok");
    }
  };
  await expectServed(ops, ["/healthz", "/readyz", "/metrics", "/metrics/per-object"]);
  await expectServed(management, ["/", "/notices.txt"]);
  await expectServed(gateway.port, ["/health"]);
  const headers = { authorization: tokenFor(gateway.port).token };
  await expectServed(
    gateway.port,
    ["/$namespaceinfo", "/$Resources/queues", "/$Resources/topics", "/jobs", "/events/subscriptions/audit/rules"],
    { headers },
  );
  await expectServed(gateway.port, ["/$messages", "/$entities"], { headers, method: "DELETE" });
  await gateway.stop();
});

it("reports a missing export, option or parameter type", () => {
  const lines = [
    "broker: openBroker gone",
    "broker openBroker (0): stream gone",
    "translator toSubject: (0)=string (0)=number",
  ];
  expect(api.missing(lines)).toEqual(["broker gone", "broker openBroker (0) gone", "translator toSubject (0)=number"]);
});

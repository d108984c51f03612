import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { PATIENCE } from "../patience.ts";

// The FIN and the trigger arrive in one poll of the event loop, so the proxy closes while it forwards the FIN.
const PROGRAM = `
  import { once } from "node:events";
  import { connect, createServer } from "node:net";
  import { startProxy } from ${JSON.stringify(new URL("./proxy.ts", import.meta.url).href)};

  const server = createServer((socket) => socket.on("error", () => undefined)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  const proxy = await startProxy("127.0.0.1", port);
  const client = connect(proxy.port, "127.0.0.1");
  const [proxied] = await once(server, "connection");
  const trigger = connect(port, "127.0.0.1");
  const [[direct]] = await Promise.all([once(server, "connection"), once(trigger, "connect")]);
  await new Promise((resolve) => setTimeout(resolve, 10));
  client.destroy();
  trigger.write("close");
  await once(direct, "data");
  await proxy.close();
  for (const socket of [proxied, trigger, direct]) socket.destroy();
  server.close();
`;

it("lets the process exit after it was closed while a connection was ending", () => {
  const options = { timeout: PATIENCE / 2, killSignal: "SIGKILL", encoding: "utf8" } as const;
  const { status, signal, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", PROGRAM], options);
  expect({ status, signal }, stderr).toEqual({ status: 0, signal: null });
});

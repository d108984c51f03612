import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { PATIENCE } from "@amqp/harness/patience.ts";
import { expect, it, onTestFinished } from "vitest";
import { readBytes } from "../src/http/body.ts";

it("a client that reads the answer only after its upload can finish an oversized, chunked body", async () => {
  const server = createServer(async (request, response) => {
    response.writeHead((await readBytes(request, 1_000, PATIENCE)) === undefined ? 413 : 204).end();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  onTestFinished(() => {
    socket.destroy();
    server.close();
  });
  const body = Buffer.alloc(40_000_000);
  socket.write(`POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n${body.length.toString(16)}\r\n`);
  socket.write(body);
  await once(socket, "drain");
  expect(`${await once(socket, "data")}`).toContain("413");
});

// Prints the latest message that JetStream stores on a subject: node nats-get.js amqp.orders.eu.paid
// It speaks NATS's text protocol, so it needs no library. The server must accept clients without a login.
// Set NATS_URL for another server than the local one.
import { connect } from "node:net";
import { createInterface } from "node:readline";

const { hostname, port } = new URL(process.env.NATS_URL ?? "nats://127.0.0.1:4222");
const request = JSON.stringify({ last_by_subj: process.argv[2] ?? "amqp.>" });
const inbox = `_INBOX.${process.pid}`;
const socket = connect(Number(port || 4222), hostname);
const fail = (reason) => {
  console.error(reason);
  process.exit(1);
};
socket.on("error", (error) => fail(`NATS cannot be reached: ${error.message || error.code}`));
socket.setTimeout(30_000, () => fail("JetStream does not answer"));
socket.write(`CONNECT {}\r\nSUB ${inbox} 1\r\n`);
socket.write(`PUB $JS.API.STREAM.MSG.GET.AMQP ${inbox} ${Buffer.byteLength(request)}\r\n${request}\r\n`);

for await (const line of createInterface({ input: socket })) {
  if (line.startsWith("-ERR")) fail(line);
  if (!line.startsWith("{")) continue;
  const { message, error } = JSON.parse(line);
  if (error)
    fail(
      error.code === 404
        ? `${error.description}; the gateway removes a message once it is consumed`
        : error.description,
    );
  console.log(`${message.subject}: ${Buffer.from(message.data ?? "", "base64")}`);
  break;
}
socket.end();

// Prints the latest message that JetStream stores on a subject: node nats-get.js amqp.orders.eu.paid
// It speaks NATS's text protocol, so it needs no library. The server must accept clients without a login.
// Set NATS_URL for another server than the local one.
import { connect } from "node:net";
import { createInterface } from "node:readline";

const { hostname, port } = new URL(process.env.NATS_URL ?? "nats://127.0.0.1:4222");
const request = JSON.stringify({ last_by_subj: process.argv[2] ?? "amqp.>" });
const inbox = `_INBOX.${process.pid}`;
const socket = connect(Number(port || 4222), hostname);
socket.setTimeout(30_000, () => socket.destroy(new Error("JetStream does not answer")));
socket.write(`CONNECT {}\r\nSUB ${inbox} 1\r\n`);
socket.write(`PUB $JS.API.STREAM.MSG.GET.AMQP ${inbox} ${Buffer.byteLength(request)}\r\n${request}\r\n`);

for await (const line of createInterface({ input: socket })) {
  if (line.startsWith("-ERR")) throw new Error(line);
  if (!line.startsWith("{")) continue;
  const { message, error } = JSON.parse(line);
  if (error) throw new Error(error.description);
  console.log(`${message.subject}: ${Buffer.from(message.data ?? "", "base64")}`);
  break;
}
socket.end();

// Prints the traffic between any AMQP 0-9-1 or 1.0 client and any broker: node proxy.js 5673 localhost:5672
// Clients connect to the first port, without TLS.
import { connect, createServer } from "node:net";
import * as amqp091 from "@amqp/codec";
import * as amqp10 from "@amqp/codec10";

const [listenPort = "5673", target = "127.0.0.1:5672"] = process.argv.slice(2);
const { hostname, port } = new URL(`amqp://${target}`);
let connections = 0;

/** Forwards one direction of a connection, and prints it. */
function forward(from, to, decoder, print) {
  from.on("data", (chunk) => decoder.push(chunk).forEach(print));
  from.on("close", () => decoder.end().forEach(print));
  from.on("error", () => to.destroy());
  from.pipe(to);
}

const server = createServer({ noDelay: true }, (client) => {
  const id = ++connections;
  const report = (error) => console.error(`#${id} ${error.message || error.code}`);
  client.on("error", report).on("readable", function start() {
    const header = client.read(8);
    if (header === null) return;
    client.off("readable", start).unshift(header);
    const isAmqp10 = header[5] === 1 && header[7] === 0;
    const { TraceDecoder } = isAmqp10 ? amqp10 : amqp091;
    const format = isAmqp10 ? amqp10.formatEntry : amqp091.formatCommand;
    const print = (entry) => console.log(`#${id} ${format(entry)}`);
    const broker = connect({ host: hostname, port: Number(port || 5672), noDelay: true }).on("error", report);
    forward(client, broker, new TraceDecoder({ direction: "client" }), print);
    forward(broker, client, new TraceDecoder({ direction: "server" }), print);
  });
});
server.listen(Number(listenPort), "127.0.0.1", () => console.log(`amqp://127.0.0.1:${server.address().port}`));

// Clients that send without waiting for answers.
import { connect } from "node:net";
import { encodeFrame, FrameReader } from "@amqp/codec10";
import { expect, it, onTestFinished } from "vitest";
import { target } from "../harness/gateways/target.ts";
import { until } from "../harness/patience.ts";
import { connect10, openReceiver, openSender } from "../harness/rhea/session.ts";

it("a sender does not stall when some of its messages are unroutable", async () => {
  const [messages, window] = [3_000, 100];
  const connection = await connect10();
  const { receiver } = await openReceiver(connection, { source: { dynamic: true }, credit_window: 0 });
  const sender = await openSender(connection, { target: {} });
  const body = Buffer.alloc(16_000);
  const outcomes = { accepted: 0, released: 0 };
  let sent = 0;
  const sendNext = (): void => {
    if (++sent > messages) return;
    sender.send({ to: sent % 100 === 0 ? "/exchanges/amq.direct/unbound" : receiver.source.address, body });
  };
  for (const outcome of ["accepted", "released"] as const) {
    sender.on(outcome, () => {
      outcomes[outcome]++;
      sendNext();
    });
  }
  while (sent < window) sendNext();
  await expect.poll(() => outcomes).toEqual({ accepted: 2_970, released: 30 });
});

it.for([200, 2_000])("a client attaches %i links in the same write as its open", async (links) => {
  const socket = connect(target().port, target().host);
  onTestFinished(() => void socket.destroy());
  const reader = new FrameReader({ maxFrameSize: 65_536 });
  socket.on("data", (chunk: Buffer) => reader.push(chunk));
  socket.write("AMQP\x03\x01\x00\x00");
  socket.write(
    encodeFrame(0, { type: "sasl-init", mechanism: "PLAIN", initialResponse: Buffer.from("\0guest\0guest") }),
  );
  await until(() => reader.nextHeader() !== undefined);
  await until(() => reader.next()?.performative?.type === "sasl-outcome");

  const link = {
    role: false,
    initialDeliveryCount: 0,
    target: { type: "target", address: "/exchanges/amq.direct/key" },
  } as const;
  socket.write(
    Buffer.concat([
      Buffer.from("AMQP\x00\x01\x00\x00"),
      encodeFrame(0, { type: "open", containerId: "eager" }),
      encodeFrame(0, { type: "begin", nextOutgoingId: 0, incomingWindow: 1, outgoingWindow: 1 }),
      ...Array.from({ length: links }, (_, handle) =>
        encodeFrame(0, { type: "attach", name: crypto.randomUUID(), handle, ...link }),
      ),
    ]),
  );
  await until(() => reader.nextHeader() !== undefined);
  let credited = 0;
  while (credited < links) {
    const { performative } = reader.next() ?? (await until(() => reader.next() ?? false));
    expect(performative).not.toMatchObject({ type: "close" });
    if (performative?.type === "flow" && performative.handle !== undefined) credited++;
  }
});

import { fake } from "@amqp/harness/fake.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { refuse } from "../../../core/src/refusals.ts";
import { DEFAULT_LIMITS } from "../../src/server/limits.ts";
import type { Protocol, ProtocolConnection, Services } from "../../src/server/protocol.ts";
import { byProtocolHeader } from "../../src/server/protocol-header.ts";
import type { Transport } from "../../src/server/transport.ts";

/** A connection through a port of two protocols, which note what they are given. */
function accept(): { readonly connection: ProtocolConnection; readonly heard: string[] } {
  const heard: string[] = [];
  const protocol = (name: string): Protocol => ({
    accept: () => ({
      receive: (chunk) => heard.push(...[...chunk.toString("latin1")].map((octet) => `${name} ${octet}`)),
      drained: () => heard.push(`${name} drained`),
      closed: () => heard.push(`${name} closed`),
      fail: ({ name: refusal }) => heard.push(`${name} ${refusal}`),
      drop: (reason) => heard.push(`${name} dropped: ${reason}`),
    }),
  });
  const port = byProtocolHeader({ amqp091: protocol("0-9-1"), amqp10: protocol("1.0") });
  return {
    connection: port.accept(fake<Transport>({}), fake<Services>({ limits: DEFAULT_LIMITS, charge: () => true })),
    heard,
  };
}

describe("the first eight octets", () => {
  it.each([
    ["AMQP\0\0\x09\x01", "0-9-1"],
    ["AMQP\x01\x01\0\x09", "0-9-1"], // of Perl's clients
    ["AMQP\x01\x01\0\x0a", "0-9-1"], // AMQP 0-10
    ["AMQP\0\x01\0\0", "1.0"],
    ["AMQP\x02\x01\0\0", "1.0"],
    ["AMQP\x03\x01\0\0", "1.0"],
    ["GET / HTTP/1.1", "0-9-1"],
    ["\x16\x03\x01\0\0\0\0\0", "0-9-1"],
  ])("%j are for AMQP %s, however they are cut, and none is lost", async (header, protocol) => {
    await fc.assert(
      fc.property(fc.array(fc.nat(30), { maxLength: 8 }), (cuts) => {
        const { connection, heard } = accept();
        const octets = Buffer.from(`${header} and more`, "latin1");
        let from = 0;
        for (const to of [...cuts, octets.length].sort((a, b) => a - b)) {
          if (to > from) connection.receive(octets.subarray(from, to));
          from = Math.max(from, Math.min(to, octets.length));
        }
        expect(heard).toEqual([...octets.toString("latin1")].map((octet) => `${protocol} ${octet}`));
        connection.closed();
      }),
    );
  });

  it("that never come leave the end of the connection to AMQP 0-9-1", () => {
    for (const [end, said] of [
      [(connection: ProtocolConnection) => connection.closed(), "0-9-1 closed"],
      // Of AMQP 1.0 it would be no answer.
      [
        (connection: ProtocolConnection) => connection.fail(refuse("forced", { text: "shutdown" })),
        "0-9-1 dropped: broker forced connection closure with reason 'shutdown'",
      ],
      [(connection: ProtocolConnection) => connection.drop("late"), "0-9-1 dropped: late"],
    ] as const) {
      const { connection, heard } = accept();
      connection.receive(Buffer.from("AMQ"));
      end(connection);
      // With what the client has sent, so that its end is logged as a client's and not as a probe's.
      expect(heard).toEqual(["0-9-1 A", "0-9-1 M", "0-9-1 Q", said]);
    }
  });
});

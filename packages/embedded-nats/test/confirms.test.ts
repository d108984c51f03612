// Which of nats-server's messages wait for a sync, however the bytes are cut into chunks.
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it } from "vitest";
import { holdConfirms } from "../src/server/confirms.ts";

const API = '{"type":"io.nats.jetstream.api.v1';
const LONGEST = "a".repeat(255);

it.for([
  ['{"stream":"ORDERS","seq":1}', [["ORDERS"]]],
  ['{"stream":"KV_a-b","seq":7,"duplicate": true}', [["KV_a-b"]]],
  [`{"stream":"${LONGEST}","seq":1}`, [[LONGEST]]],
  ['{"stream":"Zürich","seq":1}', [["Zürich"]]],
  ['{"stream":"voilà","seq":1}', [["voilà"]]],
  ['{"stream":"a\\"b","seq":1}', [['a"b']]],
  ['{"stream":"a\\x7f","seq":1}', [[]]],
  ['{"type":"ack","seq":10,"msgs":10}', [[]]],
  [`${API}.stream_create_response","config":{"name":"A"}}`, [["A"]]],
  [`${API}.stream_update_response","config":{"name":"A"}}`, [["A"]]],
  [`${API}.consumer_create_response","stream_name":"A","name":"b"}`, [["A", "b"]]],
  [`${API}.consumer_create_response","stream_name":"${LONGEST}","name":"${LONGEST}"}`, [[LONGEST, LONGEST]]],
  [`${API}.consumer_create_response","stream_name":"A","name":"a\\u0026b"}`, [["A", "a&b"]]],
  [`${API}.consumer_create_response","error":{"code":400}}`, []],
  [`${API}.stream_info_response","config":{"name":"A"}}`, []],
  ['{"error":{"code":400},"stream":"ORDERS","seq":0}', []],
  ['{"stream":"../../etc","seq":1}', []],
  ['{"stream":"a\\u002fb","seq":1}', []],
  ['{"stream":"ORDERS","rows":[]}', []],
  ['{"stream":"btcusdt@trade","data":{}}', []],
  ['{"type":"ack","id":7}', []],
  ['{"type":"acknowledged"}', []],
] as const)("%s is passed on unchanged after a sync of %j", async ([payload, expected]) => {
  const bytes = Buffer.from(`MSG _INBOX.a 1 ${Buffer.byteLength(payload)}\r\n${payload}\r\n`);
  for (let cut = 1; cut < bytes.length; cut++) {
    const synced: unknown[] = [];
    let passed = 0;
    const gate = holdConfirms(async (...names) => {
      await nextTurn();
      expect(passed).toBeLessThan(bytes.length);
      synced.push(names);
    });
    const output = buffer(Readable.from([bytes.subarray(0, cut), bytes.subarray(cut)]).pipe(gate));
    gate.on("data", ({ length }) => (passed += length));
    expect((await output).equals(bytes)).toBe(true);
    expect(synced).toEqual(expected);
  }
});

it("passes no confirm on if its sync fails", async () => {
  const gate = holdConfirms(() => Promise.reject(new Error("EIO")));
  const output = buffer(gate.end('MSG _INBOX.a 1 22\r\n{"stream":"A","seq":1}\r\n'));
  await expect(output).rejects.toThrow("EIO");
});

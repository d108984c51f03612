// A command refuses bad input before it connects.
import { expect, it } from "vitest";
import { start } from "../harness/gateways/command.ts";

it("shovel set names the encoding of a file that is not in UTF-8", async () => {
  const input = Buffer.from('{"src-queue":"Zürich"}', "latin1");
  const { err } = await start(["shovel", "set", "s", "-"], {}, input).end;
  expect(err).toContain("save it as UTF-8");
});

// A redeclaration compares the arguments of the table of settings.
import { queueSettings } from "@amqp/topology";
import { expect, it } from "vitest";
import { comparedArguments, firstDifference } from "../../src/ports/difference.ts";

it.for([
  ["classic", ["consumer-timeout"]],
  ["quorum", []],
  ["stream", []],
] as const)("a %s queue compares each of its settings but %j", ([type, exempt]) => {
  const isAccepted = (key: string) =>
    firstDifference([comparedArguments(JSON.stringify([[`x-${key}`, ["int", 1]]]), "", type)]) === undefined;
  expect(
    queueSettings(type)
      .map(([, { key }]) => key)
      .filter(isAccepted),
  ).toEqual(exempt);
});

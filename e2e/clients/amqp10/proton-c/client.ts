// Runs the C client on libqpid-proton (client.c), for the tests and as the load of the benchmarks.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { compile } from "../../../harness/compile.ts";
import { own } from "../../../harness/owned.ts";

const SOURCE = fileURLToPath(new URL("client.c", import.meta.url));
/** Succeeds where a program can be built with the library: Debian's libqpid-proton11-dev, and a compiler. */
export const HEADERS: readonly [string, ...string[]] = [
  "sh",
  "-c",
  "echo '#include <proton/proactor.h>' | cc -xc -fsyntax-only -",
];

/** The most queues that several connections share. */
export const QUEUES = 100;

/** What one run says. */
export interface ProtonRun {
  readonly messages: number;
  /** Messages that did not come in the order of their numbers. */
  readonly misplaced: number;
  /** From the first credit to the last outcome or message. */
  readonly seconds: number;
}

let program: string | undefined;

/** What the client sends and receives. */
export interface ProtonLoad {
  readonly count: number;
  /** Octets of a body; 12 by default. */
  readonly size?: number;
  /** Several share up to {@link QUEUES} queues, whose addresses are the one named with `-0`, `-1` and so on. */
  readonly connections?: number;
  /** For Azure Service Bus: put before the first link. */
  readonly token?: { readonly audience: string; readonly token: string } | undefined;
}

/** Sends or receives messages whose bodies begin with their number; throws what goes wrong. */
export async function runProton(
  what: "send" | "receive",
  port: number,
  address: string,
  { count, size = 12, connections = 1, token }: ProtonLoad,
): Promise<ProtonRun> {
  program ??= compile(SOURCE, "qpid-proton");
  const args = [what, `${port}`, address, `${count}`, `${size}`, `${connections}`];
  if (token !== undefined) args.push(token.audience, token.token);
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"] });
  own(child);
  const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
  if (code !== 0 || err !== "") throw new Error(`proton's client, ${what}: ${err.trim()} ${out.trim()} (exit ${code})`);
  return JSON.parse(out) as ProtonRun;
}

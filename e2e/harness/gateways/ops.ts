// What a gateway tells over HTTP, as a load balancer and Prometheus ask for it.
import type { Gateway } from "./gateway.ts";

/** An answer of the ops listener. */
export interface Answer {
  readonly status: number;
  readonly text: string;
}

/** The port that its log names. */
export function opsPort({ lines }: Pick<Gateway, "lines">): number {
  const port = lines.find((line) => line.opsPort !== undefined)?.opsPort;
  if (typeof port !== "number") throw new Error("the gateway has no ops listener: start it with --ops-port 0");
  return port;
}

export async function ask(port: number, path: string): Promise<Answer> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`);
  return { status: response.status, text: await response.text() };
}

/** Every sample by its name with its labels, as Prometheus writes it. */
export type Samples = ReadonlyMap<string, number>;

export function toSamples(text: string): Samples {
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(
    lines.map((line) => [line.slice(0, line.lastIndexOf(" ")), Number(line.slice(line.lastIndexOf(" ")))]),
  );
}

export async function scrape(port: number, query = ""): Promise<Samples> {
  const { status, text } = await ask(port, `/metrics${query}`);
  if (status !== 200) throw new Error(`${status}: ${text}`);
  return toSamples(text);
}

/** Those whose names begin so, without that and without labels of the protocol. */
export function of(samples: Samples, prefix: string, protocol: string): Record<string, number> {
  const found: Record<string, number> = {};
  for (const [name, value] of samples) {
    const [, rest] = name.match(new RegExp(`^${prefix}(\\w+)_total\\{protocol="${protocol}"\\}$`)) ?? [];
    if (rest !== undefined && value !== 0) found[rest] = value;
  }
  return found;
}

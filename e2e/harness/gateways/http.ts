// The management API of a gateway, as HTTP clients see it.
import type { Gateway } from "./gateway.ts";

export interface Reply {
  readonly status: number;
  readonly headers: Headers;
  // biome-ignore lint/suspicious/noExplicitAny: each test knows the shape of its route's JSON
  readonly body: any;
}

/** Where the gateway serves it: its log says so. */
export function managementUrl({ lines }: Pick<Gateway, "lines">): string {
  const line = lines.find(({ msg }) => msg.startsWith("serving the management API"));
  if (line === undefined) throw new Error("the gateway serves no management API");
  return `http://127.0.0.1:${line.managementPort}`;
}

export class Http {
  readonly url: string;
  readonly #authorization: string;

  constructor(url: string, login = "guest:guest") {
    this.url = url;
    this.#authorization = `Basic ${Buffer.from(login).toString("base64")}`;
  }

  async ask(method: string, path: string, body?: unknown, headers: Record<string, string> = {}): Promise<Reply> {
    const response = await fetch(`${this.url}/api/${path}`, {
      method,
      headers: { authorization: this.#authorization, ...headers },
      ...(body === undefined ? {} : { body: typeof body === "string" ? body : JSON.stringify(body) }),
    });
    const text = await response.text();
    return { status: response.status, headers: response.headers, body: text === "" ? undefined : JSON.parse(text) };
  }

  // biome-ignore lint/suspicious/noExplicitAny: each test knows the shape of its route's JSON
  async get(path: string): Promise<any> {
    const { status, body } = await this.ask("GET", path);
    if (status !== 200) throw new Error(`${path}: ${status} ${JSON.stringify(body)}`);
    return body;
  }
}

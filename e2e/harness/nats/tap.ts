// A proxy between a gateway and nats-server that delays or redirects selected publishes, so that a test can force a
// race.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** A publish as it passes the tap. */
export interface Passing {
  readonly subject: string;
  /** Empty if it expects no answer. */
  readonly reply: string;
  /** The whole command of the NATS protocol. */
  readonly command: string;
}

export class NatsTap {
  url: string = "";
  /** The bytes that nats-server has sent. */
  receivedBytes: number = 0;
  /** Returns true if it takes the publish over. `send` writes a command on that connection. */
  intercept: (passing: Passing, send: (command: string) => void) => boolean = () => false;
  /** Changes what nats-server sends, chunk by chunk. It must keep the length. */
  rewriteAnswers: ((text: string) => string) | undefined;
  #holding: RegExp | undefined;
  #holdingText: string = "";
  #redirect: readonly [RegExp, string] | undefined;
  #isCut: boolean = false;
  readonly #held: (() => void)[] = [];
  readonly #sockets: Set<Socket> = new Set<Socket>();

  static async start(natsPort: number): Promise<NatsTap> {
    const tap = new NatsTap();
    const server = createServer((near) => tap.#forward(near, natsPort)).unref();
    await once(server.listen(0, "127.0.0.1"), "listening");
    tap.url = `nats://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return tap;
  }

  get heldCount(): number {
    return this.#held.length;
  }

  /** Delays publishes on matching subjects that contain `text` until {@link release}; others pass them. */
  hold(subjects: RegExp, text: string = ""): void {
    this.#holdingText = text;
    this.#holding = subjects;
  }

  /** Lets further publishes pass, while the held ones stay. */
  holdNoMore(): void {
    this.#holding = undefined;
  }

  /** Publishes on matching subjects go to another one. Without a subscriber there, the server answers 503. */
  redirect(subjects: RegExp, to: string = "nobody"): void {
    this.#redirect = [subjects, to];
  }

  /** Delays everything that nats-server sends, until {@link release}. */
  deafen(): void {
    for (const socket of this.#sockets) socket.cork();
  }

  /** Drops all connections, and new ones until {@link release}. */
  cut(): void {
    this.#isCut = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  release(): void {
    this.#holding = undefined;
    this.#redirect = undefined;
    this.#isCut = false;
    for (const socket of this.#sockets) socket.uncork();
    for (const send of this.#held.splice(0)) send();
  }

  #forward(near: Socket, natsPort: number): void {
    if (this.#isCut) {
      near.destroy();
      return;
    }
    const far = connect(natsPort, "127.0.0.1");
    this.#sockets.add(near);
    for (const socket of [near, far]) {
      socket
        .setNoDelay(true)
        .on("error", () => undefined)
        .on("close", () => {
          this.#sockets.delete(near);
          near.destroy();
          // A packet that is under way outlives its sender.
          if (this.#held.length > 0 && !this.#isCut) this.#held.push(() => far.resume().end());
          else far.resume().end();
        });
    }
    far.on("data", (chunk: Buffer) => {
      this.receivedBytes += chunk.length;
      if (this.rewriteAnswers !== undefined) chunk.write(this.rewriteAnswers(chunk.toString("latin1")), "latin1");
    });
    far.pipe(near);
    let pending = "";
    near.setEncoding("latin1").on("data", (chunk: string) => {
      pending += chunk;
      // One write for all commands of the chunk.
      far.cork();
      for (let end = pending.indexOf("\r\n"); end >= 0; end = pending.indexOf("\r\n")) {
        const [verb = "", subject = "", ...rest] = pending.slice(0, end).split(" ");
        const isPublish = verb.endsWith("PUB");
        const reply = rest.length > (verb === "HPUB" ? 2 : 1) ? (rest[0] ?? "") : "";
        const length = end + 2 + (isPublish ? Number(rest.at(-1)) + 2 : 0);
        if (pending.length < length) break;
        if (isPublish) this.#publish(far, { subject, reply, command: pending.slice(0, length) });
        else far.write(pending.slice(0, length), "latin1");
        pending = pending.slice(length);
      }
      far.uncork();
    });
  }

  #publish(far: Socket, passing: Passing): void {
    if (this.intercept(passing, (text) => far.write(text, "latin1"))) return;
    const { subject, command } = passing;
    const sent = this.#redirect?.[0].test(subject) ? command.replace(subject, this.#redirect[1]) : command;
    if (this.#holding?.test(subject) && command.includes(this.#holdingText))
      this.#held.push(() => far.write(sent, "latin1"));
    else far.write(sent, "latin1");
  }
}

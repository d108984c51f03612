// Who holds which link name (AMQP 2.6.1): a name stands for one link between two containers in each direction, and
// whoever attaches it again, on any connection, steals it from where it was.
// A host claims names where that matters: for links whose terminus outlives them, such as durable subscriptions. Not
// for all: qpid-proton names links after container and address, so two connections of a program have links of one name.
import type { Role } from "@amqp/codec10";

/** The parts of a link that the registry needs. */
export interface NamedLink {
  readonly name: string;
  readonly role: (typeof Role)[keyof typeof Role];
  readonly session: { readonly peerContainer: string };
  readonly detached: boolean;
  registry: LinkRegistry | undefined;
  /** Detaches it with `amqp:link:stolen`. */
  stolen(): void;
}

/** The names of one user's links: those of different users must not meet. */
export class LinkRegistry {
  readonly #holders: Map<string, NamedLink> = new Map<string, NamedLink>();

  /** How many links hold a name. */
  get size(): number {
    return this.#holders.size;
  }

  /** Gives a link its name, until it ends. The link that held it before is detached with `amqp:link:stolen`. */
  claim(link: NamedLink): void {
    if (link.detached) return;
    const key = keyOf(link);
    const holder = this.#holders.get(key);
    if (holder === link) return;
    this.#holders.set(key, link);
    link.registry = this;
    holder?.stolen();
  }

  /** Releases the link's name. The link calls this when it ends. */
  release(link: NamedLink): void {
    const key = keyOf(link);
    if (this.#holders.get(key) === link) this.#holders.delete(key);
  }
}

function keyOf({ session, role, name }: NamedLink): string {
  return JSON.stringify([session.peerContainer, role, name]);
}

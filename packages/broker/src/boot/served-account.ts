/**
 * A NATS account that is reopened whenever it is lost: NATS rejects the gateway's login, or the stream or bucket was
 * deleted.
 *
 *   opening ──► open ──(lost)──► closing ──► opening
 *      └──(it cannot be opened)──► waiting ──► opening
 *
 * One account's failure does not affect the others.
 */

import type { JetStreamListeners } from "@amqp/core";
import type { Log } from "@amqp/core/ports";
import type { Account, KnownAccount } from "@amqp/protocols";
import { sleep } from "@amqp/util";
import type { OpenVirtualHost } from "./open-virtual-host.ts";

/** An account while it is being served. */
export interface OpenAccount {
  readonly account: Account;
  readonly listener: JetStreamListeners;
  /** The virtual host that is opened with the gateway's own login. */
  readonly own: OpenVirtualHost;
  /** See `ManagedBroker.migrate`. */
  migrate(): Promise<void>;
  /** Disconnects its clients first. Never rejects. */
  close(reason: string): Promise<void>;
}

export interface ServedAccountOptions {
  readonly name: string;
  /** `lose` is called when the account cannot be served any more. */
  open(lose: (error: Error) => void): Promise<OpenAccount>;
  /** Reports whether the gateway is connected to NATS in this account. */
  tell(account: ServedAccount, options: { isConnected: boolean }): void;
  readonly log: Log;
}

const REOPEN_DELAY_MS = 5_000;

export class ServedAccount implements KnownAccount {
  /** Undefined while it cannot be served. */
  opened: OpenAccount | undefined;
  /** Resolves after the first attempt to open the account, to the error if it failed. */
  readonly tried: Promise<unknown>;
  readonly #options: ServedAccountOptions;
  readonly #closing: AbortController = new AbortController();
  readonly #served: Promise<void>;

  constructor(options: ServedAccountOptions) {
    this.#options = options;
    const { promise, resolve } = Promise.withResolvers<unknown>();
    this.tried = promise;
    this.#served = this.#serve(resolve);
  }

  get account(): Account | undefined {
    return this.opened?.account;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#served;
  }

  async #serve(tried: (failure: unknown) => void): Promise<void> {
    const { name, log } = this.#options;
    const { signal } = this.#closing;
    const closing = new Promise<undefined>((resolve) => signal.addEventListener("abort", () => resolve(undefined)));
    let logged: unknown;
    while (!signal.aborted) {
      const { promise: lost, resolve: lose } = Promise.withResolvers<Error>();
      try {
        this.opened = await this.#options.open(lose);
      } catch (error) {
        tried(error);
        const why = error instanceof Error ? error.message : error;
        if (why !== logged) log.error({}, `the account ${name} is not served: ${why}`);
        logged = why;
        await sleep(REOPEN_DELAY_MS, signal).catch(() => undefined);
        continue;
      }
      log.info({}, `the account ${name} is served`);
      logged = undefined;
      this.#follow(this.opened);
      tried(undefined);
      const error = await Promise.race([lost, closing]);
      const { opened } = this;
      this.opened = undefined;
      if (error !== undefined) {
        log.error({}, `the account ${name} is lost, and its clients are disconnected: ${error.message}`);
        this.#options.tell(this, { isConnected: false });
      }
      await opened.close("the gateway has lost this account; connect again");
    }
  }

  #follow({ listener }: OpenAccount): void {
    const tell = ({ isConnected }: { isConnected: boolean }): void => this.#options.tell(this, { isConnected });
    tell({ isConnected: true });
    listener.join({
      disconnected: () => tell({ isConnected: false }),
      reconnected: () => tell({ isConnected: true }),
    });
  }
}

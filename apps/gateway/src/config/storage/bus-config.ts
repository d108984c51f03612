/** The type of the deprecated `Config.bus`. It would be an import cycle in deprecated.ts, which converts it. */

/**
 * The NATS settings, with files as plain paths.
 * @deprecated Use `NatsConfig`.
 */
export type BusConfig =
  | { readonly kind: "embedded"; readonly port: number; readonly dataDir: string }
  | {
      readonly kind: "servers";
      readonly servers: readonly string[];
      readonly tls:
        | {
            readonly ca: string | undefined;
            readonly identity: { readonly cert: string; readonly key: string } | undefined;
            readonly first: boolean;
          }
        | undefined;
      readonly login:
        | { readonly kind: "none" }
        | { readonly kind: "creds"; readonly file: string }
        | { readonly kind: "user"; readonly user: string; readonly password: string }
        | { readonly kind: "token"; readonly token: string }
        | { readonly kind: "nkey"; readonly seed: string };
      readonly domain: string | undefined;
    };

/** The types and paths that the gateway needs before it loads a listener. */

/** The listener of health checks and metrics. */
export interface OpsConfig {
  readonly host: string;
  readonly port: number;
  /** The port was set, and is not merely the default. */
  readonly isNamed: boolean;
  /** `/metrics` lists each queue and entity. */
  readonly isPerObject?: boolean;
  /** Each metric also appears under RabbitMQ's name. */
  readonly hasRabbitMqNames?: boolean;
}

/**
 * How the page logs a user in at an OpenID provider. Every browser can read it, except for `clientSecret` and
 * `tokenParams`.
 */
export interface SignOn {
  /** The page also asks for a user and a password. */
  readonly hasPasswords: boolean;
  /** One for each resource server. */
  readonly clients: readonly {
    readonly id: string;
    readonly label: string;
    readonly clientId: string;
    readonly clientSecret: string | undefined;
    readonly scopes: string;
    readonly metadataUrl: string;
    readonly endpoints: Readonly<Record<string, string>>;
    readonly authorizationParams: Readonly<Record<string, string>>;
    readonly tokenParams: Readonly<Record<string, string>>;
  }[];
}

/** Where the Service Bus ports serve ca.pem over HTTP. */
export const CA_PATH = "/ca.pem";

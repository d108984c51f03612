// Described types as objects: a composite has its name as `type` and its fields in camel case. All of their TypeScript
// types are derived from the rows of the table (types.ts), those that are read and those that are written.
import type { CompositeName, DESCRIBED, FieldRow, PROVIDERS, Provided } from "./types.ts";
import type { Entries, Value } from "./values.ts";

/**
 * The types of a message-id or correlation-id (AMQP 3.2.11 to 3.2.14), and the signed integers that some clients send.
 */
export type MessageId =
  | string
  | Uint8Array
  | { readonly type: "ulong"; readonly value: bigint }
  | { readonly type: "long"; readonly value: bigint }
  | { readonly type: "int"; readonly value: number }
  | { readonly type: "uuid"; readonly value: string };

/** The decoded value of a field of each type. */
export interface FieldContent {
  boolean: boolean;
  ubyte: number;
  ushort: number;
  uint: number;
  ulong: bigint;
  timestamp: bigint;
  binary: Uint8Array;
  string: string;
  symbol: string;
  "symbol[]": readonly string[];
  map: Entries;
  "*": Value;
  address: string;
  "txn-id": Uint8Array;
  "message-id": MessageId;
  error: AmqpError;
  source: Source;
  target: Target | Coordinator;
  "delivery-state": DeliveryState;
  outcome: Outcome;
}

/** The input that a field of each type takes when it is written: composites without the fields that are null. */
export interface FieldInput extends Omit<FieldContent, "error" | "source" | "target" | "delivery-state" | "outcome"> {
  error: FieldsOf<"error">;
  source: FieldsOf<"source">;
  target: Input<Member<"target">>;
  "delivery-state": Input<Member<"delivery-state">>;
  outcome: Input<Member<"outcome">>;
}

/** The field definitions of `N`, as a union. */
export type Rows<N extends CompositeName> = (typeof DESCRIBED)[N]["fields"][number];
/** The mandatory fields among the definitions `R`. */
export type Mandatory<R extends FieldRow> = Extract<R, readonly [string, string, "required"]>;
/** The value type that `Types` assigns to the wire type `T`. */
export type Holds<T, Types> = T extends keyof Types ? Types[T] : never;

/** A composite as it is read: every field is there, undefined where it is null and has no default. */
export type Composite<N extends CompositeName> = {
  [C in N]: { readonly type: C } & {
    readonly [F in Rows<C> as F[0]]: Holds<F[1], FieldContent> | (F extends { length: 3 } ? never : undefined);
  };
}[N];

/** The fields of a composite whose type is known from its place; those may be left out that may be null. */
export type FieldsOf<N extends CompositeName> = {
  [C in N]: { readonly type?: C } & {
    readonly [F in Mandatory<Rows<C>> as F[0]]: Holds<F[1], FieldInput>;
  } & { readonly [F in Exclude<Rows<C>, Mandatory<Rows<C>>> as F[0]]?: Holds<F[1], FieldInput> | undefined };
}[N];

/** A composite as it is written. */
export type Input<N extends CompositeName> = { [C in N]: { readonly type: C } & FieldsOf<C> }[N];

/** The names of the types that provide the archetype `P`. */
export type Member<P extends Provided> = (typeof PROVIDERS)[P][number];

/** Opens the connection (2.7.1). */
export type Open = Composite<"open">;
/** Begins a session (2.7.2). */
export type Begin = Composite<"begin">;
/** Attaches a link to a session (2.7.3). */
export type Attach = Composite<"attach">;
/** Updates the credit of a link and the windows of a session (2.7.4). */
export type Flow = Composite<"flow">;
/** Carries a message, or a part of it (2.7.5). */
export type Transfer = Composite<"transfer">;
/** Tells the state of deliveries (2.7.6). */
export type Disposition = Composite<"disposition">;
/** Detaches a link (2.7.7). */
export type Detach = Composite<"detach">;
/** Ends a session (2.7.8). */
export type End = Composite<"end">;
/** Closes the connection (2.7.9). */
export type Close = Composite<"close">;
/** The mechanisms that a server offers (5.3.3.1). */
export type SaslMechanisms = Composite<"sasl-mechanisms">;
/** The mechanism that a client chose, with its first response (5.3.3.2). */
export type SaslInit = Composite<"sasl-init">;
/** A server's challenge (5.3.3.3). */
export type SaslChallenge = Composite<"sasl-challenge">;
/** A client's response to a challenge (5.3.3.4). */
export type SaslResponse = Composite<"sasl-response">;
/** Whether the login succeeded (5.3.3.5). */
export type SaslOutcome = Composite<"sasl-outcome">;
/** An error that a peer sends (2.8.14). */
export type AmqpError = Composite<"error">;
/** Where the messages of a link come from (3.5.3). */
export type Source = Composite<"source">;
/** Where the messages of a link go (3.5.4). */
export type Target = Composite<"target">;
/** The target of a link that controls transactions (4.5.1). */
export type Coordinator = Composite<"coordinator">;
/** The header of a message (3.2.1). */
export type Header = Composite<"header">;
/** The properties of a message (3.2.4). */
export type Properties = Composite<"properties">;

/** The state of a delivery, as a disposition or transfer reports it (AMQP 3.4, 4.5). */
export type DeliveryState = Composite<Member<"delivery-state">>;
/** A delivery state that is final. */
export type Outcome = Composite<Member<"outcome">>;

/** The outcome of nearly every delivery. */
export const ACCEPTED: Composite<"accepted"> = { type: "accepted" };

/** The content of a frame, discriminated by `type`. */
export type Performative = Composite<Member<"frame" | "sasl-frame">>;
/** A performative as the writer takes it. */
export type PerformativeInput = Input<Member<"frame" | "sasl-frame">>;

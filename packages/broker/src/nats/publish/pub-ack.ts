// Parses JetStream's answer to a publish.

export interface PubAckError {
  /** JetStream's error code, or the HTTP-like status if there is none. */
  readonly code: number;
  readonly description: string;
}

export interface PubAck {
  readonly seq: number;
  readonly isDuplicate: boolean;
  readonly error: PubAckError | undefined;
}

interface WirePubAck {
  readonly seq?: number;
  readonly duplicate?: boolean;
  readonly error?: { readonly code?: number; readonly err_code?: number; readonly description?: string };
}

/** Stands for an answer that {@link parsePubAck} cannot read. */
export const NO_PUB_ACK: PubAckError = { code: 0, description: "the answer is no PubAck" };

/** Undefined if the answer is not JSON: a status, such as 429 from an overloaded server, has no body. */
export function parsePubAck(answer: string): PubAck | undefined {
  try {
    const { seq = 0, duplicate = false, error } = JSON.parse(answer) as WirePubAck;
    const refusal = error && { code: error.err_code ?? error.code ?? 0, description: error.description ?? "refused" };
    return { seq, isDuplicate: duplicate, error: refusal };
  } catch {
    return undefined;
  }
}

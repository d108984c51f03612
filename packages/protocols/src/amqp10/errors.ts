// Refusals of the core as errors of AMQP 1.0: a condition and the sentence that names the remedy (AMQP 2.8.14).
import { type ErrorCondition as Condition, ErrorCondition } from "@amqp/codec10";
import { type Refusal, type RefusalName, refuse, textIn } from "@amqp/core/ports";
import { type ErrorInput, errorOf, type IncomingDelivery } from "@amqp/engine10";

/** The conditions by the refusal's reply code of AMQP 0-9-1, where its name is not among {@link BY_NAME}. */
const BY_CODE: ReadonlyMap<number, Condition> = new Map<number, Condition>([
  [311, ErrorCondition.MESSAGE_SIZE_EXCEEDED],
  [320, ErrorCondition.CONNECTION_FORCED],
  [403, ErrorCondition.UNAUTHORIZED_ACCESS],
  [404, ErrorCondition.NOT_FOUND],
  [405, ErrorCondition.RESOURCE_LOCKED],
  [406, ErrorCondition.PRECONDITION_FAILED],
  [506, ErrorCondition.RESOURCE_LIMIT_EXCEEDED],
  [530, ErrorCondition.NOT_ALLOWED],
  [540, ErrorCondition.NOT_IMPLEMENTED],
]);

const BY_NAME: Partial<Record<RefusalName, Condition>> = {
  "exclusive-use": ErrorCondition.RESOURCE_LOCKED,
  "login-expired": ErrorCondition.UNAUTHORIZED_ACCESS,
  "secret-refused": ErrorCondition.UNAUTHORIZED_ACCESS,
  "no-subject": ErrorCondition.INVALID_FIELD,
  "jetstream-silent": ErrorCondition.INTERNAL_ERROR,
};

export function toError(refusal: Refusal, vhost: string = "/"): ErrorInput {
  const { name, code } = refusal;
  return errorOf(BY_NAME[name] ?? BY_CODE.get(code) ?? ErrorCondition.INTERNAL_ERROR, textIn(refusal, vhost));
}

/**
 * Whether the sender takes the outcome `rejected` (AMQP 3.5.3, 4.3). Most clients list no outcomes and take all of
 * them.
 */
export function mayReject({ settled, link }: IncomingDelivery): boolean {
  const outcomes = link.peer?.source?.outcomes ?? [];
  return !settled && (outcomes.length === 0 || outcomes.includes("amqp:rejected:list"));
}

/** The refusal for a link that the engine ended, with the text that the client received. */
export function ofLink({ condition, description = condition }: ErrorInput): Refusal {
  const name = condition === ErrorCondition.MESSAGE_SIZE_EXCEEDED ? "message-too-large" : "link-error";
  return { ...refuse(name), text: description };
}

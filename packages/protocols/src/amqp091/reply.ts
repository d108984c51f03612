/**
 * Converts a refusal into the fields of channel.close or connection.close: the reply code, the refused class and
 * method, and a text that starts with the code's name as in RabbitMQ (`NOT_FOUND - no queue 'q' in vhost '/'`).
 */
import { CodecError, METHODS, type MethodName, ReplyCode, truncateShortstr } from "@amqp/codec";
import { type Refusal, textIn } from "@amqp/core/ports";

/** The fields of a channel.close or connection.close. */
export interface CloseReason {
  readonly replyCode: number;
  readonly replyText: string;
  readonly classId: number;
  readonly methodId: number;
}

const NAMES: ReadonlyMap<number, string> = new Map(Object.entries(ReplyCode).map(([name, code]) => [code, name]));

/**
 * @param method what was refused, undefined where none was decoded; malformed octets bring it along
 * @param vhost what the client calls its virtual host, of which the refusal knows nothing
 */
export function toCloseReason(cause: Refusal | CodecError, method?: MethodName, vhost: string = "/"): CloseReason {
  if (cause instanceof CodecError) {
    const { replyCode, message, classId, methodId } = cause;
    return { replyCode, replyText: message, classId, methodId };
  }
  const ids = method === undefined ? { classId: 0, methodId: 0 } : METHODS[method];
  const text = textIn(cause, vhost);
  const replyText = truncateShortstr(`${NAMES.get(cause.code) ?? cause.code} - ${text}`);
  return { replyCode: cause.code, replyText, classId: ids.classId, methodId: ids.methodId };
}

/** For tests that need no properties: no message expires, and a dead letter says nothing of its death. */
import type { PropertyCodec } from "../src/ports/message.ts";

export const silentCodec: PropertyCodec = {
  expirationOf: () => undefined,
  toDeadLetter: ({ properties, format, body }, death) => ({ properties, format, body, copies: [], deaths: [death] }),
  withDeliveryCount: ({ properties }) => properties,
  routingFields: () => ({ header: () => undefined, property: () => undefined }),
  messageIdOf: () => undefined,
  timestampOf: () => undefined,
  groupOf: () => undefined,
  priorityOf: () => undefined,
  compileSelector: () => () => false,
  withElapsedDelay: () => undefined,
  offsetWriter: () => (message) => message.properties,
};

/** The authorization rules of a queue or topic as XML, and back. */
import { randomBytes } from "node:crypto";
import type { Right } from "@amqp/broker";
import type { AuthorizationRule } from "@amqp/servicebus";
import type { Element } from "@xmldom/xmldom";
import { childOf, childrenOf, type Node, node, textOf } from "./xml.ts";

const KEY_BYTES = 32;

/** Generates the keys that a rule leaves out. The broker validates the result. */
export function readAuthorizationRules(description: Element): readonly AuthorizationRule[] {
  return childrenOf(childOf(description, "AuthorizationRules")).map((rule) => {
    const key = (name: string): string => textOf(childOf(rule, name)) || randomBytes(KEY_BYTES).toString("base64");
    return {
      name: textOf(childOf(rule, "KeyName")) ?? "",
      rights: childrenOf(childOf(rule, "Rights")).flatMap((right) => (textOf(right) as Right) || []),
      primaryKey: key("PrimaryKey"),
      secondaryKey: key("SecondaryKey"),
    };
  });
}

export function authorizationRuleNode(rule: AuthorizationRule): Node {
  const rights = rule.rights.map((right) => node("AccessRights", right));
  const content = [
    node("ClaimType", "SharedAccessKey"),
    node("ClaimValue", "None"),
    node("Rights", rights),
    node("KeyName", rule.name),
    node("PrimaryKey", rule.primaryKey),
    node("SecondaryKey", rule.secondaryKey),
  ];
  return node("AuthorizationRule", content, { "i:type": "SharedAccessAuthorizationRule" });
}

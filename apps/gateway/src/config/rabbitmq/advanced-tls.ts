/** Translates the TLS terms of advanced.config into keys of rabbitmq.conf, which listeners.ts applies and restrictions.ts checks. */
import { BadSetting } from "../gather.ts";
import { type Conf, takeAll } from "./conf.ts";
import { isTexts, pairOf, type Term } from "./erlang-terms.ts";

/** By their names in the section `rabbit`. Each throws BadSetting. */
export const TLS_TERMS: Readonly<Record<string, (conf: Conf, list: readonly Term[], path: string) => void>> = {
  ssl_listeners: applyListeners,
  ssl_options: applyOptions,
};

function applyListeners(conf: Conf, list: readonly Term[], path: string): void {
  const from = `ssl_listeners in ${path}`;
  conf.delete("listeners.ssl");
  takeAll(conf, "listeners.ssl.");
  for (const [at, term] of list.entries()) {
    const parts = typeof term === "string" ? [term] : pairOf(term);
    if (parts === undefined || !isTexts(parts))
      throw new BadSetting(`${from} has an unknown form: write 5671 or {"127.0.0.1", 5671}`);
    conf.set(`listeners.ssl.${at + 1}`, { text: parts.join(":"), from });
  }
}

/** Each option replaces only its own key, so that no other restriction of rabbitmq.conf is lost. */
function applyOptions(conf: Conf, list: readonly Term[], path: string): void {
  const seen: Set<string> = new Set();
  for (const term of list) {
    const [name, value] = pairOf(term) ?? [];
    if (name === undefined || value === undefined)
      throw new BadSetting(`ssl_options in ${path} is not a list of pairs: write [{name, value}]`);
    const [key, from] = [`ssl_options.${name}`, `ssl_options.${name} in ${path}`];
    if (seen.has(name)) throw new BadSetting(`${from} is given twice: remove one`);
    seen.add(name);
    const isList = name === "versions" || name === "ciphers";
    const texts = typeof value === "string" ? value.split(":") : value;
    takeAll(conf, `${key}.`);
    if (!isList && typeof value === "string") conf.set(key, { text: value, from });
    else if (isList && isTexts(texts) && texts.length > 0)
      for (const [at, text] of texts.entries()) conf.set(`${key}.${at + 1}`, { text, from });
    // No setting takes this key, so it stops the start if there is a TLS port.
    else conf.set(`ssl_options.{${name}}`, { text: "", from });
  }
}

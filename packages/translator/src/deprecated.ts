/** Names from earlier releases. */

/**
 * The most characters in a queue or exchange name under the `strict` rule.
 * @deprecated Use `checkName`, which also checks the characters.
 */
export const NAME_CHARACTERS = 128;

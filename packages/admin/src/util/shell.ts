/** Quotes names for the commands that a remedy suggests. */

/** Clients choose the names, and operators paste the command into a shell. */
export function toShellWord(name: string): string {
  return /^[\w./:-]+$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;
}

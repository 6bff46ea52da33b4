/**
 * Names in a command that a message proposes, and that somebody may paste into a shell.
 */

/** Quotes a word, so that a shell takes no part of a name for a command. */
export function shellWord(word: string): string {
  return /^[\w./:@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/**
 * Reads the environment variables that switch a behaviour of clients on.
 */

/** Whether a variable says yes, in one of the words that a server's settings take. */
export function isVariableOn(name: string): boolean {
  return /^(?:1|true|yes|on)$/i.test(process.env[name] ?? '');
}

/**
 * The names of the streams that hold dead letters. The library writes them, and the console finds
 * them. Source: docs/adr/0022.
 */

/** Appended to the name of a dead-letter stream, this gives the name of its stream of failures. */
export const failuresSuffix = '.errors';

/** The dead-letter stream of a group whose consumers choose no other. */
export function defaultDeadLetterStream(stream: string, group: string): string {
  return `dead/${stream}/${group}`;
}

/**
 * How a request names a member: by its name, by its id, or as `id:ID`, which no name can be.
 *
 * Invariant: a text that could mean two members finds neither (docs/adr/0034).
 */

import type { ErrorInfo } from '../../base/errors.ts';

/** The text that means this member id, whatever the members are named. */
export function memberReference(id: number): string {
  return `id:${id}`;
}

/**
 * The members that `text` means, in the given order. Several members have the same name while a
 * server with a new disk replaces its former member.
 * @returns BAD_REQUEST if the name of a member could be another member's id, also a former member's
 */
export function membersMeantBy<Member extends { readonly id: number; readonly name: string }>(
  text: string,
  members: readonly Member[],
): readonly Member[] | ErrorInfo {
  const named = members.filter(({ name }) => name === text);
  if (named.length === 0) {
    return members.filter(({ id }) => text === String(id) || text === memberReference(id));
  }
  const other = named.find(({ id }) => text !== String(id));
  if (other === undefined || !/^[1-9]\d*$/.test(text)) return named;
  const choice = `${memberReference(other.id)} for the server named ${text}, or id:${text}`;
  return { code: 'BAD_REQUEST', message: `"${text}" could be a name or an id: write ${choice}` };
}

/**
 * The name of a program that joins. It ends with a hash of a token that only the program has. So
 * nobody else can take the name, and any server can check it, also in a partition.
 */

import { hash } from 'node:crypto';

/** What a name may begin with. */
export const labelPattern = /^[\w.-]{1,64}$/;

/** The name of the program with this label and token. */
export function programName(label: string, token: string): string {
  return `${label}~${hash('sha256', token, 'hex').slice(0, 16)}`;
}

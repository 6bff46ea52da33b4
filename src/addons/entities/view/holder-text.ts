/**
 * The words by which an operator gets from a held entity to the one that holds it.
 */

import { oneLine, printable } from '../../../core/base/text/one-line.ts';
import { shellWord } from '../../../core/base/text/shell-word.ts';
import type { EntityHolder } from '../entity-view-shapes.ts';

/** The longest name in these words, bytes. Those of thousands of entities share one message. */
const nameBytesMax = 64;

/** Names the task that holds an entity. */
export function holderText({ set, id, method }: EntityHolder): string {
  const quoted = (name: string) => `"${oneLine(name, nameBytesMax)}"`;
  const task = method === null ? 'the alarm' : `the method ${quoted(method)}`;
  return `${task} of ${quoted(id)} of ${quoted(set)}`;
}

/** The command that does something to that task's entity. */
export function holderCommand(verb: 'show' | 'cancel', { set, id }: EntityHolder): string {
  const names = [set, id].some((name) => name.startsWith('-')) ? ['--', set, id] : [set, id];
  return printable(`quorate entities ${verb} ${names.map(shellWord).join(' ')}`);
}

/**
 * What servers know of the state machines of programs (addons/machines/records.ts): the names of
 * their two streams, and where the newest snapshot begins in each. Source: docs/adr/0022.
 */

import { unlessThrown } from '../../../core/base/errors.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import type { AppendOp } from '../commands/key-commands.ts';

const layout = /^(machine\/.+\/\/)(log|snapshots)$/;

/** Whether a stream has this name because it belongs to a machine. */
export function isMachineStream(name: string): boolean {
  return layout.test(name);
}

/** For the head of a snapshot: the first record that the machine needs of each stream. */
export function neededAfter({ stream, key, records }: AppendOp): readonly [string, number][] {
  const [, prefix, kind] = (key === 'head' && layout.exec(stream)) || [];
  if (kind !== 'snapshots') return [];
  const head = unlessThrown(() => JSON.parse(decodeUtf8(records.at(-1) as Uint8Array) ?? ''));
  if (!Number.isSafeInteger(head?.seq) || !Number.isSafeInteger(head?.first)) return [];
  return [
    [`${prefix}log`, head.seq + 1],
    [stream, head.first],
  ];
}

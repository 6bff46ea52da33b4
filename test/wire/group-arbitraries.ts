/**
 * Random commands, replies, rows and client messages of consumer groups and of prefix follows.
 */

import * as fc from 'fast-check';
import type { GroupCommand, GroupReply } from '../../src/machine/commands/group-commands.js';
import type { SessionTag } from '../../src/machine/commands/session-tag.js';
import type { StateRow } from '../../src/machine/snapshot/state-rows.js';
import type { ClientReply, ClientRequest } from '../../src/wire/client/client-messages.js';
import { counter, line, positive } from './basic-arbitraries.js';
import { streamRecord } from './stream-arbitraries.js';

const is = <const Word>(word: Word) => fc.constant(word);
const names = { stream: line, group: line };
const seqs = fc.array(counter, { maxLength: 4 });
const place = { index: counter, term: counter };
const id = counter;

/** Every command about groups. */
export function groupCommand(tag: fc.Arbitrary<SessionTag | null>): fc.Arbitrary<GroupCommand> {
  return fc.oneof(
    fc.record({
      op: is('consume'),
      tag,
      ...names,
      lease: counter,
      createAt: fc.option(counter),
      acknowledged: seqs,
      returned: seqs,
      retries: fc.array(fc.record({ seq: counter, delayMillis: counter }), { maxLength: 2 }),
      trims: fc.boolean(),
      limit: counter,
    }),
    fc.record({ op: is('deleteGroup'), tag, ...names }),
  );
}

/** Every reply about groups. */
export const groupReply: fc.Arbitrary<GroupReply> = fc.oneof(
  fc.record({ kind: is('delivered'), seqs, deliveries: counter, ...place }),
  fc.record({ kind: is('groupDeleted'), ...place }),
);

const openSet = fc.record({ size: counter, first: fc.option(positive) });

/** Every row of groups. */
export const groupRow: fc.Arbitrary<StateRow> = fc.oneof(
  fc.record({
    kind: is('group'),
    ...names,
    owner: counter,
    nextSeq: counter,
    trimmed: counter,
    ready: openSet,
    delayed: openSet,
  }),
  fc.record({ kind: is('heldRecord'), seq: counter, deliveries: counter, lease: counter }),
  fc.record({ kind: is('lostGroup'), lease: counter, ...names }),
);

const position = fc.record({
  index: counter,
  stream: line,
  seq: counter,
  beganAt: fc.option(counter),
});

/** Requests about groups and prefixes. */
export const groupQuestion: fc.Arbitrary<ClientRequest> = fc.oneof(
  fc.record({ type: is('groups'), id, stream: line, consistency: is('stale') }),
  fc.record({ type: is('awaitGroup'), id, ...names }),
  fc.record({ type: is('followPrefix'), id, prefix: line, position, credit: counter }),
);

const state = fc.record({
  name: line,
  firstOpenSeq: counter,
  waiting: counter,
  held: counter,
  delayed: counter,
  trimmed: counter,
});
const prefixRecord = fc.tuple(streamRecord, line).map(([each, stream]) => ({ ...each, stream }));

/** Their answers. */
export const groupAnswer: fc.Arbitrary<ClientReply> = fc.oneof(
  fc.record({ type: is('groups'), id, groups: fc.array(state, { maxLength: 2 }) }),
  fc.record({ type: is('deliverable'), id }),
  fc.record({
    type: is('prefixRecords'),
    id,
    beganAt: counter,
    records: fc.array(prefixRecord, { maxLength: 3 }),
  }),
);

/**
 * Random commands, replies and rows of consumer groups.
 */

import * as fc from 'fast-check';
import type { SessionTag } from '../../../src/service/model/sessions/session-tag.ts';
import type {
  GroupCommand,
  GroupReply,
} from '../../../src/service/state/commands/group-commands.ts';
import type { StateRow } from '../../../src/service/state/snapshots/state-rows.ts';
import { counter, line, positive, withAdded } from './basic-arbitraries.ts';

const is = <const Word>(word: Word) => fc.constant(word);
const names = { stream: line, group: line };
const seqs = fc.array(counter, { maxLength: 4 });
const place = { index: counter, term: counter };

/** Every command about groups. */
export function groupCommand(tag: fc.Arbitrary<SessionTag | null>): fc.Arbitrary<GroupCommand> {
  return fc.oneof(
    withAdded(
      { loneDelivery: counter },
      {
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
      },
    ),
    fc.record({ op: fc.constantFrom('deleteGroup', 'pauseGroup', 'resumeGroup'), tag, ...names }),
  );
}

/** Every reply about groups. */
export const groupReply: fc.Arbitrary<GroupReply> = fc.oneof(
  fc.record({ kind: is('delivered'), seqs, deliveries: counter, ...place }),
  fc.record({ kind: fc.constantFrom('groupDeleted', 'groupChanged'), ...place }),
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
  fc.record({ kind: is('pausedGroup'), ...names }),
);

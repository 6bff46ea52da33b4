/**
 * Answers reads from this server's state machine and log. Stale reads are answered at once. Other
 * reads wait at a read barrier until everything committed before is applied here. So do stale reads
 * of a key revision that this server has not reached yet.
 */

import { assert } from '../../../core/base/assert.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { RaftCore } from '../../../core/raft/core.ts';
import { noMember } from '../../../core/raft/types.ts';
import type { Reads } from '../../../core/replica/consensus/reads.ts';
import type { PartDeps } from '../../../core/replica/part-deps.ts';
import type { MemberSnapshots } from '../../../core/replica/snapshots/member-snapshots.ts';
import type { KeyResult } from '../../model/data.ts';
import { leaseNotFound } from '../../model/lease-id.ts';
import { leasesPerCommandMax, streamsListedMax } from '../../model/limits.ts';
import type { Consistency, LeaseStatus } from '../../proto/client/client-messages.ts';
import type { RangeOp, TxnOp } from '../../state/commands/key-commands.ts';
import type { Machine } from '../../state/machine.ts';
import type { KeysRead, Outcome, ReplicaApi } from '../api.ts';
import type { LeaseManager } from '../leases/lease-manager.ts';
import { type LongRead, type LongReadCaller, LongReads } from './long-read.ts';
import type { ReadHolds } from './read-holds.ts';
import type { RecordReader } from './record-reader.ts';

/** The parts of a member that reads use. */
interface Member {
  readonly stopped: ErrorInfo | null;
  readonly isBehindJoin: boolean;
  readonly core: Pick<RaftCore, 'status'>;
  readonly machine: Machine;
  readonly reads: Reads;
  readonly records: RecordReader;
  readonly holds: ReadHolds;
  readonly leaseManager: LeaseManager;
  readonly snapshots: MemberSnapshots;
}

/** How many keys a range read scans in one turn of the event loop: a millisecond or two. */
const keysPerTurn = 1000;

/**
 * The error for stale reads on a server that has not caught up since it joined. Without this error,
 * a stale backup would be valid, and empty.
 */
const noDataYet: ErrorInfo = {
  code: 'BEHIND',
  message: 'this server does not have the data from before it joined yet: ask another one',
};

export interface LocalReadsDeps extends PartDeps<'clock'> {
  /** Returns the running member, or the reason why this server cannot answer now. */
  readonly serving: () => Outcome<Member>;
}

type PacedDeps = LocalReadsDeps & {
  readonly stateReads: LongReads;
  readonly logReads: LongReads;
};

/** Creates the read methods of `ReplicaApi` for one server. */
export function localReads(deps: LocalReadsDeps) {
  const { clock } = deps;
  const paced = {
    ...deps,
    stateReads: new LongReads(clock),
    logReads: new LongReads(clock),
  };
  return { ...streamReads(paced), ...keyReads(paced), ...otherReads(paced) };
}

function streamReads(
  deps: PacedDeps,
): Pick<ReplicaApi, 'readRecords' | 'splitAt' | 'tail' | 'streams' | 'groups'> {
  return {
    readRecords: (stream, range, consistency, answer, isWanted) => {
      const serving = deps.serving();
      // A server that has not applied `existedAt` may still have an earlier stream of that name, or
      // none. So even a stale read must wait for a read index.
      const isBehind = serving.ok && (range.existedAt ?? 0) > serving.value.machine.appliedIndex;
      behindBarrier(deps, isBehind ? 'linearizable' : consistency, answer, (member) =>
        deps.logReads.run({ member, answer, isWanted }, (read) =>
          member.records.read(stream, range, read.answer, read.mayPause),
        ),
      );
    },
    splitAt: (stream, index, answer) =>
      behindBarrier(deps, 'linearizable', answer, ({ machine }) => {
        const { firstSeq = 1 } = machine.stream(stream) ?? {};
        answer({ ok: true, value: { firstSeq, nextSeq: machine.firstSeqAfter(stream, index) } });
      }),
    tail: (stream, consistency, answer) =>
      behindBarrier(deps, consistency, answer, ({ machine }) => {
        const value = machine.streams.find(stream)?.state() ?? null;
        if (value !== null) return answer({ ok: true, value });
        const message = `stream "${stream}" does not exist: append a record to create it`;
        answer({ ok: false, error: { code: 'NOT_FOUND', message } });
      }),
    streams: ({ prefix, after, limit }, consistency, answer, isWanted) =>
      pacedRead(deps, consistency, { answer, isWanted }, ({ machine }) => {
        const page = { prefix, after, limit: Math.min(limit, streamsListedMax) };
        return { ok: true, value: machine.streams.list(page) };
      }),
    groups: (stream, consistency, answer, isWanted) =>
      pacedRead(deps, consistency, { answer, isWanted }, ({ machine }) => {
        return { ok: true, value: machine.groups.list(stream) };
      }),
  };
}

function keyReads(deps: PacedDeps): Pick<ReplicaApi, 'readKeys'> {
  const readKeys: ReplicaApi['readKeys'] = (op, consistency, done, isWanted) => {
    const answer = (outcome: Outcome<KeysRead>): void => {
      // This server may only be behind, so a stale read of a future revision is repeated as a
      // linearizable read before the error is returned.
      const isBehind = !outcome.ok && outcome.error.code === 'FUTURE_REVISION';
      if (isBehind && consistency !== 'linearizable') readKeys(op, 'linearizable', done, isWanted);
      else done(outcome);
    };
    behindBarrier(deps, consistency, answer, (member) => {
      if (isCheap(op)) return answer(readAtOnce(member, op));
      deps.stateReads.run({ member, answer, isWanted }, (read) =>
        op.op === 'txn' ? read.answer(readAtOnce(member, op)) : scanInTurns(member, op, read),
      );
    });
  };
  return { readKeys };
}

/** Whether a read is for a single key or for nothing, and so need not queue behind costly reads.
 * Parts of a longer response (`local`) do queue: their caller holds a permit, and needs an answer
 * even if the store fails. */
function isCheap(op: RangeOp | TxnOp): boolean {
  return op.op === 'range'
    ? op.end === null && !op.local
    : op.compares.length + op.success.length === 0;
}

function readAtOnce(member: Member, op: RangeOp | TxnOp): Outcome<KeysRead> {
  const { machine, stopped } = member;
  if (stopped !== null) return { ok: false, error: stopped };
  const result = op.op === 'txn' ? machine.readKeys(op) : machine.scanKeys(op).step(keysPerTurn);
  assert(result !== null, 'one key takes one step');
  return outcomeOf(result, machine.revision);
}

/** Scans a long range in several turns of the event loop, so that other work can run in between. */
function scanInTurns({ machine, holds }: Member, op: RangeOp, read: LongRead<KeysRead>): void {
  const { revision } = machine;
  const scan = machine.scanKeys(op);
  const step = (): void => {
    const result = scan.step(keysPerTurn);
    if (result === null) {
      if (!read.mayPause()) return scan.close();
      read.onEnded = () => scan.close();
      return read.later(step);
    }
    const isPage = op.page && (!op.local || op.local.needsHold);
    if (isPage && 'more' in result && result.more) holds.renew((op.revision || revision) + 1);
    read.answer(outcomeOf(result, revision));
  };
  step();
}

function outcomeOf(result: KeyResult | ErrorInfo, revision: number): Outcome<KeysRead> {
  if ('code' in result) return { ok: false, error: result };
  assert(result.kind === 'range' || result.kind === 'txn', 'a query writes nothing');
  return { ok: true, value: { revision, result } };
}

function otherReads(
  deps: PacedDeps,
): Pick<
  ReplicaApi,
  'whenApplied' | 'afterReplay' | 'readState' | 'lease' | 'leases' | 'backup' | 'readLog'
> {
  return {
    whenApplied: (index, answer) => {
      const serving = deps.serving();
      if (serving.ok) serving.value.reads.whenApplied(index, answer);
      else answer(serving.error);
    },
    afterReplay: (answer) => afterReplay(deps, answer),
    readState: (answer, isWanted) =>
      pacedRead(deps, 'linearizable', { answer, isWanted }, ({ machine }) => ({
        ok: true,
        value: machine,
      })),
    lease: ({ lease, withKeys }, consistency, answer, isWanted) => {
      const read = ({ leaseManager }: Member): Outcome<LeaseStatus> => {
        const value = leaseManager.status(lease, withKeys);
        return value === null ? { ok: false, error: leaseNotFound(lease) } : { ok: true, value };
      };
      if (withKeys) pacedRead(deps, consistency, { answer, isWanted }, read);
      else behindBarrier(deps, consistency, answer, (member) => answer(read(member)));
    },
    leases: ({ after, limit }, consistency, answer, isWanted) =>
      pacedRead(deps, consistency, { answer, isWanted }, ({ machine }) => {
        const most = Math.min(limit, leasesPerCommandMax);
        const leases = machine.leases.list(after, most);
        const more = machine.leases.list(leases.at(-1) ?? after, 1).length > 0;
        return { ok: true, value: { leases, more } };
      }),
    backup: (asked, consistency, answer) => {
      const ask = (freshness: Consistency): void =>
        behindBarrier(deps, freshness, answer, ({ snapshots }) =>
          snapshots.backups.ask(asked, answer),
        );
      // Only the first request of a backup needs the requested consistency, because the content is
      // fixed when the backup begins.
      if (asked.after !== null) ask('stale');
      else if (consistency === 'stale') afterReplay(deps, () => ask('stale'));
      else ask(consistency);
    },
    readLog: (from, answer, isWanted) =>
      behindBarrier(deps, 'linearizable', answer, (member) =>
        deps.logReads.run({ member, answer, isWanted }, (read) => {
          if (!read.mayPause()) return;
          const { revision } = member.machine;
          member.snapshots.readLog(from, (outcome) => {
            read.answer(outcome.ok ? { ok: true, value: { ...outcome.value, revision } } : outcome);
          });
        }),
      ),
  };
}

/** `ReplicaApi.afterReplay`. @param before the applied index when the last wait began */
function afterReplay(
  deps: LocalReadsDeps,
  answer: (error: ErrorInfo | null) => void,
  before = -1,
): void {
  const serving = deps.serving();
  if (!serving.ok) return answer(serving.error);
  const { core, machine, reads } = serving.value;
  const { appliedIndex } = machine;
  const { commit, leader } = core.status();
  // With a leader, the commit index may rise for ever. With a full disk, nothing may be applied.
  if (appliedIndex >= commit || leader !== noMember || appliedIndex === before) return answer(null);
  reads.whenApplied(commit, () => afterReplay(deps, answer, appliedIndex));
}

/** Runs a read that builds a list, spread with other such reads over turns of the event loop.
 * Thousands of reads may pass one read barrier together, and would block the loop. */
function pacedRead<T>(
  deps: PacedDeps,
  consistency: Consistency,
  caller: Omit<LongReadCaller<T>, 'member'>,
  list: (member: Member) => Outcome<T>,
): void {
  behindBarrier(deps, consistency, caller.answer, (member) =>
    deps.stateReads.run({ ...caller, member }, (read) => read.answer(list(member))),
  );
}

function behindBarrier<T>(
  deps: LocalReadsDeps,
  consistency: Consistency,
  answer: (outcome: Outcome<T>) => void,
  read: (member: Member) => void,
): void {
  const serving = deps.serving();
  if (!serving.ok) return answer(serving);
  const member = serving.value;
  if (consistency === 'stale') {
    return member.isBehindJoin ? answer({ ok: false, error: noDataYet }) : read(member);
  }
  const maxStaleness = consistency === 'linearizable' ? 0 : consistency.maxStalenessMillis;
  member.reads.within(maxStaleness, (error) => {
    if (error === null) read(member);
    else answer({ ok: false, error });
  });
}

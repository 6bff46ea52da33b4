/**
 * Answers reads from this server's machine and log. Stale reads are answered at once. Others wait
 * at a read barrier until everything committed before is applied here. So do stale reads of a key
 * revision that this server has not reached yet.
 */

import { assert } from '../../base/assert.js';
import type { Clock } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import { leaseNotFound } from '../../base/lease-id.js';
import { leasesPerCommandMax, streamsListedMax } from '../../base/limits.js';
import type { StreamState } from '../../machine/commands/commands.js';
import type { GroupState } from '../../machine/commands/group-commands.js';
import type {
  KeyResult,
  RangeOp,
  RangeResult,
  TxnOp,
} from '../../machine/commands/key-commands.js';
import type { KeyScan } from '../../machine/keys/key-scan.js';
import type { Index } from '../../raft/types.js';
import type { Consistency, LeaseStatus, ReadRange } from '../../wire/client/client-messages.js';
import type {
  BackupAsked,
  KeysRead,
  LeasesListed,
  Outcome,
  RecordsRead,
  ReplicaApi,
  StreamSplit,
  StreamsListed,
} from '../api.js';
import type { Member } from '../member.js';

/** How many keys a range read scans in one turn of the event loop: a millisecond or two. */
const keysPerTurn = 1000;

export interface LocalReadsDeps {
  readonly clock: Clock;
  /** The member, or why it cannot answer now. */
  readonly serving: () => Outcome<Member>;
}

type Reading =
  | 'whenApplied'
  | 'whenRevision'
  | 'readRecords'
  | 'splitAt'
  | 'tail'
  | 'streams'
  | 'groups'
  | 'readKeys'
  | 'lease'
  | 'leases'
  | 'backup';

/** The reads of one server. */
export class LocalReads implements Pick<ReplicaApi, Reading> {
  readonly #deps: LocalReadsDeps;

  constructor(deps: LocalReadsDeps) {
    this.#deps = deps;
  }

  whenApplied(index: Index, answer: (error: ErrorInfo | null) => void): void {
    const serving = this.#deps.serving();
    if (serving.ok) serving.value.reads.whenApplied(index, answer);
    else answer(serving.error);
  }

  whenRevision(revision: number, answer: (error: ErrorInfo | null) => void): void {
    const serving = this.#deps.serving();
    if (serving.ok && revision <= serving.value.machine.revision) return answer(null);
    const failed = (outcome: Outcome<never>): void => answer(outcome.ok ? null : outcome.error);
    this.#behindBarrier('linearizable', failed, ({ machine: { revision: expected } }) => {
      const message = `revision ${revision} does not exist yet: the newest is ${expected}`;
      answer(revision <= expected ? null : { code: 'FUTURE_REVISION', message, expected });
    });
  }

  readRecords(
    stream: string,
    range: ReadRange,
    consistency: Consistency,
    answer: (outcome: Outcome<RecordsRead>) => void,
  ): void {
    const serving = this.#deps.serving();
    // A server that is behind may still have an earlier stream of that name, or none.
    const isBehind = serving.ok && (range.existedAt ?? 0) > serving.value.machine.appliedIndex;
    this.#behindBarrier(isBehind ? 'linearizable' : consistency, answer, ({ records }) =>
      records.read(stream, range, answer),
    );
  }

  splitAt(stream: string, index: Index, answer: (outcome: Outcome<StreamSplit>) => void): void {
    this.#behindBarrier('linearizable', answer, ({ machine }) => {
      const { firstSeq = 1 } = machine.stream(stream) ?? {};
      answer({ ok: true, value: { firstSeq, nextSeq: machine.firstSeqAfter(stream, index) } });
    });
  }

  tail(
    stream: string,
    consistency: Consistency,
    answer: (outcome: Outcome<StreamState>) => void,
  ): void {
    this.#behindBarrier(consistency, answer, ({ machine }) => {
      const value = machine.streamState(stream);
      if (value !== null) return answer({ ok: true, value });
      const message = `stream "${stream}" does not exist: append a record to create it`;
      answer({ ok: false, error: { code: 'NOT_FOUND', message } });
    });
  }

  streams(
    { prefix, after, limit }: Parameters<ReplicaApi['streams']>[0],
    consistency: Consistency,
    answer: (outcome: Outcome<StreamsListed>) => void,
  ): void {
    this.#behindBarrier(consistency, answer, ({ machine }) => {
      const page = { prefix, after, limit: Math.min(limit, streamsListedMax) };
      answer({ ok: true, value: machine.streams(page) });
    });
  }

  groups(
    stream: string,
    consistency: Consistency,
    answer: (outcome: Outcome<readonly GroupState[]>) => void,
  ): void {
    this.#behindBarrier(consistency, answer, ({ machine }) => {
      answer({ ok: true, value: machine.groups.list(stream) });
    });
  }

  readKeys(
    op: RangeOp | TxnOp,
    consistency: Consistency,
    answer: (outcome: Outcome<KeysRead>) => void,
  ): void {
    this.#behindBarrier(consistency, answer, (member) => {
      const { machine, holds } = member;
      const { revision } = machine;
      const reported = (result: KeyResult | ErrorInfo): void => {
        if ('code' in result) {
          // Another server may have this revision already: wait for it at a barrier.
          const isBehind = result.code === 'FUTURE_REVISION' && consistency !== 'linearizable';
          if (isBehind) return this.readKeys(op, 'linearizable', answer);
          return answer({ ok: false, error: result });
        }
        assert(result.kind === 'range' || result.kind === 'txn', 'a question writes nothing');
        const isPage = op.op === 'range' && op.page && (!op.local || op.local.needsHold);
        if (isPage && result.kind === 'range' && result.more) {
          holds.renew((op.revision || revision) + 1);
        }
        answer({ ok: true, value: { revision, result } });
      };
      if (op.op === 'txn') reported(machine.readKeys(op));
      else this.#scan(member, machine.scanKeys(op), reported);
    });
  }

  /** Scans a long range in several turns, so that the event loop can run in between. */
  #scan(member: Member, scan: KeyScan, reported: (result: RangeResult | ErrorInfo) => void): void {
    const result = member.stopped ?? scan.step(keysPerTurn);
    if (result !== null) reported(result);
    else this.#deps.clock.afterTurn(() => this.#scan(member, scan, reported));
  }

  lease(
    { lease, withKeys }: Parameters<ReplicaApi['lease']>[0],
    consistency: Consistency,
    answer: (outcome: Outcome<LeaseStatus>) => void,
  ): void {
    this.#behindBarrier(consistency, answer, ({ leaseManager }) => {
      const value = leaseManager.status(lease, withKeys);
      if (value !== null) return answer({ ok: true, value });
      answer({ ok: false, error: leaseNotFound(lease) });
    });
  }

  leases(
    { after, limit }: Parameters<ReplicaApi['leases']>[0],
    consistency: Consistency,
    answer: (outcome: Outcome<LeasesListed>) => void,
  ): void {
    this.#behindBarrier(consistency, answer, ({ machine }) => {
      const most = Math.min(limit, leasesPerCommandMax);
      const leases = machine.leases.list(after, most);
      const more = machine.leases.list(leases.at(-1) ?? after, 1).length > 0;
      answer({ ok: true, value: { leases, more } });
    });
  }

  backup(
    asked: BackupAsked,
    consistency: Consistency,
    answer: (outcome: Outcome<Uint8Array>) => void,
  ): void {
    // The content of a backup is fixed when it begins.
    const freshness = asked.after === null ? consistency : 'stale';
    this.#behindBarrier(freshness, answer, ({ snapshots }) => {
      snapshots.backups.ask(asked, answer);
    });
  }

  #behindBarrier<T>(
    consistency: Consistency,
    answer: (outcome: Outcome<T>) => void,
    read: (member: Member) => void,
  ): void {
    const serving = this.#deps.serving();
    if (!serving.ok) return answer(serving);
    const member = serving.value;
    if (consistency === 'stale') return read(member);
    const maxStaleness = consistency === 'linearizable' ? 0 : consistency.maxStalenessMillis;
    member.reads.within(maxStaleness, (error) => {
      if (error === null) read(member);
      else answer({ ok: false, error });
    });
  }
}

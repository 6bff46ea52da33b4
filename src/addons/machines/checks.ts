/**
 * Compares the states of a machine's participants, and decides when to take a snapshot. Any
 * participant may append a check. Each that follows the log then appends the digest of its state at
 * that record as its vote, and soon counts the votes. A participant that starts counts the last old
 * votes in the same way, and one that closes leaves a vote on the commands that have none.
 *
 * Invariant: a participant goes on, and saves a snapshot, only if its digest has more votes than
 * any other. So a state that is known to be in doubt never replaces the log.
 */

import { hasCode, QuorateError } from '../../core/base/errors.ts';
import { isTemporary } from '../../service/client/calls/holding-loop.ts';
import { until } from '../../service/client/support/abort.ts';
import type { Ledger } from './ledger.ts';
import { type Head, type LogRecord, parseRecord, recordText } from './records.ts';
import { type LogPosition, type MachineDeps, Snapshots } from './snapshots.ts';

/** How often a participant considers a check, milliseconds. The chance in it keeps participants
 * from all proposing the same check. */
const lookMillis = { least: 100, most: 400 };

/** Waits, in milliseconds: a fixed time, and one more for each so many bytes of the state. */
const waits = {
  /** Between two checks. A digest pauses commands, so a large state gets one less often. */
  check: { millis: 1000, bytesPerMilli: 1000 },
  /** For the votes of the others. */
  votes: { millis: 1000, bytesPerMilli: 20_000 },
  /** For the next piece of another participant's snapshot. That participant may have crashed. */
  snapshot: { millis: 10_000, bytesPerMilli: 2000 },
};

/** How often the votes are counted before a tie is final. A late vote can break it. */
const countsMax = 3;

/** How long a participant that closes waits for the answer to its last vote, milliseconds. An
 * outage must not hold up the end of a program. */
const lastVoteMillis = 1000;

/** The names of the voters on one record, by their digests. */
type Votes = Map<string, string[]>;

/** What the checks need of their machine. */
export interface CheckDeps extends MachineDeps {
  readonly snapshots: Snapshots;
  readonly snapshotBytes: number;
  /** Whether the old votes are ignored. */
  readonly force: boolean;
  readonly totals: { savedTotal: number; checksTotal: number; differencesTotal: number };
  /** Waits until this participant has read all that the log has now. */
  readonly catchUp: (signal: AbortSignal) => Promise<void>;
  readonly report: (error: unknown) => void;
  readonly fail: (error: unknown) => void;
}

/** The checks of one participant, from the load of a snapshot until `signal` is aborted. */
export class Checks {
  stateBytes: number;
  readonly #deps: CheckDeps;
  readonly #ledger: Ledger;
  readonly #log: LogPosition;
  readonly #signal: AbortSignal;
  /** For each check that is still to be decided, the votes of the others. */
  readonly #votes = new Map<number, Votes>();
  /** The last record that has changed the state, if no vote covers it; else 0. */
  #unvotedSeq = 0;
  /** Bytes of the log that were read, in all and up to the last snapshot. */
  #readBytes = 0;
  #saved: { readonly readBytes: number; readonly bytes: number };
  /** `#readBytes` at each check that may still become a snapshot. */
  #attempts = new Map<number, number>();
  /** No snapshot is proposed before this time, because one is under way or has just failed. */
  #saveAt = 0;
  /** The end of the stream of snapshots at the last look; null: no other participant saves. */
  #nextPiece: number | null = null;
  #checkAt: number;
  /** A new participant is unchecked too: its program may differ from that of the others. */
  #isUnchecked = true;
  #mayWrite = true;
  /** The two steps of this participant's last snapshot: up to its check, and from there on. */
  #proposing: Promise<unknown> | null = null;
  #saving: Promise<unknown> | null = null;

  constructor(
    loaded: { ledger: Ledger; head: Head; log: LogPosition },
    deps: CheckDeps,
    signal: AbortSignal,
  ) {
    this.#deps = deps;
    this.#ledger = loaded.ledger;
    this.#log = loaded.log;
    this.#signal = signal;
    this.stateBytes = loaded.head.bytes;
    this.#saved = { readBytes: 0, bytes: loaded.head.bytes };
    this.#checkAt = this.#now + this.#wait('check');
  }

  /** The size of the log since the last snapshot, bytes. */
  get logBytes(): number {
    return this.#readBytes - this.#saved.readBytes;
  }

  /** Takes note of any record of the log. */
  read(record: LogRecord | null, seq: number, bytes: number): void {
    this.#readBytes += bytes;
    if (record?.kind === 'commands') [this.#isUnchecked, this.#unvotedSeq] = [true, seq];
    else if (record?.kind === 'saved' && this.#attempts.has(record.seq)) {
      this.#saved = { readBytes: this.#attempts.get(record.seq) ?? 0, bytes: record.bytes };
      this.#attempts = new Map([...this.#attempts].filter(([at]) => at > record.seq));
      [this.#saveAt, this.#nextPiece] = [0, null];
    } else if (record?.kind === 'vote') {
      if (record.seq >= this.#unvotedSeq) this.#unvotedSeq = 0;
      const votes = record.writer === this.#deps.writer ? null : this.#votes.get(record.seq);
      votes?.getOrInsert(record.digest, []).push(record.name);
    }
    if (this.#deps.force && seq < this.#log.nextSeq) this.#unvotedSeq = seq;
  }

  /** Finds the latest record after the snapshot `headSeq` that has votes, and those votes. */
  async lastVotes(headSeq: number): Promise<{ seq: number; votes: Votes }> {
    const { streams, names } = this.#deps;
    const options = { stream: names.log, backwards: true, signal: this.#signal };
    let last = { seq: headSeq, votes: new Map() as Votes };
    for (let from = this.#log.nextSeq - 1; from > last.seq;) {
      const { records } = await streams.read({ ...options, streamId: this.#log.streamId, from });
      for (const { seq, data } of records) {
        const vote = seq > last.seq ? parseRecord(data) : null;
        if (vote?.kind !== 'vote' || vote.seq < last.seq) continue;
        if (vote.seq > last.seq) last = { seq: vote.seq, votes: new Map() };
        last.votes.getOrInsert(vote.digest, []).push(vote.name);
      }
      from = (records.at(-1)?.seq ?? 0) - 1;
    }
    return last;
  }

  /** Ends the participant if its state would have lost among these old votes. */
  async recount(votes: Votes): Promise<void> {
    const { digest } = await this.#deps.snapshots.encode(this.#ledger);
    const { lead, others } = count(votes, digest);
    if (lead > 0) return;
    const advice = 'run the former program, or accept this state once with the option force';
    this.#deps.fail(difference(others, `the old commands give another state now, so ${advice}`));
    this.#signal.throwIfAborted();
  }

  /** Computes the digest at a check. No command may be applied until this has resolved. */
  async check(seq: number, { writer, saves }: LogRecord<'check'>): Promise<void> {
    const { snapshots } = this.#deps;
    if (saves) this.#attempts.set(seq, this.#readBytes);
    // Old checks are skipped. Each would cost a participant that catches up a pass over the state.
    if (seq < this.#log.nextSeq) return;
    const isSaver = saves && writer === this.#deps.writer;
    this.#isUnchecked = false;
    if (saves) this.#saveAt = Number.POSITIVE_INFINITY;
    const encoded = await snapshots.encode(this.#ledger, isSaver);
    this.stateBytes = encoded.stateBytes;
    this.#checkAt = this.#now + this.#wait('check');
    if (saves) [this.#saveAt, this.#nextPiece] = [this.#now + this.#wait('snapshot'), 0];
    const decided = this.#decide(seq, encoded.digest).then(async (isAgreed) => {
      if (!isAgreed || !isSaver) return;
      if (await snapshots.save(encoded, seq)) this.#deps.totals.savedTotal += 1;
    });
    const ended = decided.catch((error: unknown) => this.#failed(error));
    if (!isSaver) return;
    this.#saving = ended.then(() => {
      // The record `saved` ends this pause. If there is none, the snapshot has failed.
      if (this.#saveAt > 0) this.#saveAt = this.#now + this.#wait('snapshot');
      [this.#saving, this.#nextPiece] = [null, null];
    });
  }

  /** Tells the others that this participant has closed, which frees its results. Without its vote,
   * programs that end before a check would leave nothing to compare the next start with. */
  async close(signal: AbortSignal): Promise<void> {
    const { core, streams, names, writer } = this.#deps;
    const seq = this.#unvotedSeq;
    if (!this.#mayWrite || (seq === 0 && !this.#ledger.books.batches.has(writer))) return;
    const digest = seq ? (await new Snapshots(this.#deps, signal).encode(this.#ledger)).digest : '';
    await streams.append(
      recordText({ kind: 'vote', writer, name: core.processName, seq, digest, isLast: true }),
      { stream: names.log, streamId: this.#log.streamId, signal, timeoutMillis: lastVoteMillis },
    );
  }

  /** Resolves when this participant has no snapshot under way. */
  async saved(): Promise<void> {
    await this.#proposing;
    await this.#saving;
  }

  /** Proposes checks when they are due. Call it when the participant has caught up. */
  async propose(): Promise<void> {
    const { core, writer, snapshotBytes, catchUp } = this.#deps;
    for (let proposed = -1; this.#mayWrite && !this.#signal.aborted;) {
      if (this.#nextPiece !== null && this.#now >= this.#saveAt) await this.#watchSaver();
      const after = this.#ledger.books.checkSeq;
      const isLong = this.logBytes >= Math.max(snapshotBytes, this.#saved.bytes / 2);
      const saves = isLong && this.#saving === null && this.#now >= this.#saveAt;
      if (after !== proposed && (saves || (this.#isUnchecked && this.#now >= this.#checkAt))) {
        const appending = this.#append({ kind: 'check', writer, after, saves });
        const applying = () => catchUp(this.#signal).catch((error) => this.#failed(error));
        if (saves) this.#proposing = appending.then(applying);
        if (await appending) proposed = after;
        else await this.#pause(waits.snapshot.millis);
      }
      await this.#pause(core.rng.between(lookMillis.least, lookMillis.most));
    }
  }

  /** Gives the participant that saves more time, if it has written a piece since the last look. */
  async #watchSaver(): Promise<void> {
    const { streams, names } = this.#deps;
    const asking = streams.tail({ stream: names.snapshots, signal: this.#signal });
    const nextSeq = (await asking.catch((error) => this.#failed(error)))?.nextSeq ?? 0;
    if (nextSeq === this.#nextPiece) this.#nextPiece = null;
    if (this.#nextPiece === null) return;
    [this.#saveAt, this.#nextPiece] = [this.#now + this.#wait('snapshot'), nextSeq];
  }

  /** Votes, and counts the votes. @returns whether this participant's digest has the most. */
  async #decide(seq: number, digest: string): Promise<boolean> {
    const { core, writer, totals, catchUp, report, fail } = this.#deps;
    const votes: Votes = new Map();
    this.#votes.set(seq, votes);
    try {
      await this.#append({ kind: 'vote', writer, name: core.processName, seq, digest });
      let [lead, others] = [0, [] as string[]];
      for (let counts = 0; lead === 0 && counts < countsMax; counts++) {
        await this.#pause(this.#wait('votes'));
        await catchUp(this.#signal);
        ({ lead, others } = count(votes, digest));
      }
      totals.checksTotal += 1;
      if (others.length === 0) return true;
      totals.differencesTotal += 1;
      if (lead > 0) report(difference(others, 'more agree with this one, which goes on'));
      else fail(difference(others, 'this participant has ended'));
      return lead > 0;
    } finally {
      this.#votes.delete(seq);
    }
  }

  /** @returns whether the record was appended. */
  async #append(record: LogRecord<'check' | 'vote'>): Promise<boolean> {
    const { streams, names } = this.#deps;
    const options = { stream: names.log, streamId: this.#log.streamId, signal: this.#signal };
    try {
      if (this.#mayWrite) await streams.append(recordText(record), options);
      return this.#mayWrite;
    } catch (error) {
      // A user who may only read still compares its state with the votes of the others.
      if (hasCode(error, 'PERMISSION_DENIED')) this.#mayWrite = false;
      else this.#failed(error);
      return false;
    }
  }

  /** An outage only delays checks and snapshots, so the program is not told of it. TRIMMED means
   * that another participant has saved a snapshot first. */
  #failed(error: unknown): void {
    const isOutage =
      hasCode(error, 'TRIMMED') || (isTemporary(error) && !hasCode(error, 'STATE_FULL'));
    if (!this.#signal.aborted && !isOutage) this.#deps.report(error);
  }

  get #now(): number {
    return this.#deps.core.clock.monotonicMillis();
  }

  #wait(name: keyof typeof waits): number {
    return waits[name].millis + Math.floor(this.stateBytes / waits[name].bytesPerMilli);
  }

  #pause(millis: number): Promise<void> {
    return until(this.#signal, (done) => this.#deps.core.clock.after(millis, done));
  }
}

/** By how many votes a participant's digest is ahead of all others, and who has those. */
function count(votes: Votes, digest: string): { lead: number; others: string[] } {
  const groups = [...votes].flatMap(([other, names]) => (other === digest ? [] : [names]));
  const most = Math.max(0, ...groups.map((names) => names.length));
  return { lead: 1 + (votes.get(digest)?.length ?? 0) - most, others: groups.flat() };
}

function difference(others: readonly string[], effect: string): QuorateError {
  const causes = 'apply is not deterministic, the programs differ, or other code changed a state';
  const message = `the state has diverged from that of ${others.join(', ')}; ${effect}: ${causes}`;
  return new QuorateError('DAMAGED', message);
}

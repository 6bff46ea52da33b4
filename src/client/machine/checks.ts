/**
 * Compares the states of a machine's participants, and decides when to take a snapshot. Any
 * participant may append a check. Each that follows the log then appends the digest of its state at
 * that record as its vote, and soon counts the votes.
 *
 * Invariant: a participant goes on, and saves a snapshot, only if its digest has more votes than
 * any other. So a state that is known to be in doubt never replaces the log.
 */

import { createHash } from 'node:crypto';
import { hasCode, QuorateError } from '../../base/errors.ts';
import { isTemporary } from '../calls/holding-loop.ts';
import { until } from '../support/abort.ts';
import type { Ledger } from './ledger.ts';
import { type Head, type LogRecord, recordText } from './records.ts';
import type { LogPosition, MachineDeps, Snapshots } from './snapshots.ts';

/** How often a participant considers a check, milliseconds. The chance in it keeps participants
 * from all proposing the same check. */
const lookMillis = { least: 100, most: 400 };

/** Waits, in milliseconds: a fixed time, and one more for each so many bytes of the state. */
const waits = {
  /** Between two checks. A digest pauses commands, so a large state gets one less often. */
  check: { millis: 1000, bytesPerMilli: 1000 },
  /** For the votes of the others. */
  votes: { millis: 1000, bytesPerMilli: 20_000 },
  /** For the snapshot of another participant, which may have crashed. */
  snapshot: { millis: 10_000, bytesPerMilli: 2000 },
};

/** How often the votes are counted before a tie is final. A late vote can break it. */
const countsMax = 3;

/** What the checks need of their machine. */
export interface CheckDeps extends MachineDeps {
  readonly snapshots: Snapshots;
  readonly snapshotBytes: number;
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
  /** For each check that is still to be decided, the names of the other voters by their digests. */
  readonly #votes = new Map<number, Map<string, string[]>>();
  /** Bytes of the log that were read, in all and up to the last snapshot. */
  #readBytes = 0;
  #saved: { readonly readBytes: number; readonly bytes: number };
  #attempt = { seq: 0, readBytes: 0, untilMillis: 0 };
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
  read(record: LogRecord | null, bytes: number): void {
    this.#readBytes += bytes;
    if (record?.kind === 'commands') this.#isUnchecked = true;
    else if (record?.kind === 'saved' && record.seq === this.#attempt.seq) {
      this.#saved = { readBytes: this.#attempt.readBytes, bytes: record.bytes };
      this.#attempt.untilMillis = 0;
    } else if (record?.kind === 'vote' && record.writer !== this.#deps.writer) {
      const votes = this.#votes.get(record.seq);
      votes?.set(record.digest, [...(votes.get(record.digest) ?? []), record.name]);
    }
  }

  /** Computes the digest at a check. No command may be applied until this has resolved. */
  async check(seq: number, { writer, saves }: LogRecord<'check'>): Promise<void> {
    const { snapshots } = this.#deps;
    if (saves) this.#attempt = { seq, readBytes: this.#readBytes, untilMillis: 0 };
    // Old checks are skipped. Each would cost a participant that catches up a pass over the state.
    if (seq < this.#log.nextSeq) return;
    const lines: Buffer[] | null = saves && writer === this.#deps.writer ? [] : null;
    const hash = createHash('sha256');
    let bytes = 0;
    this.#isUnchecked = false;
    if (saves) this.#attempt.untilMillis = Number.POSITIVE_INFINITY;
    await snapshots.encode(this.#ledger.state, (line) => {
      hash.update(line);
      bytes += line.length;
      lines?.push(line);
    });
    // The books are not compared: the messages of errors differ between versions of Node.
    if (lines) await snapshots.encode(this.#ledger.books, (line) => lines.push(line));
    this.stateBytes = bytes;
    this.#checkAt = this.#now + this.#wait('check');
    if (saves) this.#attempt.untilMillis = this.#now + this.#wait('snapshot');
    const { version } = this.#ledger.books;
    const decided = this.#decide(seq, hash.digest('base64')).then(async (isAgreed) => {
      if (!isAgreed || lines === null) return;
      if (await snapshots.save(lines, { seq, version })) this.#deps.totals.savedTotal += 1;
    });
    const ended = decided.catch((error: unknown) => this.#failed(error));
    if (lines) this.#saving = ended;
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
      const after = this.#ledger.books.checkSeq;
      const isLong = this.logBytes >= Math.max(snapshotBytes, this.#saved.bytes / 2);
      const saves = isLong && this.#now >= this.#attempt.untilMillis;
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

  /** Votes, and counts the votes. @returns whether this participant's digest has the most. */
  async #decide(seq: number, digest: string): Promise<boolean> {
    const { core, writer, totals, catchUp, report, fail } = this.#deps;
    const votes = new Map<string, string[]>();
    this.#votes.set(seq, votes);
    try {
      await this.#append({ kind: 'vote', writer, name: core.processName, seq, digest });
      let [lead, others] = [0, [] as string[][]];
      for (let counts = 0; lead === 0 && counts < countsMax; counts++) {
        await this.#pause(this.#wait('votes'));
        await catchUp(this.#signal);
        others = [...votes].flatMap(([other, names]) => (other === digest ? [] : [names]));
        const most = Math.max(0, ...others.map((names) => names.length));
        lead = 1 + (votes.get(digest)?.length ?? 0) - most;
      }
      totals.checksTotal += 1;
      if (others.length === 0) return true;
      totals.differencesTotal += 1;
      (lead > 0 ? report : fail)(difference(others.flat(), lead > 0));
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

  /** An outage only delays checks and snapshots, so the program is not told of it. */
  #failed(error: unknown): void {
    const isOutage = isTemporary(error) && !hasCode(error, 'STATE_FULL');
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

function difference(others: readonly string[], goesOn: boolean): QuorateError {
  const effect = goesOn ? 'more agree with this one, which goes on' : 'this participant has ended';
  const causes = 'apply is not deterministic, the programs differ, or other code changed a state';
  const message = `the state has diverged from that of ${others.join(', ')}; ${effect}: ${causes}`;
  return new QuorateError('DAMAGED', message);
}

/**
 * Appends a participant's commands to the log, and gives the callers their results. The commands
 * that wait together form a numbered batch. The next batch is sent when this participant has
 * applied the last one, or when all callers of that have given up.
 *
 * Invariant: a batch whose fate is unknown is only ever sent again under its own number, so the
 * ledger recognizes the repeat. An error that says "nothing was done" is true.
 */

import { hasCode, QuorateError } from '../../core/base/errors.ts';
import { isTemporary } from '../../service/client/calls/holding-loop.ts';
import { AbortWatch, abortReason, until } from '../../service/client/support/abort.ts';
import type { CallOptions } from '../../service/client/types/calls.ts';
import { type Books, forgotten, resultOf } from './ledger.ts';
import type { MachineDeps } from './snapshots.ts';

/** Commands share a record up to this many characters, and a batch up to that many. One character
 * has at most three bytes, so a batch fits a write. */
const recordCharsMax = 4096;
const batchCharsMax = 1024 * 1024;

/** How often time limits are checked, and the pause before a batch is repeated, milliseconds. */
const tickMillis = 50;

/** A call of `submit` that waits. */
interface Pending {
  /** The command as JSON. */
  readonly text: string;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  readonly deadlineMillis: number;
  /** Whether the caller has set the time limit. Only the default one grows with `worked`. */
  readonly isExact: boolean;
  watch: AbortWatch | null;
}

interface Batch {
  readonly number: number;
  readonly calls: readonly Pending[];
  /** The calls that still wait. */
  readonly open: Set<Pending>;
  readonly abandoned: AbortController;
  mayBeApplied: boolean;
}

/** The commands of one participant that have no result yet. */
export class Submitter {
  /** The id of the log. */
  streamId = 0;
  /** Calls with the default time limit do not fail before this time, because the participant was
   * busy with its own state. */
  patientUntilMillis = 0;
  readonly #deps: MachineDeps;
  readonly #doubtEnded: () => void;
  #unsent = new Set<Pending>();
  #unsentChars = 0;
  #batch: Batch | null = null;
  #number = 0;
  /** Becomes smaller if the servers take only small records. */
  #recordChars = recordCharsMax;
  #willSend = false;
  #isTicking = false;

  constructor(deps: MachineDeps, doubtEnded: () => void) {
    this.#deps = deps;
    this.#doubtEnded = doubtEnded;
  }

  get pending(): number {
    return this.#unsent.size + (this.#batch?.open.size ?? 0);
  }

  /** Whether a command whose caller has given up may still be sent. */
  get isInDoubt(): boolean {
    return this.#batch !== null && this.#batch.open.size < this.#batch.calls.length;
  }

  submit(text: string, { timeoutMillis, signal }: CallOptions): Promise<unknown> {
    const { settings, runningClock } = this.#deps.core;
    signal?.throwIfAborted();
    if (this.#unsent.size >= settings.waitingMax || this.#unsentChars > settings.waitingBytesMax) {
      const message = 'too many commands are pending in this machine: await some of them first';
      throw new QuorateError('OVERLOADED', message, { retryAfterMillis: 10 });
    }
    return new Promise((resolve, reject) => {
      const deadlineMillis =
        runningClock.monotonicMillis() + (timeoutMillis ?? settings.timeoutMillis);
      const isExact = timeoutMillis !== undefined;
      const call: Pending = { text, resolve, reject, deadlineMillis, isExact, watch: null };
      if (signal)
        call.watch = new AbortWatch(signal, () => this.#reject(call, abortReason(signal)));
      this.#queue(call);
      this.#sendSoon();
      this.#tickSoon();
    });
  }

  /** Ends the calls of the batch, if the books have its results. */
  settle({ batches }: Books): void {
    const batch = this.#batch;
    const last = batches.get(this.#deps.writer);
    if (batch !== null && last?.number === batch.number + forgotten) {
      for (const call of batch.open) this.#reject(call, new QuorateError('TIMEOUT', expiredText));
    }
    if (batch === null || last?.number !== batch.number) return;
    if (last.outcomes.length < batch.calls.length) return;
    for (const [at, call] of batch.calls.entries()) {
      call.watch?.stop();
      try {
        call.resolve(resultOf(last.outcomes[at] ?? []));
      } catch (error) {
        call.reject(error);
      }
    }
    this.#finish();
  }

  /** Fails all calls, because the participant has ended. */
  end(reason: unknown): void {
    const message = `the command may still be applied (${(reason as Error | null)?.message})`;
    for (const call of this.#unsent) this.#reject(call, reason);
    for (const call of this.#batch?.open ?? [])
      this.#reject(call, new QuorateError('DISCONNECTED', message));
  }

  #queue(call: Pending): void {
    this.#unsent.add(call);
    this.#unsentChars += call.text.length;
  }

  #unqueue(call: Pending): void {
    if (this.#unsent.delete(call)) this.#unsentChars -= call.text.length;
  }

  #reject(call: Pending, error: unknown): void {
    const batch = this.#batch;
    call.watch?.stop();
    call.reject(error);
    this.#unqueue(call);
    if (!batch?.open.delete(call) || batch.open.size > 0) return;
    // The abort puts the append in doubt, so the client's next read waits for its fate.
    batch.abandoned.abort();
    this.#finish();
  }

  #finish(): void {
    const wasInDoubt = this.isInDoubt;
    this.#batch = null;
    if (wasInDoubt) this.#doubtEnded();
    this.#sendSoon();
  }

  #sendSoon(): void {
    if (this.#willSend || this.#batch !== null) return;
    this.#willSend = true;
    this.#deps.core.clock.afterTurn(() => {
      this.#willSend = false;
      const calls: Pending[] = [];
      let chars = 0;
      for (const call of this.#unsent) {
        chars += call.text.length;
        if (calls.length > 0 && chars > batchCharsMax) break;
        calls.push(call);
        this.#unqueue(call);
      }
      if (calls.length === 0) return;
      const [open, abandoned] = [new Set(calls), new AbortController()];
      this.#batch = { number: ++this.#number, calls, open, abandoned, mayBeApplied: false };
      void this.#send(this.#batch);
    });
  }

  /** Appends a batch, until that is confirmed or no caller waits for it. */
  async #send(batch: Batch): Promise<void> {
    const { core, streams, names, writer } = this.#deps;
    const { signal } = batch.abandoned;
    const records = recordsOf(batch, writer, this.#recordChars);
    while (this.#batch === batch) {
      let lastMillis = this.patientUntilMillis;
      for (const call of batch.open) lastMillis = Math.max(lastMillis, call.deadlineMillis);
      const timeoutMillis = Math.max(1, lastMillis - core.runningClock.monotonicMillis());
      const options = { stream: names.log, streamId: this.streamId, signal, timeoutMillis };
      try {
        return void (await streams.appendBatch(records, options));
      } catch (error) {
        const isUnknown = (error as QuorateError).retry === 'session';
        batch.mayBeApplied ||= isUnknown || hasCode(error, 'SESSION_EXPIRED');
        if (this.#batch === batch && !batch.mayBeApplied)
          return this.#refused(batch, error, records);
        if (!isTemporary(error)) return;
        core.refusals.note(batch, 'a command of a state machine', error);
      }
      await until(signal, (done) => core.clock.after(tickMillis, done));
    }
  }

  /** Ends a batch that was certainly not appended. One command that is too large fails alone. */
  #refused({ open, calls: { length } }: Batch, error: unknown, records: readonly string[]): void {
    const calls = [...open];
    const sizeOf = ({ text }: Pending) => Buffer.byteLength(text);
    const largest = calls.reduce((a, b) => (sizeOf(b) > sizeOf(a) ? b : a));
    // A record that is too large only because commands share it is the fault of none of them.
    const isShared = records.length < length && largest.text.length < recordCharsMax;
    if (isShared && hasCode(error, 'TOO_LARGE'))
      this.#recordChars = Math.floor(this.#recordChars / 2);
    const later = this.#unsent;
    this.#unsent = new Set();
    this.#finish();
    for (const call of calls) {
      if (hasCode(error, 'TOO_LARGE') && (isShared || call !== largest)) this.#queue(call);
      else this.#reject(call, error);
    }
    for (const call of later) this.#unsent.add(call);
  }

  #tickSoon(): void {
    const { clock, runningClock } = this.#deps.core;
    if (this.#isTicking || this.pending === 0) return;
    this.#isTicking = true;
    clock.after(tickMillis, () => {
      const nowMillis = runningClock.monotonicMillis();
      const isLate = ({ deadlineMillis, isExact }: Pending, slackMillis: number): boolean =>
        nowMillis - slackMillis >= Math.max(deadlineMillis, isExact ? 0 : this.patientUntilMillis);
      for (const call of this.#unsent) {
        if (isLate(call, 0)) this.#reject(call, new QuorateError('NO_LEADER', unsentText));
      }
      // The slack lets the append fail first. Its error may say that nothing was done, and why.
      for (const call of this.#batch?.open ?? []) {
        if (isLate(call, 2 * tickMillis)) this.#reject(call, new QuorateError('TIMEOUT', sentText));
      }
      this.#isTicking = false;
      this.#tickSoon();
    });
  }
}

const unsentText = 'nothing was submitted (earlier commands have no result yet)';
const expiredText = 'the command was applied, but its result has expired';
const sentText = 'the command has no result in time; it may still be applied';

/** The records of a batch. They are joined as text, because each command is JSON already. */
function recordsOf({ number, calls }: Batch, writer: string, charsMax: number): readonly string[] {
  const records: { readonly offset: number; texts: string }[] = [];
  for (const [offset, { text }] of calls.entries()) {
    const last = records.at(-1);
    if (last && last.texts.length + text.length < charsMax) last.texts += `,${text}`;
    else records.push({ offset, texts: text });
  }
  const start = `{"kind":"commands","writer":"${writer}","batch":${number}`;
  return records.map(({ offset, texts }) => `${start},"offset":${offset},"commands":[${texts}]}`);
}

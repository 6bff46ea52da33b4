/**
 * Limits what the repeatable calls of a program have on their way to one member. All other attempts
 * wait here, where they cost nobody anything, and their time has not begun. Source: docs/adr/0039.
 *
 * Messages keep their order in both directions. So an answer shows that all earlier attempts have
 * arrived, and that all earlier answers are here. If no answer comes by itself, the window asks for
 * a receipt: a tiny call that the member answers at once. Slow receipts halve the window, and fast
 * ones double it. An attempt that has arrived takes no bytes of it, so the window never waits for a
 * handler, which may itself wait for the window.
 *
 * Invariant: an attempt counts as unanswered only after a receipt. So a slow network or member
 * causes no repeats, which would make it slower.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import type { SentCall } from './sends.ts';

/** What an attempt counts besides its data, bytes. It stands for the work that it causes. */
const attemptBytes = 1024;

/** The sizes of a window, bytes. The first takes half a second at 1 Mbit/s, and the largest is what
 * servers have on their way to each other. */
const sizes = { min: 16 * attemptBytes, first: 64 * attemptBytes, max: 4096 * attemptBytes };

/** The most first attempts that wait for their answer: as many as the writes that the member's
 * session has in flight. More would only wait there, and be repeated. */
const runningMax = 1024;

/** A receipt is fast below the first of these times, and slow above the second. Then it may also be
 * lost, and another is asked for. After the third it is given up. Milliseconds. */
const receiptMillis = { fast: 400, slow: 1000, max: 16_000 };

/** An answer may need several turns of its member's event loop, and a receipt needs one. So each
 * attempt gets this many times the delay of the last receipt as more patience, up to a limit. */
const extraPatience = { receipts: 4, millisMax: 4000 };

/** The slowest network that an attempt allows for, bytes in each millisecond: 256 kbit/s. */
const bytesPerMilliMin = 32;

/** One attempt of a call. */
export interface Attempt<Answer> {
  /** The size of its data. */
  readonly bytes: number;
  /** Whether it overtakes others, because it is a repeat, or a running handler waits for it. */
  readonly isUrgent: boolean;
  /** How long its answer may take, from when it has left the program. */
  readonly patienceMillis: number;
  /** Makes the call, when the window has room.
   * @param transitMillis how long the network and a slow member may delay the call and its repeat
   * @param left to be called when the call has left the program
   * @returns null if the attempt is no longer needed */
  send(transitMillis: number, left: () => void): SentCall<Answer> | null;
}

/** The end of an attempt. It has found no room (`waited`), no server (`unsent`), or no answer in
 * time. A call that has outlasted its patience stays open, and its owner must cancel it. */
export type AttemptEnd<Answer> = { readonly answer: Answer } | 'waited' | 'unsent' | 'unanswered';

/** What a window works with. */
export interface CallWindowDeps<Answer> {
  readonly clock: Clock;
  /** Makes a call that the member answers at once. */
  readonly askReceipt: () => SentCall<unknown>;
  /** The size of an answer's data. */
  readonly bytesOf: (answer: Answer) => number;
}

interface Entry<Answer> {
  readonly attempt: Attempt<Answer>;
  readonly end: PromiseWithResolvers<AttemptEnd<Answer>>;
  /** How the attempt would end now; null: it has ended. */
  state: Extract<AttemptEnd<Answer>, string> | null;
  call: SentCall<Answer> | null;
  patience: Timer | null;
}

/** The window of one caller for one member. */
export class CallWindow<Answer> {
  readonly #deps: CallWindowDeps<Answer>;
  readonly #urgent = new Queue<Entry<Answer>>();
  readonly #others = new Queue<Entry<Answer>>();
  /** The attempts whose patience is over, each with the number of the receipt that ends it. */
  readonly #overdue = new Queue<readonly [Entry<Answer>, receipt: number]>();
  /** How many attempts have not ended, and how many of them count against `runningMax`. */
  #open = 0;
  #running = 0;
  #sizeBytes = sizes.first;
  /** The total cost of the attempts that were sent, and of those known to have arrived. */
  #sentBytes = 0;
  #arrivedBytes = 0;
  /** The mean size of recent answers. Each attempt counts it, because answers can be the larger. */
  #answerBytes = 0;
  readonly #receipts = new Set<SentCall<unknown>>();
  #lastReceipt = 0;
  #extraMillis = 0;
  /** Set until the last receipt has come, or is slow. */
  #receiptTimer: Timer | null = null;

  constructor(deps: CallWindowDeps<Answer>) {
    this.#deps = deps;
  }

  /** Makes an attempt when there is room. `answer` rejects with the error of its call. `cancel`
   * cancels that call, and resolves `answer` with how far the attempt has come. */
  run(attempt: Attempt<Answer>): SentCall<AttemptEnd<Answer>> {
    const end = Promise.withResolvers<AttemptEnd<Answer>>();
    const entry: Entry<Answer> = { attempt, end, state: 'waited', call: null, patience: null };
    const cancel = (): void => {
      if (entry.state === null) return;
      entry.call?.cancel();
      this.#end(entry);
      // One cause may end many attempts, and none of them must leave in the place of another.
      this.#deps.clock.atTurnEnd(() => this.#pump());
    };
    this.#open += 1;
    (attempt.isUrgent ? this.#urgent : this.#others).push(entry);
    this.#pump();
    return { answer: end.promise, cancel };
  }

  /** Sends the attempts that have room, and asks for a receipt if any attempt needs one. */
  #pump(): void {
    const isFull = !this.#sendFrom(this.#urgent) || !this.#sendFrom(this.#others);
    if (this.#open === 0) this.#rest();
    else if (isFull || this.#overdue.length > 0) this.#askReceipt();
  }

  /** @returns false if the next attempt has no room for its bytes */
  #sendFrom(queue: Queue<Entry<Answer>>): boolean {
    for (let entry = queue.at(0); entry !== undefined; entry = queue.at(0)) {
      const costBytes = attemptBytes + entry.attempt.bytes + this.#answerBytes;
      const aheadBytes = this.#sentBytes - this.#arrivedBytes;
      if (entry.state !== null) {
        if (!entry.attempt.isUrgent && this.#running >= runningMax) return true;
        if (aheadBytes > 0 && aheadBytes + costBytes > this.#sizeBytes) return false;
      }
      queue.shift();
      if (entry.state !== null) this.#send(entry, costBytes, aheadBytes);
    }
    return true;
  }

  #send(entry: Entry<Answer>, costBytes: number, aheadBytes: number): void {
    const { attempt, end } = entry;
    const extraMillis = this.#extraMillis;
    const left = (): void => {
      entry.state = 'unanswered';
      entry.patience = this.#deps.clock.after(attempt.patienceMillis + extraMillis, () => {
        this.#overdue.push([entry, this.#lastReceipt + 1]);
        this.#askReceipt();
      });
    };
    entry.state = 'unsent';
    this.#running += Number(!attempt.isUrgent);
    entry.call = attempt.send((aheadBytes + costBytes) / bytesPerMilliMin + 2 * extraMillis, left);
    if (entry.call === null) {
      end.resolve('waited');
      return this.#end(entry);
    }
    this.#sentBytes += costBytes;
    const position = this.#sentBytes;
    const answered = (answer: Answer): void => {
      this.#arrivedBytes = Math.max(this.#arrivedBytes, position);
      this.#answerBytes += Math.round((this.#deps.bytesOf(answer) - this.#answerBytes) / 8);
      end.resolve({ answer });
    };
    void entry.call.answer.then(answered, end.reject).then(() => {
      this.#end(entry);
      this.#pump();
    });
  }

  #end(entry: Entry<Answer>): void {
    const { state, attempt } = entry;
    if (state === null) return;
    entry.state = null;
    entry.patience?.cancel();
    entry.end.resolve(state);
    this.#open -= 1;
    this.#running -= Number(state !== 'waited' && !attempt.isUrgent);
  }

  #askReceipt(): void {
    if (this.#receiptTimer !== null) return;
    const { clock, askReceipt } = this.#deps;
    const number = ++this.#lastReceipt;
    const position = this.#sentBytes;
    const askedAtMillis = clock.monotonicMillis();
    const receipt = askReceipt();
    const late = clock.after(receiptMillis.max, receipt.cancel);
    this.#receipts.add(receipt);
    this.#receiptTimer = clock.after(receiptMillis.slow, () => {
      this.#receiptTimer = null;
      this.#sizeBytes = Math.min(this.#sizeBytes, this.#sentBytes - this.#arrivedBytes) / 2;
      this.#sizeBytes = Math.max(this.#sizeBytes, sizes.min);
      this.#pump();
    });
    // An error does as well as an answer: the attempts before it have been refused or lost too.
    const ended = (): void => {
      late.cancel();
      if (!this.#receipts.delete(receipt)) return;
      const delayMillis = clock.monotonicMillis() - askedAtMillis;
      this.#extraMillis = Math.min(extraPatience.receipts * delayMillis, extraPatience.millisMax);
      if (delayMillis < receiptMillis.fast) this.#grow();
      this.#arrivedBytes = Math.max(this.#arrivedBytes, position);
      this.#receiptCame(number);
    };
    // The answers that came just before the receipt end their attempts first, because `ended` runs
    // a step later than their handlers.
    void receipt.answer.catch(() => {}).then(ended);
  }

  #grow(): void {
    const isNeeded = this.#urgent.length + this.#others.length > 0;
    if (isNeeded) this.#sizeBytes = Math.min(2 * this.#sizeBytes, sizes.max);
  }

  #receiptCame(number: number): void {
    if (number === this.#lastReceipt) {
      this.#receiptTimer?.cancel();
      this.#receiptTimer = null;
    }
    for (let first = this.#overdue.at(0); first !== undefined; first = this.#overdue.at(0)) {
      const [entry, receipt] = first;
      if (receipt > number && entry.state !== null) break;
      this.#overdue.shift();
      this.#end(entry);
    }
    this.#pump();
  }

  /** Cancels the receipts, because an open call would keep the process alive. */
  #rest(): void {
    if (this.#receipts.size === 0) return;
    for (const receipt of this.#receipts) receipt.cancel();
    this.#receipts.clear();
    this.#overdue.drain();
    this.#receiptTimer?.cancel();
    this.#receiptTimer = null;
  }
}

/**
 * Combines the small writes of this server's clients, of all protocols, into shared log entries
 * (state/commands/shared-entry.ts). Most of the cost of a small write is that of its entry:
 * forwarding it, replicating it and answering it. Source: docs/adr/0017.
 *
 * Invariants: commands are sent in the order of the calls, and each is answered once. A write gets
 * the outcome that it would get alone.
 */

import { assert } from '../../core/base/assert.ts';
import type { Timer } from '../../core/base/clock.ts';
import { WireError } from '../../core/base/encoding/wire-error.ts';
import type { ErrorCode } from '../../core/base/errors.ts';
import type { CombinerPorts, CommandCombiner } from '../../core/replica/replica-service.ts';
import { tryDecodeCommand } from '../state/commands/command-codec.ts';
import type { Command, Reply } from '../state/commands/commands.ts';
import {
  encodeShared,
  mayShare,
  sharedWriteBytesMax,
  sharedWritesMax,
} from '../state/commands/shared-entry.ts';
import type { CommandOutcome } from './api.ts';

/** The most bytes of writes in a shared entry. The reader of one record must read its whole
 * entry. */
const entryBytesMax = 64 * 1024;

/** With writes of at least this many sessions in progress, new writes wait for each other. Fewer
 * sessions would lose more by waiting than they gain by sharing. */
const crowdMin = 8;

/** How long new writes wait at most for the answer to earlier writes, and how long for the next
 * writes of the sessions that were just answered; milliseconds. */
const answerMillisMax = 60;
const returnMillisMax = 8;

/** The errors with which a whole entry is refused although its writes might be accepted alone: the
 * leader lacks space, or a server has not yet applied the version that has shared entries. */
const refusalCodes: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'STATE_FULL',
  'DISK_FAILED',
  'CHANGE_IN_PROGRESS',
  'UPGRADE_PENDING',
]);

/** Whether a command has the writes of a crowd. One session with many writes in progress is none:
 * its next writes are on their way while these commit. */
export function isOfCrowd(command: Command): boolean {
  if (command.op !== 'shared') return false;
  return new Set(command.writes.map(({ tag }) => tag?.session)).size >= crowdMin;
}

type Answer = (outcome: CommandOutcome) => void;

/** The writes for one entry. */
class Batch {
  readonly commands: Uint8Array[] = [];
  readonly answers: Answer[] = [];
  /** The sessions of the writes, each with the stream of its last append; empty: it has none. */
  readonly sessions = new Map<number, string>();
  bytes = 0;
  /** When the entry was sent, monotonic milliseconds. */
  sentMillis = 0;
}

/** Lets small writes that arrive close together share a log entry. */
export class Combiner implements CommandCombiner<Reply> {
  readonly isOfCrowd = isOfCrowd;
  readonly #deps: CombinerPorts<Reply>;
  #batch = new Batch();
  /** The writes in unanswered entries, beyond the first of each entry. */
  #passengers = 0;
  /** The number of sessions in each unanswered entry, added up. */
  #sessionsInFlight = 0;
  /** How many sessions the next entry waits for: those that were just answered usually write
   * again. */
  #sessionsExpected = 0;
  /** How long the next entry waits for them, milliseconds. It is at most what the last entry took,
   * so a client that does not write again costs the others one more round. */
  #returnMillis = 0;
  /** Whether the last entry had one write. */
  #wasLone = true;
  #isScheduled = false;
  #deadline: Timer | null = null;

  constructor(deps: CombinerPorts<Reply>) {
    this.#deps = deps;
  }

  /** The number of unanswered writes, less the number of unanswered calls of `send`. */
  get waiting(): number {
    return this.#batch.commands.length + this.#passengers;
  }

  /** Sends a command, alone or with others. */
  execute(command: Uint8Array, answer: Answer): void {
    const isSmall = command.length <= sharedWriteBytesMax;
    const write = isSmall ? tryDecodeCommand(command) : null;
    // Only a session makes it safe to send a write again after its entry was refused.
    if (write === null || write instanceof WireError || !mayShare(write) || write.tag === null) {
      this.flush();
      return this.#deps.send(command, answer);
    }
    const { session } = write.tag;
    // A follow of a prefix gets the records of one entry by the names of their streams. That must
    // also be the order in which a session has appended them.
    const before = this.#batch.sessions.get(session) ?? '';
    const stream = write.op === 'append' ? write.stream : before;
    if (stream < before || this.#batch.bytes + command.length > entryBytesMax) this.flush();
    const batch = this.#batch;
    batch.sessions.set(session, stream);
    batch.bytes += command.length;
    batch.answers.push(answer);
    const count = batch.commands.push(command);
    const isLone = count === 1 && this.#wasLone && this.#sessionsInFlight === 0;
    if (isLone || count === sharedWritesMax) this.flush();
    else this.#schedule();
  }

  /** Sends the collected writes now. */
  readonly flush = (): void => {
    const batch = this.#batch;
    const { commands, sessions } = batch;
    if (commands.length === 0) return;
    this.#batch = new Batch();
    batch.sentMillis = this.#deps.clock.monotonicMillis();
    this.#cancelDeadline();
    this.#sessionsExpected = 0;
    this.#wasLone = commands.length === 1;
    this.#sessionsInFlight += sessions.size;
    this.#passengers += commands.length - 1;
    const command = commands.length === 1 ? (commands[0] as Uint8Array) : encodeShared(commands);
    this.#deps.send(command, (outcome) => this.#answered(batch, outcome));
  };

  /** Sends the collected writes at the end of this turn of the event loop, unless more are due. */
  #schedule(): void {
    const { size } = this.#batch.sessions;
    if (this.#isScheduled || size === 0) return;
    const { clock, isNear } = this.#deps;
    const awaitsAnswer = this.#sessionsInFlight >= crowdMin;
    if ((awaitsAnswer || size < this.#sessionsExpected) && isNear()) {
      const waitMillis = awaitsAnswer ? answerMillisMax : this.#returnMillis;
      this.#deadline ??= clock.after(waitMillis, this.flush);
      return;
    }
    this.#isScheduled = true;
    // With `atTurnEnd`, the entry would leave before the writes that wait for their turn.
    clock.afterTurn(this.#turnEnded);
  }

  #cancelDeadline(): void {
    this.#deadline?.cancel();
    this.#deadline = null;
  }

  readonly #turnEnded = (): void => {
    this.#isScheduled = false;
    this.flush();
  };

  #answered({ commands, answers, sessions, sentMillis }: Batch, outcome: CommandOutcome): void {
    const wasCrowded = this.#sessionsInFlight >= crowdMin;
    this.#sessionsInFlight -= sessions.size;
    this.#passengers -= commands.length - 1;
    if (sessions.size >= crowdMin) {
      const tookMillis = this.#deps.clock.monotonicMillis() - sentMillis;
      this.#sessionsExpected = this.#batch.sessions.size + sessions.size;
      this.#returnMillis = Math.min(Math.ceil(tookMillis), returnMillisMax);
    }
    if (wasCrowded && this.#sessionsInFlight < crowdMin) this.#cancelDeadline();
    this.#schedule();
    if (commands.length === 1) return (answers[0] as Answer)(outcome);
    if (outcome.ok) {
      const { value, entry } = outcome;
      assert(value.kind === 'shared', 'a reply is of the kind of its command');
      answers.forEach((answer, at) => {
        answer({ ok: true, value: value.replies[at] as Reply, entry });
      });
    } else if (refusalCodes.has(outcome.error.code)) {
      commands.forEach((command, at) => {
        this.#deps.send(command, answers[at] as Answer);
      });
    } else for (const answer of answers) answer(outcome);
  }
}

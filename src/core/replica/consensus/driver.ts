/**
 * Runs the Raft core. It collects the input of one turn of the event loop, steps the core with it,
 * and carries out the effects by their ordering rules (raft/effects.ts). `DriverEvents` receives
 * the effects that concern clients and membership.
 *
 * Invariant: a message that depends on a disk write is sent only after that write and all before it
 * are durable.
 */

import { assert, unreachable } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { Tracer } from '../../base/metrics/tracer.ts';
import type { Usage } from '../../base/metrics/usage.ts';
import type { Rng } from '../../base/rng.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { Effect, Role } from '../../raft/effects.ts';
import type { Input, Proposal } from '../../raft/inputs.ts';
import type { Message } from '../../raft/messages.ts';
import {
  type Configuration,
  type Index,
  type MemberId,
  noMember,
  type Term,
} from '../../raft/types.ts';
import type { LogStore } from '../../storage/log/log-store.ts';
import type { Peers } from '../links/peers.ts';
import { CommitTimer } from './commit-timer.ts';

/**
 * The most outgoing messages that wait for a disk write. A full disk can block writes for hours
 * while the core keeps producing replies. Beyond the limit the oldest messages are dropped, because
 * nobody waits for them any more.
 */
const waitingMax = 4096;

/** A server counts as idle after this number of ticks with nothing but heartbeats. An idle server
 * sleeps through the ticks that have no work (docs/adr/0006). */
const busyTicks = 20;

/** The longest sleep of an idle server, milliseconds. It must stay below a second, because
 * `TimeCounter` takes a longer gap for a pause of the process. */
const sleepMillisMax = 500;

/** A request that the core rejected. */
export type RejectedRequest = Extract<Effect, { type: 'rejected' }>;

/** An event of the core that is worth a log line. */
type CoreNote = Extract<Effect, { type: 'note' }>;

/** Receives the Raft core's effects. The driver never calls these methods from within a call that
 * passes input to it. */
export interface DriverEvents {
  applyUpTo(index: Index): void;
  answerRead(ref: number, index: Index): void;
  accepted(ref: number, index: Index, term: Term): void;
  rejected(error: RejectedRequest): void;
  configured(configuration: Configuration): void;
  roleChanged(role: Role, term: Term, leader: MemberId): void;
  sendSnapshot(to: MemberId): void;
  note(note: CoreNote): void;
  /** Called once a tick, after the core has handled the tick. On an idle server, called only about
   * once a heartbeat. */
  ticked(): void;
  /** Whether clients of this server wait for changes. */
  hasListeners(): boolean;
  /** Sends a message to a member; false when there is no link to it now.
   * @param followsEntries whether the message must not overtake earlier appends */
  send(message: Message, followsEntries: boolean): boolean;
  /** Called when the log is damaged, or an invariant is broken: the process must end. */
  fatal(reason: string): void;
}

export interface DriverDeps {
  readonly core: RaftCore;
  readonly store: LogStore;
  readonly clock: Clock;
  readonly events: DriverEvents;
  readonly tracer?: Tracer | undefined;
}

/** Runs one Raft core: feeds it input and ticks, writes its entries to the log, and sends its
 * messages. */
export class Driver {
  /** The newest term that is on disk. */
  durableTerm: Term;
  /** Whether proposals wait until the entries before them are committed, or for the next tick. More
   * proposals then share a message and a write to the disk (docs/adr/0006). */
  holdsProposals = false;
  /** Whether a majority of the voters is so near that waiting for a commit costs little. */
  isNear = false;
  readonly #deps: DriverDeps;
  readonly #tickMillis: number;
  readonly #commits: CommitTimer;
  /** Whether the last proposals first went only to a quorum. */
  #isThrifty = false;
  #inputs: Input[] = [];
  #messages: Message[] = [];
  #proposals: Proposal[] = [];
  /** Whether clients of this server wait for changes, as last reported to the core. */
  #hasListeners = false;
  /** Whether the last proposal had the writes of many clients. Near voters then hold proposals
   * too, however few they are. */
  #isCrowded = false;
  #scheduled = false;
  #stopped = false;
  /** The number of log writes started, and how many of those writes are durable. */
  #issued = 0;
  #durable = 0;
  /** Messages that wait until write number `need` is durable, by rising `need`. */
  readonly #waiting: { readonly need: number; readonly message: Message }[] = [];
  /** How many messages were dropped because too many waited for the disk. */
  #overflows = 0;
  #tickTimer: Timer | null = null;
  /** Ticks since the last input other than a heartbeat or a heartbeat reply. */
  #quietTicks = 0;
  /** Set while an idle server sleeps through several ticks: the monotonic time of the last tick
   * before the sleep, and the length of the sleep in ticks. */
  #sleep: { readonly sinceMillis: number; readonly ticks: number } | null = null;

  constructor(tickMillis: number, deps: DriverDeps) {
    this.#tickMillis = tickMillis;
    this.#deps = deps;
    this.durableTerm = deps.core.term;
    const overdue = (index: Index): void => this.input({ type: 'overdue', index });
    this.#commits = new CommitTimer(tickMillis, deps.clock, overdue);
  }

  /** How many messages wait for the disk. */
  get usage(): Usage {
    const used = this.#waiting.length;
    const overflows = this.#overflows;
    return { name: 'disk-promises', unit: 'items', used, limit: waitingMax, overflows };
  }

  /** Starts the core and its ticks.
   * @param isBootstrapped true if the cluster was just created, so that voters campaign at once */
  start(isBootstrapped = false): void {
    this.#guarded(() => this.#perform(this.#deps.core.start(isBootstrapped)));
    this.#scheduleTick();
    this.#wake();
  }

  /** Stops taking input and carrying out effects. The store stays open: its owner closes it. */
  stop(): void {
    this.#stopped = true;
    this.#commits.stop();
    this.#tickTimer?.cancel();
  }

  message(message: Message): void {
    this.#messages.push(message);
    this.#wake();
  }

  /** @param isCrowded whether the proposal has the writes of many clients */
  propose(proposal: Proposal, isCrowded = false): void {
    this.#isCrowded = isCrowded;
    this.#proposals.push(proposal);
    this.#wake();
  }

  change(request: Omit<Extract<Input, { type: 'change' }>, 'type' | 'timeMillis'>): void {
    this.input({ type: 'change', timeMillis: this.#deps.clock.wallMillis(), ...request });
  }

  /** Passes any input other than a tick, message or proposal to the core, at the end of this turn
   * of the event loop. */
  input(input: Exclude<Input, { type: 'tick' | 'message' | 'propose' }>): void {
    this.#inputs.push(input);
    this.#wake();
  }

  linkDown(peer: MemberId): void {
    this.input({ type: 'unreachable', peer });
  }

  #scheduleTick(delayMillis = this.#tickMillis): void {
    this.#tickTimer = this.#deps.clock.after(delayMillis, () => {
      if (this.#stopped) return;
      this.#endSleep(Number.POSITIVE_INFINITY);
      // Run the tick after the input that has arrived. So after a pause of this process, heartbeats
      // that wait in the sockets count before the election timeout does.
      this.#deps.clock.atTurnEnd(() => {
        if (this.#stopped) return;
        this.#turn();
        this.#step({ type: 'tick' });
        this.#guarded(() => this.#deps.events.ticked());
        this.#turn();
        this.#propose();
        this.#timeCommit();
        if (this.#ticksToSleep() > 1) this.#planTick(this.#deps.clock.monotonicMillis());
      });
      this.#scheduleTick();
    });
  }

  #ticksToSleep(): number {
    const { core } = this.#deps;
    // An idle leader sleeps through its announced heartbeat pause with a single timer. Timers for
    // single ticks each fire late on a busy thread, and the sum of these delays would cause an
    // election.
    if (this.#quietTicks < busyTicks && !core.isPausing) return 1;
    return Math.min(core.idleTicks, Math.floor(sleepMillisMax / this.#tickMillis) || 1);
  }

  /** Restarts the tick timer, for the next tick or for a sleep of several ticks.
   * @param sinceMillis the monotonic time of the last tick */
  #planTick(sinceMillis: number): void {
    if (this.#stopped) return;
    const ticks = this.#ticksToSleep();
    this.#sleep = ticks > 1 ? { sinceMillis, ticks } : null;
    this.#tickTimer?.cancel();
    const dueMillis = sinceMillis + ticks * this.#tickMillis;
    this.#scheduleTick(Math.max(0, dueMillis - this.#deps.clock.monotonicMillis()));
  }

  /**
   * Ends an idle sleep, and gives the core the ticks that have passed. The last tick of a sleep has
   * work, so it is left to the timer.
   * @returns the number of ticks given
   */
  #endSleep(sleptMillis: number): number {
    const ticksMax = (this.#sleep?.ticks ?? 1) - 1;
    const ticks = Math.min(ticksMax, Math.floor(sleptMillis / this.#tickMillis));
    this.#sleep = null;
    for (let i = 0; i < ticks; i++) this.#step({ type: 'tick' });
    return ticks;
  }

  /** Handles input that has arrived while the idle server slept through its ticks. */
  #interruptSleep(sinceMillis: number): void {
    const nowMillis = this.#deps.clock.monotonicMillis();
    const ticks = this.#endSleep(nowMillis - sinceMillis);
    this.#turn();
    if (ticks > 0 && !this.#stopped) this.#guarded(() => this.#deps.events.ticked());
    // If the process was paused for longer than the sleep, the extra ticks are dropped. A burst of
    // ticks could expire the election timer.
    this.#planTick(Math.max(sinceMillis + ticks * this.#tickMillis, nowMillis - this.#tickMillis));
  }

  #wake(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#deps.clock.atTurnEnd(() => {
      this.#scheduled = false;
      if (this.#sleep === null) this.#turn();
      else this.#interruptSleep(this.#sleep.sinceMillis);
    });
  }

  /** Steps the core with all input that has arrived. Input that the effects cause waits for the
   * next call, so the core is never stepped from within its own effects. */
  #turn(): void {
    if (this.#stopped) return;
    const messages = this.#messages;
    const inputs = this.#inputs;
    if (messages.length > 0) {
      this.#messages = [];
      this.#reportListeners();
      for (const message of messages) this.#step({ type: 'message', message });
    }
    if (inputs.length > 0) {
      this.#inputs = [];
      for (const input of inputs) this.#step(input);
    }
    const holds = this.holdsProposals || (this.#isCrowded && this.isNear);
    if (!(holds && this.#deps.core.isCommitting)) this.#propose();
    this.#timeCommit();
  }

  #timeCommit(): void {
    const { core } = this.#deps;
    if (core.isCommitting && !this.#stopped) this.#commits.awaits(core.lastIndex, this.#isThrifty);
    else this.#commits.stop();
  }

  #propose(): void {
    const proposals = this.#proposals;
    if (proposals.length === 0) return;
    this.#proposals = [];
    const hasChoice = this.#deps.core.configuration.voters.length > 2;
    this.#isThrifty = this.holdsProposals || (hasChoice && this.#commits.isQuick);
    this.#step({ type: 'propose', proposals, isThrifty: this.#isThrifty });
  }

  #reportListeners(): void {
    const hasListeners = this.#deps.events.hasListeners();
    if (hasListeners !== this.#hasListeners) this.#step({ type: 'listeners', hasListeners });
    this.#hasListeners = hasListeners;
  }

  #step(input: Input): void {
    if (this.#stopped) return;
    const type = input.type === 'message' ? input.message.type : input.type;
    if (type === 'tick') this.#quietTicks += 1;
    else if (type !== 'heartbeat' && type !== 'heartbeatReply') this.#quietTicks = 0;
    this.#guarded(() => this.#perform(this.#deps.core.step(input)));
  }

  /** Runs `work`, and ends the process if it throws: after a broken invariant no state can be
   * trusted. */
  #guarded(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.stop();
      this.#deps.events.fatal(
        error instanceof Error ? (error.stack ?? error.message) : String(error),
      );
    }
  }

  #perform(effects: readonly Effect[]): void {
    for (const effect of effects) this.#carryOut(effect);
  }

  #carryOut(effect: Effect): void {
    const events = this.#deps.events;
    switch (effect.type) {
      case 'persist':
        return this.#persist(effect);
      case 'send':
        if (effect.after === 'persisted') return this.#sendWhenDurable(effect.message);
        return this.#deliver(effect.message, effect.after === 'entries');
      case 'apply':
        this.#commits.committed(effect.upTo);
        return events.applyUpTo(effect.upTo);
      case 'fetch':
        return this.#fetch(effect);
      case 'sendSnapshot':
        return events.sendSnapshot(effect.to);
      case 'answerRead':
        return events.answerRead(effect.ref, effect.index);
      case 'accepted':
        return events.accepted(effect.ref, effect.index, effect.term);
      case 'rejected':
        return events.rejected(effect);
      case 'configured':
        return events.configured(effect.configuration);
      case 'roleChanged':
        return events.roleChanged(effect.role, effect.term, effect.leader);
      case 'note':
        return events.note(effect);
      default:
        return unreachable(effect);
    }
  }

  #persist(effect: Extract<Effect, { type: 'persist' }>): void {
    const { truncateFrom, hardState, entries, lastIndex, lastTerm } = effect;
    this.#issued += 1;
    const number = this.#issued;
    const sinceMillis = this.#deps.clock.monotonicMillis();
    const written = this.#deps.tracer?.writing(lastIndex, entries.length);
    this.#deps.store.append({ truncateFrom, hardState, entries }, () => {
      if (this.#stopped) return;
      assert(number === this.#durable + 1, 'persists end in the order in which they began');
      this.#durable = number;
      written?.();
      this.#commits.written(sinceMillis);
      this.durableTerm = hardState?.term ?? this.durableTerm;
      this.#release();
      this.input({ type: 'persisted', index: lastIndex, term: lastTerm });
    });
  }

  #sendWhenDurable(message: Message): void {
    const need = this.#issued;
    if (need <= this.#durable) return this.#deliver(message);
    this.#waiting.push({ need, message });
    if (this.#waiting.length <= waitingMax) return;
    this.#waiting.shift();
    this.#overflows += 1;
  }

  /** Sends the messages whose writes are durable now. */
  #release(): void {
    let count = 0;
    for (const { need, message } of this.#waiting) {
      if (need > this.#durable) break;
      this.#deliver(message);
      count += 1;
    }
    if (count > 0) this.#waiting.splice(0, count);
  }

  #deliver(message: Message, followsEntries = false): void {
    if (!this.#deps.events.send(message, followsEntries)) this.linkDown(message.to);
  }

  #fetch(effect: Extract<Effect, { type: 'fetch' }>): void {
    const { to, firstIndex, lastIndex, bytesMax } = effect;
    this.#deps.store.read(firstIndex, lastIndex, bytesMax, (error, entries) => {
      if (this.#stopped) return;
      if (error === null) this.input({ type: 'fetched', to, entries });
      else this.#deps.events.fatal(`the log cannot be read: ${error.message}`);
    });
  }
}

/**
 * Numbers the requests of this process: proposals, reads, changes, forwarded requests. All share
 * one counter, so no answer can match another request. The counter starts at a random number, so a
 * late answer to a request from before a restart matches no new request.
 */
export class Refs {
  #next: number;

  constructor(rng: Rng) {
    // There are 2³² possible starts, 2¹⁶ apart. The largest is 2⁴⁸, so the counter stays a safe
    // integer.
    this.#next = 1 + rng.uint32() * 0x1_0000;
  }

  next(): number {
    const ref = this.#next;
    this.#next += 1;
    return ref;
  }
}

/** Events logged at debug level: intermediate steps, and what every failover causes. */
const routine: ReadonlySet<string> = new Set([
  'campaign',
  'configuration entered',
  'log cut',
  'snapshot needed',
  'transfer begun',
]);

/** Logs an event of the core, with the name of the member concerned. */
export function logNote({ event, fields }: CoreNote, log: Log, peers: Pick<Peers, 'member'>): void {
  const id = fields['leader'] ?? fields['member'] ?? fields['to'] ?? fields['from'];
  const server = typeof id === 'number' && id !== noMember ? peers.member(id)?.name : undefined;
  const named = server === undefined ? fields : { ...fields, server };
  if (routine.has(event)) log.debug(named, event);
  else log.info(named, event);
}

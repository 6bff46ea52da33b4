/**
 * Keeps a program connected for its messages. It joins the parts: a link finds servers and tests
 * their life, and `ServerChoice` says when to leave one, both as for a client's other calls.
 * move.ts has the rules of a move, and this file carries out their effects.
 *
 * Invariants: no step of those rules runs inside another, and no code of the program runs inside a
 * step. The program gets the events of one line after all those of the line before.
 */

import { afterEvents, type Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import type { ErrorCode, ErrorInfo } from '../../../core/base/errors.ts';
import type { Connection } from '../connection/connection.ts';
import { Link, type LinkDeps, type LinkHandlers } from '../connection/link.ts';
import { ServerChoice } from '../connection/server-choice.ts';
import type { ClientSettings } from '../options.ts';
import { RunningClock } from '../support/running-clock.ts';
import { Line, type LineDeps, type LineEvent, type Step } from './line.ts';
import { firstState, type MoveEffect, type MoveEvent, type MoveState, stepOf } from './move.ts';

/** The time between two pings, milliseconds. */
const tickMillis = 500;

/** The least silence for which a program leaves its server, milliseconds. Unlike other calls,
 * messages are not repeated, so a needless change of the server would lose some. */
const silentMillisMin = 2000;

/** The id of the steps by which lines begin and end. Those of the program are far higher. */
const ownId = 1;

const gap: LineEvent = { $case: 'gap', value: {} };

/** An event, with the line that has brought it and the bytes that it takes of that line's
 * window. */
type Arrival = readonly [Line, LineEvent, bytes: number];

/** The program that uses the lines. */
export interface LinesOwner {
  /** The steps that describe the program to a new server. */
  introduction(epoch: number, isMove: boolean): Iterable<Step>;
  ping(): Step;
  /** Called twice a second. @param delayMillis how late this call is */
  tick(delayMillis: number): void;
  /** @returns false: the next event must wait for a later turn of the event loop */
  received(event: LineEvent): boolean;
  /** `isWritable` may have become true. */
  writable(): void;
  /** What was on its way may be lost. */
  broke(): void;
  /** A server has not taken the program. */
  refused(error: ErrorInfo): void;
}

/** The lines of one program. */
export class Lines {
  readonly #owner: LinesOwner;
  /** Stands still while the event loop is blocked, so the program's own pauses are no silence. */
  /** Unlike `#clock`, it goes on while the event loop is blocked. */
  readonly #realClock: LinkDeps['clock'];
  readonly #clock: RunningClock;
  readonly #link: Link;
  /** Null: the program embeds its server, and stays with it. */
  readonly #choice: ServerChoice | null;
  readonly #lineDeps: LineDeps;
  #state: MoveState<Line> = firstState;
  /** The events for move.ts that have no step yet. The first one is having its step. */
  readonly #pending = new Queue<MoveEvent<Line>>();
  /** What the next line has brought, and what waits for the program. */
  #held: Arrival[] = [];
  readonly #arrivals = new Queue<Arrival>();
  #hasGap = false;
  #isPaused = false;
  #timer: Timer | null = null;
  /** Since when the members of a majority cannot reach the program; null: they can. */
  #unreachableSinceMillis: number | null = null;
  /** Called when the program has left. */
  #left = (): void => {};

  constructor(settings: ClientSettings, deps: LinkDeps, owner: LinesOwner, mayMove: boolean) {
    const { rng, targets } = deps;
    const clock = new RunningClock(deps.clock);
    this.#realClock = deps.clock;
    const attemptTimeoutMillis = Math.max(settings.attemptTimeoutMillis, silentMillisMin);
    // With this time limit, a silent server is itself dialled again at once, in case only the
    // connection is dead. The other members would soon count the program as failed.
    const limits = { attemptTimeoutMillis, timeoutMillis: 2 * attemptTimeoutMillis };
    const link = new Link({ ...settings, ...limits }, { ...deps, clock }, this.#linkHandlers());
    const stays = { ...settings, preferLeader: false, preferNear: false };
    const choiceDeps = { link, clock, rng, targets, carriesMessages: true };
    this.#owner = owner;
    this.#clock = clock;
    this.#link = link;
    this.#choice = mayMove ? new ServerChoice(stays, choiceDeps) : null;
    this.#lineDeps = {
      link,
      clock,
      received: (line, event, bytes) => this.#received(line, event, bytes),
      refused: (line, error) => {
        const isNew = line === this.#state.stage.next;
        link.drop(line.connection, error.message);
        if (isNew) owner.refused(error);
      },
    };
  }

  /** Whether `send` may be called. Otherwise messages must wait. */
  get isWritable(): boolean {
    const { name, current } = this.#state.stage;
    return name !== 'draining' && current?.connection.isWritable === true;
  }

  get isConnected(): boolean {
    return this.#state.stage.current !== undefined;
  }

  /** Whether there is a line that passes its test of life, although it may be slow. */
  get isWorking(): boolean {
    return this.isConnected && !this.#state.isStalled;
  }

  /** For how long the program has had no working line to a server with a majority, milliseconds. */
  get unreachableMillis(): number {
    const sinceMillis = this.#unreachableSinceMillis;
    return sinceMillis === null ? 0 : this.#clock.monotonicMillis() - sinceMillis;
  }

  /** Why there is no line, in one line of text. */
  get trouble(): string {
    return this.#link.trouble || 'no server has answered';
  }

  get isStarted(): boolean {
    return this.#timer !== null;
  }

  start(): void {
    if (this.isStarted) return;
    this.#tickLater();
    this.#link.open();
  }

  /** Sends a message or a flush on the current line. */
  send(step: Step): void {
    const { stage, hasBroadcast } = this.#state;
    stage.current?.send(step);
    if (hasBroadcast || step.$case !== 'message' || step.value.kind !== 'broadcast') return;
    this.#apply({ type: 'broadcastSent' });
  }

  /** Sends a change of the program's state to each server that has the state. A later line gets it
   * in its introduction. */
  tell(step: Step): void {
    const { current, next } = this.#state.stage;
    current?.send(step);
    next?.send(step);
  }

  /** Reports a gap before the next event, because the program itself has dropped a broadcast. */
  gap(): void {
    this.#hasGap = true;
  }

  /** Leaves in order, which needs `isWritable`, and then calls `done`. */
  leave(done: () => void): void {
    this.#left = done;
    this.#apply({ type: 'leaveAsked' });
  }

  stop(): void {
    this.#apply({ type: 'stopped' });
  }

  #linkHandlers(): LinkHandlers {
    const lineOf = (connection: Connection): Line | undefined => {
      const { current, next } = this.#state.stage;
      return [current, next].find((line) => line?.connection === connection);
    };
    return {
      overlap: {
        offered: (connection) => {
          this.#test();
          this.#apply({ type: 'offered', line: new Line(connection, this.#lineDeps) });
        },
        ended: (connection) => {
          const line = lineOf(connection);
          if (line !== undefined) this.#apply({ type: 'ended', line });
        },
      },
      opened: () => this.#choice?.opened(),
      closed: (isReplaced) => this.#choice?.closed(isReplaced),
      askedToLeave: (isStopping) => this.#choice?.askedToLeave(isStopping),
      statusChanged: () => this.#choice?.statusChanged(),
      drained: () => this.#owner.writable(),
      rejected: (error) => this.#owner.refused(error),
      isNeeded: () => this.#state.stage.name !== 'leaving' && this.#state.stage.name !== 'left',
      moved: () => {},
    };
  }

  /** Gives an event its step. An effect may cause further events, which get theirs afterwards. */
  #apply(event: MoveEvent<Line>): void {
    const pending = this.#pending;
    const before = this.#state.stage.current;
    pending.push(event);
    if (pending.length > 1) return;
    try {
      for (let next = pending.at(0); next !== undefined; next = pending.at(0)) {
        const [state, ...effects] = stepOf(this.#state, next);
        this.#state = state;
        for (const effect of effects) this.#carryOut(effect);
        pending.shift();
      }
    } finally {
      // After an exception, the client closes, and `stop` must still get its step.
      pending.drain();
    }
    if (!this.isConnected || this.#state.stage.current === before) return;
    this.#owner.writable();
    this.#deliver();
  }

  #carryOut(effect: MoveEffect<Line>): void {
    switch (effect.type) {
      case 'introduce': {
        const { line, epoch, isMove } = effect;
        this.#held = [];
        for (const step of this.#owner.introduction(epoch, isMove)) line.send(step);
        return line.send({ $case: 'flush', value: ownId });
      }
      case 'finish':
        return effect.line.send({ $case: effect.isLeaving ? 'leave' : 'moved', value: ownId });
      case 'failSent':
        return this.#owner.broke();
      case 'use':
        return this.#use(effect);
      case 'close':
        effect.line.cancel();
        return this.#link.drop(effect.line.connection, 'the program has left this server');
      case 'stop':
        this.#timer?.cancel();
        this.#link.end();
        return this.#left();
    }
  }

  #use({ line, former, loss }: Extract<MoveEffect<Line>, { type: 'use' }>): void {
    former?.cancel();
    this.#link.use(line.connection);
    this.#link.served();
    if (loss.calls || loss.broadcasts) line.send({ $case: 'broke', value: loss });
    if (loss.calls) this.#arrivals.push([line, gap, 0]);
    for (const arrival of this.#held.splice(0)) this.#arrivals.push(arrival);
  }

  #received(line: Line, event: LineEvent, bytes: number): void {
    if (event.$case === 'done' && event.value.id === ownId) {
      line.grant(bytes);
      const code = (event.value.error?.code ?? null) as ErrorCode | null;
      this.#apply({ type: 'confirmed', line, code });
    } else if (event.$case === 'pong') line.grant(bytes);
    else if (line === this.#state.stage.next) this.#held.push([line, event, bytes]);
    else {
      this.#arrivals.push([line, event, bytes]);
      this.#deliver();
    }
  }

  #deliver(): void {
    while (!this.#isPaused && (this.#hasGap || this.#arrivals.length > 0)) {
      const [line, event = gap, bytes = 0] = this.#hasGap ? [] : (this.#arrivals.shift() ?? []);
      this.#hasGap = false;
      line?.grant(bytes);
      if (this.#owner.received(event)) continue;
      this.#isPaused = true;
      this.#clock.afterTurn(() => {
        this.#isPaused = false;
        this.#deliver();
      });
    }
  }

  /** Lets the link test the life of its connections. */
  #test(): void {
    if (this.#choice === null) return;
    this.#link.checkProgress(this.#clock.monotonicMillis(), 0);
    this.#apply({ type: 'tested', isStalled: this.#link.isStalled });
  }

  #tickLater(): void {
    this.#clock.runFor(2 * tickMillis);
    const dueMillis = this.#realClock.monotonicMillis() + tickMillis;
    this.#timer = afterEvents(this.#clock, tickMillis, () => {
      this.#tickLater();
      const nowMillis = this.#clock.monotonicMillis();
      this.#test();
      this.#choice?.check(nowMillis);
      if (this.isWorking && !this.#choice?.lacksMajority) this.#unreachableSinceMillis = null;
      else this.#unreachableSinceMillis ??= nowMillis;
      this.#owner.tick(this.#realClock.monotonicMillis() - dueMillis);
      const { current, next } = this.#state.stage;
      for (const line of [current, next]) line?.send(this.#owner.ping());
    });
  }
}

/**
 * Keeps a program connected to a server, and moves it to another. A move has three steps: the next
 * line gets the topics, and all servers confirm that; the old line is read to its end; then the
 * next one is read. So a move loses nothing and keeps the order, and only copies must be dropped.
 *
 * Invariant: when a line ends in any other way, the program and its receivers are told, before any
 * later message.
 */

import type { Timer } from '../../base/clock.ts';
import { Queue } from '../../base/collections/queue.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import type { LinkDeps } from '../connection/link.ts';
import type { ClientSettings } from '../options.ts';
import { Line, type LineEvent, type LineHandlers, type Step } from './line.ts';

/** The time between two pings, milliseconds. */
const tickMillis = 500;

/** A program looks for another server after this many ticks without an answer. A tick that comes
 * late counts once, so the program's own pauses do not count. */
const silentTicksMax = 4;

/** The id of the steps by which lines begin and end. Those of the program are far higher. */
const ownId = 1;

const gap: LineEvent = { $case: 'gap', value: {} };

/** The program that uses the lines. */
export interface LinesOwner {
  /** The steps that describe the program to a new server. */
  introduction(epoch: number, isMove: boolean): Iterable<Step>;
  ping(): Step;
  /** Called twice a second. */
  tick(): void;
  /** @returns false: the next event must wait for a later turn of the event loop */
  received(event: LineEvent): boolean;
  /** `sending` may have become a line. */
  writable(): void;
  /** What was on its way may be lost. */
  broke(): void;
  /** A server has not taken the program. */
  refused(error: ErrorInfo): void;
}

export class Lines {
  readonly #settings: ClientSettings;
  readonly #deps: LinkDeps;
  readonly #owner: LinesOwner;
  /** Whether the program may change its server. One that embeds a server does not. */
  readonly #mayMove: boolean;
  #current: Line | null = null;
  /** The line that is being opened, and what it has brought. `isReady`: all servers know of it. */
  #next: { line: Line; isReady: boolean; held: [Line, LineEvent, number][] } | null = null;
  /** What former lines may have lost, until the next has reported that. */
  #lost = { calls: false, broadcasts: false };
  readonly #events = new Queue<readonly [Line, LineEvent, number]>();
  #hasGap = false;
  #isPaused = false;
  #epoch = 0;
  #timer: Timer | null = null;
  /** Called when the program has left; null: it does not leave. */
  #left: (() => void) | null = null;

  constructor(settings: ClientSettings, deps: LinkDeps, owner: LinesOwner, mayMove: boolean) {
    this.#settings = settings;
    this.#deps = deps;
    this.#owner = owner;
    this.#mayMove = mayMove;
  }

  /** The line that takes messages now; null: they must wait. */
  get sending(): Line | null {
    const line = this.#next?.isReady ? null : this.#current;
    return line?.link.isWritable ? line : null;
  }

  /** Why there is no line, in one line of text. */
  get trouble(): string {
    return this.#next?.line.link.trouble || 'no server has answered';
  }

  get isConnected(): boolean {
    return this.#current !== null;
  }

  get isStarted(): boolean {
    return this.#epoch > 0;
  }

  start(): void {
    if (this.isStarted) return;
    this.#open();
    this.#tickLater();
  }

  /** Sends a change of the program's state to each server that has the state. */
  tell(step: Step): void {
    this.#current?.send(step);
    this.#next?.line.send(step);
  }

  /** Reports a gap before the next event, because the program itself has dropped a broadcast. */
  gap(): void {
    this.#hasGap = true;
  }

  /** Leaves in order, which needs a line that is `sending`, and then calls `done`. */
  leave(done: () => void): void {
    if (this.#current === null || this.#next?.isReady) return done();
    this.#left = done;
    this.#next?.line.close();
    this.#next = null;
    this.#current.send({ $case: 'leave', value: ownId });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#left = () => {};
    this.#current?.close();
    this.#next?.line.close();
    this.#current = this.#next = null;
  }

  #open(): void {
    if (this.#next !== null || this.#left !== null) return;
    if (this.#current !== null) this.#deps.targets.left(this.#current.link.address);
    this.#epoch += 1;
    const line = new Line(this.#settings, this.#deps, this.#handlers);
    this.#next = { line, isReady: false, held: [] };
    line.link.open();
  }

  readonly #handlers: LineHandlers = {
    opened: (line) => {
      const isMove = this.#current !== null && this.#current.silentTicks <= silentTicksMax;
      for (const step of this.#owner.introduction(this.#epoch, isMove)) line.send(step);
      line.send({ $case: 'flush', value: ownId });
    },
    received: (line, event, bytes) => this.#received(line, event, bytes),
    drained: () => this.#owner.writable(),
    askedToLeave: (line) => {
      if (this.#mayMove && line === this.#current) this.#open();
    },
    ended: (line, error) => {
      if (line === this.#current) return this.#endCurrent(false);
      this.#deps.targets.left(line.link.address);
      const wasReady = this.#next?.isReady;
      this.#next = null;
      if (error !== null) this.#owner.refused(error);
      // The old line has been told to end already, and misses what comes from then on.
      if (wasReady) this.#endCurrent(false);
      else this.#open();
    },
  };

  #received(line: Line, event: LineEvent, bytes: number): void {
    const next = line === this.#next?.line ? this.#next : null;
    if (event.$case === 'pong') this.#deps.targets.learn(event.value.addresses, 0);
    else if (event.$case !== 'done' || event.value.id !== ownId) {
      (next?.held ?? this.#events).push([line, event, bytes]);
      return this.#pump();
    } else if (next === null) {
      const { code } = event.value.error ?? {};
      this.#lost.broadcasts ||= code !== undefined && line.hasBroadcast;
      return this.#endCurrent(code === undefined || code === 'UNREACHABLE');
    } else {
      next.isReady = true;
      this.#deps.targets.succeeded(line.link.address);
      const old = this.#current;
      if (old === null) this.#promote();
      else if (old.silentTicks > silentTicksMax) this.#endCurrent(false);
      else old.send({ $case: 'moved', value: ownId });
    }
    line.grant(bytes);
  }

  /** @param isClean all that was on its way has arrived, in both directions */
  #endCurrent(isClean: boolean): void {
    const line = this.#current as Line;
    line.close();
    this.#current = null;
    if (this.#left !== null) return this.#left();
    if (!isClean) {
      this.#lost = { calls: true, broadcasts: line.hasBroadcast || this.#lost.broadcasts };
      this.#deps.targets.left(line.link.address);
      this.#owner.broke();
    }
    if (this.#next?.isReady) this.#promote();
    else this.#open();
  }

  #promote(): void {
    const { line, held } = this.#next as { line: Line; held: [Line, LineEvent, number][] };
    [this.#current, this.#next] = [line, null];
    const lost = this.#lost;
    this.#lost = { calls: false, broadcasts: false };
    if (lost.calls || lost.broadcasts) line.send({ $case: 'broke', value: lost });
    // If this line breaks too, the notice may be lost with it.
    line.hasBroadcast = lost.broadcasts;
    if (lost.calls) this.#events.push([line, gap, 0]);
    for (const item of held) this.#events.push(item);
    this.#owner.writable();
    this.#pump();
  }

  #pump(): void {
    while (!this.#isPaused && (this.#hasGap || this.#events.length > 0)) {
      const [line, event = gap, bytes = 0] = this.#hasGap ? [] : (this.#events.shift() ?? []);
      this.#hasGap = false;
      line?.grant(bytes);
      if (this.#owner.received(event)) continue;
      this.#isPaused = true;
      this.#deps.clock.afterTurn(() => {
        this.#isPaused = false;
        this.#pump();
      });
    }
  }

  #tickLater(): void {
    this.#timer = this.#deps.clock.after(tickMillis, () => {
      this.#tickLater();
      this.#owner.tick();
      const [current, next] = [this.#current, this.#next];
      for (const line of [current, next?.line]) {
        if (!line?.link.isOpen) continue;
        line.silentTicks += Number(this.#mayMove);
        line.send(this.#owner.ping());
      }
      if (next !== null && next.line.silentTicks > silentTicksMax) next.line.link.move('no answer');
      if (current === null || current.silentTicks <= silentTicksMax) return;
      if (next?.isReady || this.#left !== null) this.#endCurrent(false);
      else this.#open();
    });
  }
}

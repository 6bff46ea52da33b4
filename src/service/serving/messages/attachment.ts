/**
 * One connection of a program to this server, with what waits to be sent on it.
 *
 * Invariant: a program that does not read fills only its share of the memory. The broadcasts that
 * it misses then are reported as a gap, in their place among the others.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { PeerId } from '../../../core/transport/transport.ts';
import type { Tags } from '../../../core/wire/status/tags.ts';
import type { JoinRequest_Broke, Workload } from '../../../proto/generated/quorate/v1/quorate.ts';
import type { AttachedProgram, ProgramEvent, ProgramLink, ProgramReport } from '../programs.ts';
import { listedMillis } from './directory.ts';
import { bytesOf, type Message } from './envelope-codec.ts';
import type { Exchange } from './exchange.ts';
import { type Pool, type Pools, zeros } from './pools.ts';
import type { ProgramEntry } from './program-notices.ts';

/** How long a program whose connection has ended has to show up again before it fails,
 * milliseconds: a few handshakes. */
const returnMillis = 1000;

/** A program fails after this many seconds without a byte. It speaks each second. */
const silentSecondsMax = 5;

const gap: ProgramEvent = { $case: 'gap', value: {} };

/** A server that counts as failed may run, and have missed the program's broadcasts. */
const leftOut: ErrorInfo = {
  code: 'UNREACHABLE',
  message: 'a server that has failed was left out',
};

/** The least time between two changes of a program's tags that all servers hear, milliseconds. */
const tagsMillis = 100;

/** What an attachment needs of the hub that has it. hub.ts explains the methods. */
export interface AttachmentHub {
  readonly clock: Clock;
  readonly exchange: Exchange;
  readonly pools: Pools;
  /** routes.ts explains these methods. */
  readonly routes: {
    send(from: Attachment, message: Message, to: string): void;
    subscribe(attachment: Attachment, topic: string, isHandled: boolean): void;
  };
  publish(attachment: Attachment): void;
  forget(attachment: Attachment): void;
  finished(attachment: Attachment): void;
  broke(name: string, lost: JoinRequest_Broke): void;
  reported(attachment: Attachment, report: ProgramReport): void;
  resume(): void;
}

export class Attachment implements AttachedProgram {
  readonly topics = new Set<string>();
  /** The members that this program has called since they last failed. */
  readonly callees = new Set<string>();
  /** What this program uses of each pool. */
  readonly bytes = zeros();
  report: ProgramReport | null = null;
  entry: ProgramEntry;
  readonly link: ProgramLink;
  readonly #hub: AttachmentHub;
  readonly #queue = new Queue<readonly [ProgramEvent, Pool, bytes: number]>();
  /** The servers that had not confirmed this program's topics when it was told that all have, and
   * the barrier that they must answer. They may leave out broadcasts until then. */
  #unaware: { readonly servers: Set<PeerId>; readonly id: number } | null = null;
  /** The ids of the flushes without an answer, the oldest first. */
  readonly #flushes: number[] = [];
  /** The newest tags, during the pause after a change; null: there is no pause. */
  #nextTags: Tags | null = null;
  #hasBroken = false;
  #isEnding = false;
  #silentSeconds = 0;
  /** The link's count of bytes at the last tick. */
  #receivedBytes = 0;
  #state: 'open' | 'ended' | 'closed' = 'open';
  #timer: Timer | null = null;

  constructor(entry: ProgramEntry, link: ProgramLink, hub: AttachmentHub) {
    this.entry = entry;
    this.link = link;
    this.#hub = hub;
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** What the program has last reported. A program that blocks reports nothing until it goes on,
   * so its silence counts as a delay. */
  get workload(): Workload | null {
    const workload = this.report?.workload;
    if (!workload || !this.isOpen) return null;
    const silentMillis = 1000 * (this.#silentSeconds - 1);
    return { ...workload, delayMillis: Math.max(workload.delayMillis, silentMillis) };
  }

  // ---- from the program ----

  heard(report?: ProgramReport): void {
    this.#silentSeconds = 0;
    if (this.isOpen && this.entry.health === 'dead') this.#change({ health: 'alive' });
    if (report !== undefined) this.#hub.reported(this, report);
  }

  setTopic(topic: string, isHandled: boolean): void {
    if (this.topics.has(topic) === isHandled || (isHandled && !this.isOpen)) return;
    this.topics[isHandled ? 'add' : 'delete'](topic);
    this.#hub.routes.subscribe(this, topic, isHandled);
  }

  setTags(tags: Tags): void {
    const isWaiting = this.#nextTags !== null;
    this.#nextTags = tags;
    if (isWaiting) return;
    if (this.isOpen) this.#change({ tags: pairsOf(tags) });
    this.#hub.clock.after(tagsMillis, () => {
      const next = this.#nextTags as Tags;
      this.#nextTags = null;
      if (next !== tags) this.setTags(next);
    });
  }

  setUser(user: string | undefined): void {
    if (!this.isOpen || user === this.entry.user) return;
    // Servers are always listed as root. News of that would begin an exchange that nobody needs.
    if (this.entry.kind === 'server') this.entry = { ...this.entry, user };
    else this.#change({ user });
  }

  send(message: Omit<Message, 'sender' | 'user' | 'to'>, to: string): void {
    const { kind, id, topic, data } = message;
    const { name: sender, user } = this.entry;
    this.#hub.routes.send(this, { user, sender, kind, id, topic, data }, to);
  }

  /** Flushes share barriers, so that many of them cost the other servers little. */
  flush(id: number): void {
    if (this.#flushes.push(id) === 1) this.#confirm();
  }

  end(id: number, isLeaving: boolean): void {
    const { exchange } = this.#hub;
    if (this.#state !== 'open' || this.#isEnding) return;
    this.#isEnding = true;
    // Without an exchange, this is a server's own program that has never used messages.
    if (isLeaving && exchange.isActive) this.#change({ health: 'left' });
    const hadFailed = exchange.failed.length > 0;
    exchange.barrier((_, late) => {
      if (!this.isOpen) return;
      for (const flush of this.#flushes.splice(0)) this.done(flush, lateError(late));
      const error = lateError(late) ?? (hadFailed ? leftOut : null);
      this.#push({ $case: 'done', value: { id, error } });
      this.#finish('ended');
      if (isLeaving) this.#forgetAfter(listedMillis);
      else this.#hub.forget(this);
    });
  }

  broke(lost: JoinRequest_Broke): void {
    if (!this.#hasBroken) this.#hub.broke(this.entry.name, lost);
    this.#hasBroken = true;
  }

  drained(): void {
    while (this.#queue.length > 0 && !this.link.isFull()) {
      const [event, pool, bytes] = this.#queue.shift() as [ProgramEvent, Pool, number];
      this.#hub.pools.count(this.bytes, pool, -bytes);
      this.link.send(event);
    }
    this.#hub.resume();
  }

  closed(): void {
    const wasOpen = this.isOpen;
    this.#finish('closed');
    for (const [, pool, bytes] of this.#queue.drain())
      this.#hub.pools.count(this.bytes, pool, -bytes);
    this.#hub.resume();
    if (!wasOpen) return;
    this.#timer = this.#hub.clock.after(returnMillis, () => {
      if (this.entry.health === 'alive') this.#change({ health: 'dead' });
      this.#forgetAfter(listedMillis);
    });
  }

  // ---- from the hub ----

  /** Gives the program a message, if it has room. A lost call or answer shows as a timeout. */
  deliver(from: PeerId, message: Message): void {
    const isBroadcast = message.kind === 'broadcast';
    if (isBroadcast && this.#unaware?.servers.has(from)) this.gap();
    const pool = isBroadcast ? 'in' : 'direct';
    if (this.#hub.pools.hasRoom(this.bytes, pool)) {
      const { kind, id, sender: name, user = null, topic, data } = message;
      this.#push(
        { $case: 'message', value: { kind, id, name, user, topic, data } },
        pool,
        bytesOf(message),
      );
    } else if (isBroadcast) this.gap();
  }

  /** Until its first flush has ended, a program's former connection still covers it. */
  gap(): void {
    if (this.#unaware === null) return;
    if (this.isOpen && this.topics.size > 0 && this.#queue.last()?.[0] !== gap) this.#push(gap);
  }

  /** Tells the program that its calls to a member may never be answered. */
  calleeBroke(name: string): void {
    this.#push({ $case: 'broke', value: name });
  }

  answered(server: PeerId, id: number): void {
    if (id >= (this.#unaware?.id ?? 0) && this.#unaware?.servers.delete(server)) this.gap();
  }

  /** Tells the program how a step has ended, ahead of the messages that wait. */
  done(id: number, error: ErrorInfo | null): void {
    if (this.#state !== 'closed') this.link.send({ $case: 'done', value: { id, error } });
  }

  /** Called each second. Counting these calls leaves out the time in which this server stood. */
  tick(): void {
    // On a slow network, the program's pings wait behind its large messages.
    const receivedBytes = this.link.receivedBytes();
    if (receivedBytes > this.#receivedBytes) this.heard();
    this.#receivedBytes = receivedBytes;
    const seconds = ++this.#silentSeconds;
    if (!this.isOpen || seconds <= silentSecondsMax) return;
    if (this.entry.health === 'alive') this.#change({ health: 'dead' });
    this.#hub.resume();
    if (this.entry.kind === 'server' || 1000 * seconds < listedMillis) return;
    this.close({ code: 'TIMEOUT', message: `this program was silent for ${seconds} s` });
  }

  close(error: ErrorInfo): void {
    if (this.#state !== 'closed') this.link.close(error);
    this.closed();
  }

  /** Ends the timer, because a newer connection has made it pointless. */
  stop(): void {
    this.#timer?.cancel();
  }

  #confirm(): void {
    const { exchange } = this.#hub;
    const count = this.#flushes.length;
    if (this.isOpen && this.#nextTags !== null) this.#change({ tags: pairsOf(this.#nextTags) });
    exchange.barrier((barrier, late) => {
      this.#unaware ??= { servers: new Set([...late, ...exchange.failed]), id: barrier };
      for (const id of this.#flushes.splice(0, count)) this.done(id, lateError(late));
      if (this.#flushes.length > 0) this.#confirm();
    });
  }

  #push(event: ProgramEvent, pool: Pool = 'in', bytes = 0): void {
    if (!this.isOpen) return;
    if (this.#queue.length === 0 && !this.link.isFull()) return this.link.send(event);
    this.#queue.push([event, pool, bytes]);
    this.#hub.pools.count(this.bytes, pool, bytes);
  }

  #finish(state: 'ended' | 'closed'): void {
    this.#state = state;
    for (const topic of this.topics) this.setTopic(topic, false);
    this.#hub.finished(this);
  }

  #forgetAfter(millis: number): void {
    // A server whose program has ended must be shown like that for as long as it runs.
    if (this.entry.kind === 'server') return;
    this.#timer = this.#hub.clock.after(millis, () => this.#hub.forget(this));
  }

  #change(fields: Partial<ProgramEntry>): void {
    this.entry = { ...this.entry, ...fields };
    this.#hub.publish(this);
  }
}

/** Tags as an entry has them. */
export function pairsOf(tags: Tags): ProgramEntry['tags'] {
  return Object.entries(tags).map(([name, value]) => ({ name, value }));
}

function lateError({ length }: readonly PeerId[]): ErrorInfo | null {
  if (length === 0) return null;
  return { code: 'TIMEOUT', message: `${length} of the servers did not confirm in time` };
}

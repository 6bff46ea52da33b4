/**
 * One connection of a program to this server, with what waits to be sent on it.
 *
 * Invariant: a program that does not read fills only its share of the memory. The broadcasts that
 * it misses then are reported as a gap, in their place among the others.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import { Queue } from '../../base/collections/queue.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import type { Tags } from '../../proto/client/tags.ts';
import type {
  AttachedProgram,
  ProgramEvent,
  ProgramLink,
  ProgramReport,
} from '../../replica/programs.ts';
import { bytesOf, type Message } from '../../transport/messages/envelope-codec.ts';
import type { ProgramEntry } from '../../transport/messages/program-notices.ts';
import type { PeerId } from '../../transport/transport.ts';
import { listedMillis } from './directory.ts';
import type { Exchange } from './exchange.ts';

/** How long a program whose connection has ended has to show up again before it fails,
 * milliseconds: a few handshakes. */
const returnMillis = 1000;

/** A program fails after this many seconds of silence. It speaks each second. */
const silentSecondsMax = 5;

const gap: ProgramEvent = { $case: 'gap', value: {} };

/** What an attachment needs of the hub that has it. hub.ts explains the methods. */
export interface AttachmentHub {
  readonly clock: Clock;
  readonly exchange: Exchange;
  route(from: Attachment, message: Message, to: string): void;
  subscribe(attachment: Attachment, topic: string, isHandled: boolean): void;
  publish(attachment: Attachment): void;
  forget(attachment: Attachment): void;
  forgetCalls(attachment: Attachment): void;
  broke(name: string, hadBroadcasts: boolean): void;
  reported(attachment: Attachment, report: ProgramReport): void;
  count(attachment: Attachment, way: 'in' | 'out', bytes: number): void;
  hasRoom(attachment: Attachment, way: 'in' | 'out', times: number): boolean;
  resume(): void;
}

export class Attachment implements AttachedProgram {
  readonly topics = new Set<string>();
  /** The members that this program has called since they last failed. */
  readonly callees = new Set<string>();
  /** The memory of the messages that wait for this program, and of its own that have not left. */
  readonly bytes = { in: 0, out: 0 };
  report: ProgramReport | null = null;
  entry: ProgramEntry;
  readonly link: ProgramLink;
  readonly #hub: AttachmentHub;
  readonly #queue = new Queue<readonly [ProgramEvent, bytes: number]>();
  /** The servers that had not confirmed this program's topics when it was told that all have, and
   * the barrier that they must answer. They may leave out broadcasts until then. */
  #unaware: { readonly servers: Set<PeerId>; readonly id: number } | null = null;
  /** The ids of the flushes that wait for the barrier in progress to end; null: there is none. */
  #flushes: number[] | null = null;
  #hasBroken = false;
  #isEnding = false;
  #silentSeconds = 0;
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

  // ---- from the program ----

  heard(report?: ProgramReport): void {
    this.#silentSeconds = 0;
    if (this.isOpen && this.entry.health === 'dead') this.#change({ health: 'alive' });
    if (report !== undefined) this.#hub.reported(this, report);
  }

  setTopic(topic: string, isHandled: boolean): void {
    if (this.topics.has(topic) === isHandled || (isHandled && !this.isOpen)) return;
    this.topics[isHandled ? 'add' : 'delete'](topic);
    this.#hub.subscribe(this, topic, isHandled);
  }

  setTags(tags: Tags): void {
    if (this.isOpen) this.#change({ tags: pairsOf(tags) });
  }

  send(message: Omit<Message, 'sender' | 'to'>, to: string): void {
    const { kind, id, topic, data } = message;
    this.#hub.route(this, { sender: this.entry.name, kind, id, topic, data }, to);
  }

  /** Flushes share barriers, so that many of them cost the other servers little. */
  flush(id: number): void {
    if (this.#flushes === null) this.#confirm([id]);
    else this.#flushes.push(id);
  }

  end(id: number, isLeaving: boolean): void {
    const { exchange } = this.#hub;
    if (this.#state !== 'open' || this.#isEnding) return;
    this.#isEnding = true;
    // Without an exchange, this is a server's own program that has never used messages.
    if (isLeaving && exchange.isActive) this.#change({ health: 'left' });
    exchange.barrier((_, late) => {
      if (!this.isOpen) return;
      this.#push({ $case: 'done', value: { id, error: lateError(late) } }, 0);
      this.#finish('ended');
      if (isLeaving) this.#forgetAfter(listedMillis);
      else this.#hub.forget(this);
    });
  }

  broke(hadBroadcasts: boolean): void {
    if (!this.#hasBroken) this.#hub.broke(this.entry.name, hadBroadcasts);
    this.#hasBroken = true;
  }

  drained(): void {
    while (this.#queue.length > 0 && !this.link.isFull()) {
      const [event, bytes] = this.#queue.shift() as [ProgramEvent, number];
      this.#hub.count(this, 'in', -bytes);
      this.link.send(event);
    }
    this.#hub.resume();
  }

  closed(): void {
    const wasOpen = this.isOpen;
    this.#finish('closed');
    this.#queue.drain();
    this.#hub.count(this, 'in', -this.bytes.in);
    this.#hub.resume();
    if (!wasOpen) return;
    this.#timer = this.#hub.clock.after(returnMillis, () => {
      if (this.entry.health === 'alive') this.#change({ health: 'dead' });
      this.#forgetAfter(listedMillis);
    });
  }

  // ---- from the hub ----

  /** Gives the program a message, if it has room. Calls and answers get twice as much as
   * broadcasts, because their loss shows only as a timeout. */
  deliver(from: PeerId, message: Message): void {
    const isBroadcast = message.kind === 'broadcast';
    if (isBroadcast && this.#unaware?.servers.has(from)) this.gap();
    if (this.#hub.hasRoom(this, 'in', isBroadcast ? 1 : 2)) {
      const { kind, id, sender: name, topic, data } = message;
      this.#push({ $case: 'message', value: { kind, id, name, topic, data } }, bytesOf(message));
    } else if (isBroadcast) this.gap();
  }

  gap(): void {
    if (this.isOpen && this.topics.size > 0 && this.#queue.last()?.[0] !== gap) this.#push(gap, 0);
  }

  /** Tells the program that its calls to a member may never be answered. */
  calleeBroke(name: string): void {
    this.#push({ $case: 'broke', value: name }, 0);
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

  #confirm(ids: readonly number[]): void {
    const { exchange } = this.#hub;
    const waiting: number[] = [];
    this.#flushes = waiting;
    exchange.barrier((barrier, late) => {
      this.#unaware ??= { servers: new Set([...late, ...exchange.failed]), id: barrier };
      this.#flushes = null;
      for (const id of ids) this.done(id, lateError(late));
      if (waiting.length > 0) this.#confirm(waiting);
    });
  }

  #push(event: ProgramEvent, bytes: number): void {
    if (!this.isOpen) return;
    if (this.#queue.length === 0 && !this.link.isFull()) return this.link.send(event);
    this.#queue.push([event, bytes]);
    this.#hub.count(this, 'in', bytes);
  }

  #finish(state: 'ended' | 'closed'): void {
    this.#state = state;
    for (const topic of this.topics) this.setTopic(topic, false);
    this.#hub.forgetCalls(this);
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

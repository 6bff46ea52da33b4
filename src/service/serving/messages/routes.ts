/**
 * Routes the messages of this server's programs to the servers of their receivers, and hands on
 * those that arrive.
 *
 * Invariant: a broadcast or call that cannot leave is refused to its sender, with the reason.
 */

import type { ErrorCode, ErrorInfo } from '../../../core/base/errors.ts';
import type { Meters } from '../../../core/base/metrics/meters.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import type { PeerId } from '../../../core/transport/transport.ts';
import type { Attachment } from './attachment.ts';
import type { Directory } from './directory.ts';
import { bytesOf, type Message } from './envelope-codec.ts';
import { barrierIdEnd, type Exchange } from './exchange.ts';
import type { Messenger } from './messenger.ts';
import type { Miss } from './outbox.ts';
import type { Pools } from './pools.ts';
import type { ServerList } from './server-list.ts';

const overloaded: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'this program sends faster than the members receive: nothing was sent',
};

/** What the routes work with. */
export interface RoutesDeps {
  readonly roster: Pick<ServerList, 'members'>;
  readonly directory: Directory;
  readonly exchange: Exchange;
  readonly messenger: Pick<Messenger, 'send'>;
  readonly pools: Pools;
  readonly counts: Meters['messages'];
  /** The programs of this server, by name. */
  readonly attached: ReadonlyMap<string, Attachment>;
  /** The name of this server, and of the program that embeds it. */
  readonly ownName: () => string;
}

/** The ways of messages through one server. */
export class Routes {
  readonly #deps: RoutesDeps;
  /** The programs of this server that handle each topic, and those that have called each member. */
  readonly #handlers = new Map<string, Set<Attachment>>();
  readonly #callers = new Map<string, Set<Attachment>>();

  constructor(deps: RoutesDeps) {
    this.#deps = deps;
  }

  /** Sends a program's message on. Broadcasts and failed calls are confirmed to the program. */
  send(from: Attachment, message: Message, to: string): void {
    const { kind, id } = message;
    const isAnswer = kind === 'reply' || kind === 'failure';
    const way = this.#wayOf(from, message, to);
    if (!way.ok) return isAnswer ? undefined : from.done(id, way.error);
    const { peers, isForProgram } = way.value;
    const bytes = bytesOf(message);
    const pool = isAnswer ? 'answers' : 'out';
    const done = (misses: readonly Miss[]): void => {
      this.#deps.pools.count(from.bytes, pool, -bytes);
      if (kind === 'broadcast') from.done(id, this.#stallError(misses));
      else if (kind === 'call' && misses.length === peers.length) {
        const code = misses.some(({ reason }) => reason === 'stalled')
          ? 'OVERLOADED'
          : 'UNREACHABLE';
        from.done(id, { code, message: `no messages get through to ${to}` });
      }
    };
    if (kind === 'call') {
      from.callees.add(to);
      this.#callers.getOrInsertComputed(to, () => new Set()).add(from);
    }
    this.#deps.counts.sent += 1;
    this.#deps.pools.count(from.bytes, pool, bytes);
    this.#deps.exchange.activate();
    this.#deps.exchange.flush();
    this.#deps.messenger.send(peers, {
      message: isForProgram ? { ...message, to } : message,
      done,
    });
  }

  /** Notes that a program begins or ceases to handle a topic. */
  subscribe(attachment: Attachment, topic: string, isHandled: boolean): void {
    if (isHandled) this.#handlers.getOrInsertComputed(topic, () => new Set()).add(attachment);
    else remove(this.#handlers, topic, attachment);
    this.#deps.exchange.count(topic, isHandled ? 1 : -1);
  }

  /** Hands on a message that has come from a server, which may be this one. */
  received(from: PeerId, message: Message): void {
    if (this.#deps.exchange.received(from, message)) return;
    const { kind, id, topic, to, sender } = message;
    this.#deps.counts.received += 1;
    if (kind === 'broadcast') {
      for (const one of this.#handlers.get(topic) ?? []) {
        if (one.link.mayHandle(topic)) one.deliver(from, message);
      }
      return;
    }
    const name = to ?? this.#deps.ownName();
    const receiver = this.#deps.attached.get(name);
    const isDenied = kind === 'call' && receiver?.isOpen && !receiver.link.mayHandle(topic);
    if (receiver?.isOpen && !isDenied) return receiver.deliver(from, message);
    // A program that is not here may have got the call at another server, so nothing is said.
    if (kind !== 'call' || (to !== undefined && !isDenied)) return;
    const caller = this.#deps.directory.find(sender)?.kind === 'program' ? sender : undefined;
    const data = new Uint8Array();
    const failure = { sender: name, kind: 'failure', id, topic: '', data, to: caller } as const;
    this.#deps.messenger.send([from], { message: failure });
  }

  /** Tells the callers of a member that their calls may never be answered. */
  calleeBroke(name: string): void {
    for (const caller of this.#callers.get(name) ?? []) {
      caller.callees.delete(name);
      caller.calleeBroke(name);
    }
    this.#callers.delete(name);
  }

  /** Forgets whom a program has called, because it gets no more messages here. */
  forgetCalls(attachment: Attachment): void {
    for (const name of attachment.callees) remove(this.#callers, name, attachment);
    attachment.callees.clear();
  }

  /** The servers to which a message goes, or why it cannot be sent. */
  #wayOf(from: Attachment, { kind, id, topic }: Message, to: string) {
    const { members } = this.#deps.roster;
    const isAnswer = kind === 'reply' || kind === 'failure';
    const through = (peers: readonly PeerId[], isForProgram = false) =>
      ({ ok: true, value: { peers, isForProgram } }) as const;
    if (!members.ok) return members;
    if (id < barrierIdEnd && !isAnswer)
      return refusal('BAD_REQUEST', `ids begin at ${barrierIdEnd}`);
    if (!this.#deps.pools.hasRoom(from.bytes, isAnswer ? 'answers' : 'out'))
      return { ok: false, error: overloaded } as const;
    if (kind === 'broadcast') return through(this.#deps.exchange.interestedIn(topic));
    const member = this.#deps.directory.find(to);
    if (member === undefined)
      return refusal('NOT_FOUND', `there is no member "${oneLine(to, 64)}"`);
    if (member.health !== 'alive' && !isAnswer) {
      return refusal('UNREACHABLE', `${to} has stopped, or does not answer`);
    }
    if (member.kind === 'server') return through([member.peerId]);
    const homes = this.#deps.directory.homesOf(to);
    return through(
      this.#deps.exchange.running.filter((peer) => homes.has(peer)),
      true,
    );
  }

  #stallError(misses: readonly Miss[]): ErrorInfo | null {
    const stalled = misses.flatMap(({ peer, reason }) => (reason === 'stalled' ? peer : []));
    if (stalled.length === 0) return null;
    const late = this.#deps.directory.servers.filter(({ peerId }) => stalled.includes(peerId));
    const names = late.map(({ name }) => name).join(', ');
    return { code: 'TIMEOUT', message: `sent to all but ${names}: no messages get through` };
  }
}

function refusal(code: ErrorCode, message: string) {
  return { ok: false, error: { code, message } } as const;
}

function remove<Item>(sets: Map<string, Set<Item>>, key: string, item: Item): void {
  const set = sets.get(key);
  if (set?.delete(item) && set.size === 0) sets.delete(key);
}

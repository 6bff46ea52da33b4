/**
 * The programs that are connected to this server: routes their messages to the servers of the
 * receivers, and hands on those that arrive. A program that moves has two connections for a moment,
 * gets its messages on both, and drops the copies itself (client/fleet).
 *
 * Invariants: a message bears the name of the connection on which it came. Each program may use as
 * much of a limit as it leaves free, so no program takes another's room. Source: docs/adr/0002.
 */

import { stoppable, type Timer } from '../../base/clock.ts';
import type { ErrorCode, ErrorInfo } from '../../base/errors.ts';
import { openCallsMax } from '../../base/limits.ts';
import { Meters } from '../../base/metrics/meters.ts';
import type { Usage } from '../../base/metrics/usage.ts';
import { oneLine } from '../../base/text/one-line.ts';
import type { JoinRequest_Broke } from '../../proto/generated/quorate/v1/quorate.ts';
import type {
  MemberFeed,
  NewProgram,
  ProgramLink,
  ProgramReport,
  ProgramsApi,
} from '../../replica/programs.ts';
import { bytesOf, type Message } from '../../transport/messages/envelope-codec.ts';
import type { PeerId } from '../../transport/transport.ts';
import { Attachment, type AttachmentHub, type Pool, pairsOf } from './attachment.ts';
import { Directory } from './directory.ts';
import { barrierIdEnd, Exchange } from './exchange.ts';
import { Messenger, type MessengerDeps } from './messenger.ts';
import type { Miss } from './outbox.ts';

/** How long a server that stops waits for its programs to move, milliseconds: a handshake and two
 * barriers, for many programs at once. */
const moveMillisMax = 2000;

const overloaded: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'this program sends faster than the members receive: nothing was sent',
};

export class Hub implements ProgramsApi, AttachmentHub {
  readonly clock: ReturnType<typeof stoppable>;
  readonly messenger: Messenger;
  readonly exchange: Exchange;
  readonly #deps: MessengerDeps;
  readonly #directory: Directory;
  readonly #bytesMax: number;
  readonly #counts: Meters['messages'];
  readonly #attached = new Map<string, Attachment>();
  /** The programs of this server that handle each topic, and those that have called each member. */
  readonly #handlers = new Map<string, Set<Attachment>>();
  readonly #callers = new Map<string, Set<Attachment>>();
  readonly #bytes: Record<Pool, number> = { in: 0, direct: 0, out: 0, answers: 0 };
  readonly #overflows = { in: 0, direct: 0, out: 0, answers: 0, handlers: 0 };
  #timer: Timer | null = null;
  /** Called when a program has gone; set once this server begins to stop. */
  #moved: (() => void) | null = null;
  #reopening: Timer | undefined;

  /** @param bytesMax the limit of each `Pool`, and of the messenger's inbox */
  constructor(bytesMax: number, deps: MessengerDeps) {
    const { rng, roster, transport } = deps;
    const clock = stoppable(deps.clock);
    this.clock = clock;
    this.#deps = deps;
    this.#bytesMax = bytesMax;
    this.#counts = (deps.meters ?? new Meters(clock)).messages;
    const directory = new Directory(clock, roster);
    this.#directory = directory;
    this.messenger = new Messenger(
      bytesMax,
      { ...deps, clock },
      {
        deliver: (from, message) => this.#received(from, message),
        lost: (from, isNewStream) => this.exchange.lost(from, isNewStream),
        isHeld: () => this.#waitsForOwn,
      },
    );
    this.exchange = new Exchange({
      ...{ clock, rng, roster, directory, self: transport.self, messenger: this.messenger },
      gap: () => this.#gap(),
      broke: (name) => this.#calleeBroke(name),
      answered: (server, id) => {
        for (const one of this.#attached.values()) one.answered(server, id);
      },
    });
    directory.onChanged = (name) => this.#memberChanged(name);
    roster.onChanged(() => {
      this.exchange.serversChanged();
      directory.wake();
    });
  }

  /** Whether the program that embeds this server is connected. */
  get hasOwn(): boolean {
    return this.#own?.isOpen === true;
  }

  /** Whether any program is listed at a server. */
  isUsed(server: PeerId): boolean {
    return this.#directory.at(server).size > 0;
  }

  attach({ isMove, ...program }: NewProgram, link: ProgramLink): Attachment | ErrorInfo {
    const { peers, roster } = this.#deps;
    const isOwn = program.kind === 'server';
    const name = isOwn ? peers.self.name : program.name;
    const before = this.#attached.get(name);
    if (!isOwn && !roster.members.ok) return roster.members.error;
    if (!isOwn && this.#moved !== null) return { code: 'STOPPING', message: 'this server stops' };
    // Another address may lead to the very server that the program is to leave.
    if (isMove && before?.isOpen) return { code: 'STOPPING', message: 'use another server' };
    const newer = { code: 'CONFLICT', message: 'this program has a newer connection' } as const;
    if (before && before.entry.epoch >= program.epoch) return newer;
    before?.close(newer);
    before?.stop();
    const entry = { ...program, name, health: 'alive', tags: pairsOf(program.tags) } as const;
    const attachment = new Attachment(entry, link, this);
    this.#attached.set(name, attachment);
    // The own program of a server runs unless it is said otherwise, so it needs no exchange yet.
    if (!isOwn || before !== undefined) this.publish(attachment);
    if (this.#timer === null) this.#tickLater();
    return attachment;
  }

  watch(wake: () => void): MemberFeed {
    return this.#directory.watch(wake);
  }

  /** Waits until this server's programs have moved, and all their messages have arrived.
   * @param forMillis how long it takes no programs, if it still runs then. @default for ever */
  drain(done: () => void, forMillis?: number): void {
    const isEmpty = () => !this.#attached.values().some((one) => one.isOpen && one !== this.#own);
    const end = (): void => {
      late.cancel();
      this.#moved = () => {};
      this.exchange.barrier(done, !this.hasOwn);
    };
    const late = this.clock.after(moveMillisMax, end);
    this.#reopening?.cancel();
    if (forMillis !== undefined)
      this.#reopening = this.clock.after(forMillis, () => this.#reopen());
    this.#moved = () => void (isEmpty() && end());
    if (isEmpty() || this.exchange.running.length <= 1) end();
  }

  usages(): readonly Usage[] {
    const most = (field: keyof ProgramReport): number =>
      this.#attached.values().reduce((max, { report }) => Math.max(max, report?.[field] ?? 0), 0);
    const [bytes, overflows, { inbox }] = [this.#bytes, this.#overflows, this.messenger];
    const usage = (name: string, used: number, overflows: number) =>
      ({ name, unit: 'bytes', used, limit: this.#bytesMax, overflows }) as const;
    return [
      usage('messages-out', Math.max(bytes.out, bytes.answers), overflows.out + overflows.answers),
      usage(
        'messages-in',
        Math.max(bytes.in, bytes.direct, inbox.bytes),
        overflows.in + overflows.direct + inbox.overflows,
      ),
      usage('message-handlers', most('handlerBytes'), overflows.handlers),
      { ...usage('member-calls', most('openCalls'), 0), unit: 'items', limit: openCallsMax },
    ];
  }

  stop(): void {
    this.clock.stop();
    this.messenger.stop();
  }

  // ---- for attachments ----

  /** Sends a program's message on. Broadcasts and failed calls are confirmed to the program. */
  route(from: Attachment, message: Message, to: string): void {
    const { kind, id } = message;
    const isAnswer = kind === 'reply' || kind === 'failure';
    const way = this.#wayOf(from, message, to);
    if (!way.ok) return isAnswer ? undefined : from.done(id, way.error);
    const { peers, isForProgram } = way.value;
    const bytes = bytesOf(message);
    const pool = isAnswer ? 'answers' : 'out';
    const done = (misses: readonly Miss[]): void => {
      this.count(from, pool, -bytes);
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
    this.#counts.sent += 1;
    this.count(from, pool, bytes);
    this.exchange.activate();
    this.exchange.flush();
    this.messenger.send(peers, { message: isForProgram ? { ...message, to } : message, done });
  }

  /** Notes that a program begins or ceases to handle a topic. */
  subscribe(attachment: Attachment, topic: string, isHandled: boolean): void {
    if (isHandled) this.#handlers.getOrInsertComputed(topic, () => new Set()).add(attachment);
    else remove(this.#handlers, topic, attachment);
    this.exchange.count(topic, isHandled ? 1 : -1);
  }

  /** Tells all servers a program's entry. */
  publish({ entry: given }: Attachment): void {
    const { transport, gossip } = this.#deps;
    const startedAt = gossip.record(transport.self)?.startedAt ?? 0;
    const entry = given.kind === 'server' ? { ...given, startedAt } : given;
    this.exchange.activate();
    this.exchange.announce({ type: 'program', entry });
    this.#directory.set(transport.self, entry);
  }

  /** Removes a program's entry, unless a newer connection to this server has replaced it. */
  forget(attachment: Attachment): void {
    const { name } = attachment.entry;
    if (this.#attached.get(name) !== attachment) return;
    attachment.stop();
    this.#attached.delete(name);
    this.exchange.announce({ type: 'forgotten', name });
    this.#directory.delete(this.#deps.transport.self, name);
  }

  /** Called when a program gets no more messages here. */
  forgetCalls(attachment: Attachment): void {
    for (const name of attachment.callees) remove(this.#callers, name, attachment);
    attachment.callees.clear();
    if (this.#moved !== null) this.clock.afterTurn(() => this.#moved?.());
  }

  /** Tells all servers that a program has lost its last connection. */
  broke(name: string, { calls, broadcasts }: JoinRequest_Broke): void {
    this.exchange.announce({ type: 'broke', name, calls, broadcasts });
    if (broadcasts) this.#gap();
    if (calls) this.#calleeBroke(name);
  }

  reported(attachment: Attachment, report: ProgramReport): void {
    attachment.report = report;
    this.#counts.handlerErrors += report.errors;
    this.#counts.dropped += report.dropped;
    this.#overflows.handlers += report.dropped;
  }

  /** Counts memory that a program takes from a pool, or gives back. */
  count(attachment: Attachment, pool: Pool, bytes: number): void {
    attachment.bytes[pool] += bytes;
    this.#bytes[pool] += bytes;
  }

  /** Whether a program may queue one more message. */
  hasRoom({ bytes }: Attachment, pool: Pool): boolean {
    if (bytes[pool] === 0 || bytes[pool] < this.#bytesMax - this.#bytes[pool]) return true;
    this.#overflows[pool] += 1;
    if (pool !== 'out') this.#counts.dropped += 1;
    return false;
  }

  /** Called when the server's own program may have room again. */
  resume(): void {
    this.messenger.inbox.resume();
  }

  // ---- inside ----

  get #own(): Attachment | undefined {
    return this.#attached.get(this.#deps.peers.self.name);
  }

  /** Whether senders must slow down for the program that embeds this server. Other programs are
   * not waited for, because they would hold up each other. */
  get #waitsForOwn(): boolean {
    const own = this.#bytes.in + this.#bytes.direct > 0 ? this.#own : undefined;
    return own?.entry.health === 'alive' && own.bytes.in + own.bytes.direct > this.#bytesMax / 8;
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
    if (!this.hasRoom(from, isAnswer ? 'answers' : 'out'))
      return { ok: false, error: overloaded } as const;
    if (kind === 'broadcast') return through(this.exchange.interestedIn(topic));
    const member = this.#directory.find(to);
    if (member === undefined)
      return refusal('NOT_FOUND', `there is no member "${oneLine(to, 64)}"`);
    if (member.health !== 'alive' && !isAnswer) {
      return refusal('UNREACHABLE', `${to} has stopped, or does not answer`);
    }
    if (member.kind === 'server') return through([member.peerId]);
    const homes = this.#directory.homesOf(to);
    return through(
      this.exchange.running.filter((peer) => homes.has(peer)),
      true,
    );
  }

  #stallError(misses: readonly Miss[]): ErrorInfo | null {
    const stalled = misses.flatMap(({ peer, reason }) => (reason === 'stalled' ? peer : []));
    if (stalled.length === 0) return null;
    const late = this.#directory.servers.filter(({ peerId }) => stalled.includes(peerId));
    const names = late.map(({ name }) => name).join(', ');
    return { code: 'TIMEOUT', message: `sent to all but ${names}: no messages get through` };
  }

  #received(from: PeerId, message: Message): void {
    if (this.exchange.received(from, message)) return;
    const { kind, id, topic, to, sender } = message;
    this.#counts.received += 1;
    if (kind === 'broadcast') {
      for (const one of this.#handlers.get(topic) ?? []) {
        if (one.link.mayHandle(topic)) one.deliver(from, message);
      }
      return;
    }
    const receiver = to === undefined ? this.#own : this.#attached.get(to);
    const isDenied = kind === 'call' && receiver?.isOpen && !receiver.link.mayHandle(topic);
    if (receiver?.isOpen && !isDenied) return receiver.deliver(from, message);
    // A program that is not here may have got the call at another server, so nothing is said.
    if (kind !== 'call' || (to !== undefined && !isDenied)) return;
    const caller = this.#directory.find(sender)?.kind === 'program' ? sender : undefined;
    const name = to ?? this.#deps.peers.self.name;
    const data = new Uint8Array();
    const failure = { sender: name, kind: 'failure', id, topic: '', data, to: caller } as const;
    this.messenger.send([from], { message: failure });
  }

  #reopen(): void {
    this.#moved = null;
    this.exchange.retell();
  }

  #gap(): void {
    for (const one of this.#attached.values()) one.gap();
  }

  #calleeBroke(name: string): void {
    for (const caller of this.#callers.get(name) ?? []) {
      caller.callees.delete(name);
      caller.calleeBroke(name);
    }
    this.#callers.delete(name);
  }

  #memberChanged(name: string): void {
    const member = this.#directory.find(name);
    // A program that leaves has answered all calls, and its answers may still be on their way.
    if (member === undefined || member.health === 'dead') this.#calleeBroke(name);
    const here = this.#attached.get(name);
    const isElsewhere = member !== undefined && member.peerId !== this.#deps.transport.self;
    if (here?.isOpen === false && isElsewhere && member.kind === 'program') this.forget(here);
  }

  #tickLater(): void {
    this.#timer = this.clock.after(1000, () => {
      this.#timer = null;
      for (const one of this.#attached.values()) one.tick();
      if (this.#attached.size > 0) this.#tickLater();
    });
  }
}

function refusal(code: ErrorCode, message: string) {
  return { ok: false, error: { code, message } } as const;
}

function remove<Item>(sets: Map<string, Set<Item>>, key: string, item: Item): void {
  const set = sets.get(key);
  if (set?.delete(item) && set.size === 0) sets.delete(key);
}

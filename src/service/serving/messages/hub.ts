/**
 * The programs that are connected to this server: takes them, lists them at all servers, and waits
 * for their moves before a stop. routes.ts carries their messages, and pools.ts limits the memory
 * of those. A program that moves has two connections for a moment, gets its messages on both, and
 * drops the copies itself (client/fleet).
 *
 * Invariant: a program has at most one attachment here, that of its newest connection. Source:
 * docs/adr/0002.
 */

import { stoppable, type Timer } from '../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { Meters } from '../../../core/base/metrics/meters.ts';
import type { Usage } from '../../../core/base/metrics/usage.ts';
import type { PeerId } from '../../../core/transport/transport.ts';
import type { JoinRequest_Broke } from '../../../proto/generated/quorate/v1/quorate.ts';
import { openCallsMax } from '../../model/limits.ts';
import type {
  MemberFeed,
  NewProgram,
  ProgramLink,
  ProgramReport,
  ProgramsApi,
  ProgramWorkload,
} from '../programs.ts';
import { Attachment, type AttachmentHub, pairsOf } from './attachment.ts';
import { Directory } from './directory.ts';
import { Exchange } from './exchange.ts';
import { Messenger, type MessengerDeps } from './messenger.ts';
import { Pools } from './pools.ts';
import { Routes } from './routes.ts';

/** How long a server that stops waits for its programs to move, milliseconds: a handshake and two
 * barriers, for many programs at once. */
const moveMillisMax = 2000;

export class Hub implements ProgramsApi, AttachmentHub {
  readonly clock: ReturnType<typeof stoppable>;
  readonly messenger: Messenger;
  readonly exchange: Exchange;
  readonly pools: Pools;
  readonly routes: Routes;
  readonly #deps: MessengerDeps;
  readonly #directory: Directory;
  readonly #counts: Meters['messages'];
  readonly #attached = new Map<string, Attachment>();
  #handlerOverflows = 0;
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
    this.#counts = (deps.meters ?? new Meters(clock)).messages;
    this.pools = new Pools(bytesMax, this.#counts);
    const directory = new Directory(clock, roster);
    this.#directory = directory;
    this.messenger = new Messenger(
      bytesMax,
      { ...deps, clock },
      {
        deliver: (from, message) => this.routes.received(from, message),
        lost: (from, isNewStream) => this.exchange.lost(from, isNewStream),
        isHeld: () => this.#waitsForOwn,
      },
    );
    this.exchange = new Exchange({
      ...{ clock, rng, roster, directory, self: transport.self, messenger: this.messenger },
      gap: () => this.#gap(),
      broke: (name) => this.routes.calleeBroke(name),
      answered: (server, id) => {
        for (const one of this.#attached.values()) one.answered(server, id);
      },
    });
    this.routes = new Routes({
      roster,
      directory,
      exchange: this.exchange,
      messenger: this.messenger,
      pools: this.pools,
      counts: this.#counts,
      attached: this.#attached,
      ownName: () => deps.peers.self.name,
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

  workloads(): readonly ProgramWorkload[] {
    return [...this.#attached.values()].flatMap(({ entry: { name, user = '' }, workload }) =>
      workload === null ? [] : { name, user, workload },
    );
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
    const most = (field: 'handlerBytes' | 'openCalls'): number =>
      this.#attached.values().reduce((max, { report }) => Math.max(max, report?.[field] ?? 0), 0);
    const { bytes, overflows, bytesMax } = this.pools;
    const { inbox } = this.messenger;
    const usage = (name: string, used: number, overflows: number) =>
      ({ name, unit: 'bytes', used, limit: bytesMax, overflows }) as const;
    return [
      usage('messages-out', Math.max(bytes.out, bytes.answers), overflows.out + overflows.answers),
      usage(
        'messages-in',
        Math.max(bytes.in, bytes.direct, inbox.bytes),
        overflows.in + overflows.direct + inbox.overflows,
      ),
      usage('message-handlers', most('handlerBytes'), this.#handlerOverflows),
      { ...usage('member-calls', most('openCalls'), 0), unit: 'items', limit: openCallsMax },
    ];
  }

  stop(): void {
    this.clock.stop();
    this.messenger.stop();
  }

  // ---- for attachments ----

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
  finished(attachment: Attachment): void {
    this.routes.forgetCalls(attachment);
    if (this.#moved !== null) this.clock.afterTurn(() => this.#moved?.());
  }

  /** Tells all servers that a program has lost its last connection. */
  broke(name: string, { calls, broadcasts }: JoinRequest_Broke): void {
    this.exchange.announce({ type: 'broke', name, calls, broadcasts });
    if (broadcasts) this.#gap();
    if (calls) this.routes.calleeBroke(name);
  }

  reported(attachment: Attachment, report: ProgramReport): void {
    attachment.report = report;
    this.#counts.handlerErrors += report.errors;
    this.#counts.dropped += report.dropped;
    this.#handlerOverflows += report.dropped;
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
    const { bytes, bytesMax } = this.pools;
    const own = bytes.in + bytes.direct > 0 ? this.#own : undefined;
    return own?.entry.health === 'alive' && own.bytes.in + own.bytes.direct > bytesMax / 8;
  }

  #reopen(): void {
    this.#moved = null;
    this.exchange.retell();
  }

  #gap(): void {
    for (const one of this.#attached.values()) one.gap();
  }

  #memberChanged(name: string): void {
    const member = this.#directory.find(name);
    // A program that leaves has answered all calls, and its answers may still be on their way.
    if (member === undefined || member.health === 'dead') this.routes.calleeBroke(name);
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

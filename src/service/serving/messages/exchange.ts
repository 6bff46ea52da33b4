/**
 * Keeps the other servers informed of this server's programs and topics, and learns theirs: all of
 * them when two servers meet, and then the changes. Servers without programs begin no exchange.
 *
 * Invariants: a server whose topics are not known for sure gets every broadcast. When a frame
 * between two servers is lost, they tell each other all, and report a gap to their programs.
 * Changes of topics never pile up before messages: in a flood, a server says that it wants all.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import type { Rng } from '../../../core/base/rng.ts';
import type { PeerId } from '../../../core/transport/transport.ts';
import type { ClusterMember } from '../../proto/client/member-events.ts';
import type { Directory } from './directory.ts';
import type { Message } from './envelope-codec.ts';
import type { Messenger } from './messenger.ts';
import { batchesOf, type Notice, noticesCodec } from './program-notices.ts';
import type { ServerList } from './server-list.ts';

/** The ids of barriers are below this number, and those of programs' messages are not. */
export const barrierIdEnd = 2 ** 32;

/** How long a barrier waits for a server, milliseconds: until gossip would have noticed a death. */
const barrierMillis = 2000;

/** How long a topic counts as new, milliseconds: far longer than a notice travels. */
const newMillis = 500;

/** The most changes that may wait to be sent, and the pause after which a server that had more
 * tells its topics again, milliseconds. */
const backlogMax = 20_000;
const floodMillis = 1000;

/** What this server knows of another with which it exchanges notices. */
interface Partner {
  /** Null: they are not known. */
  topics: Set<string> | null;
  /** While all is being told: the topics so far, and the programs that were not named yet. */
  telling: { readonly topics: Set<string>; readonly unnamed: Set<string> } | null;
  /** Whether its last message said that it stops, so that its end loses nothing. */
  hasEnded: boolean;
}

/** Receives the end of a barrier: its id, and the servers that run but have not answered. */
type Passed = (id: number, late: readonly PeerId[]) => void;

export interface ExchangeDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly self: PeerId;
  readonly roster: Pick<ServerList, 'members'>;
  readonly directory: Directory;
  readonly messenger: Pick<Messenger, 'send'>;
  /** Broadcasts for this server's programs may have been lost. */
  readonly gap: () => void;
  /** Calls to this member may have been lost. */
  readonly broke: (name: string) => void;
  /** A server has answered a barrier, perhaps after its end. */
  readonly answered: (server: PeerId, id: number) => void;
}

export class Exchange {
  readonly #deps: ExchangeDeps;
  readonly #partners = new Map<PeerId, Partner>();
  /** How many of this server's programs handle each topic. */
  readonly #topics = new Map<string, number>();
  /** When a server last began to handle each recent topic, monotonic milliseconds, oldest first. */
  readonly #recent = new Map<string, number>();
  /** The servers as last compared. */
  #servers = new Map<PeerId, ClusterMember>();
  readonly #unsent: Notice[] = [];
  /** How many announced notices have not left yet. */
  #backlog = 0;
  /** In a flood, and in the pause after it, the partners are not told of topics. */
  #flood: 'none' | 'lasts' | 'pause' = 'none';
  readonly #barriers = new Map<number, (server: PeerId) => void>();
  /** Ids begin at random, so that an answer to this server's previous process fits no barrier. */
  #firstId = 0;
  #lastId = 0;
  #isActive = false;

  constructor(deps: ExchangeDeps) {
    this.#deps = deps;
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  /** The servers that run, or probably do, this one too. */
  get running(): readonly PeerId[] {
    return this.#peers(({ health }) => health === 'alive' || health === 'unknown');
  }

  get failed(): readonly PeerId[] {
    return this.#peers(({ health }) => health === 'dead');
  }

  /** The servers that get a broadcast. All get one whose topic is unknown or new: programs often
   * set a handler and send at once, and the notices of their handlers may be on their way. */
  interestedIn(topic: string): readonly PeerId[] {
    const { running } = this;
    const topicsOf = (peer: PeerId) =>
      peer === this.#deps.self ? this.#topics : this.#partners.get(peer)?.topics;
    const isNew =
      this.#deps.clock.monotonicMillis() - (this.#recent.get(topic) ?? -newMillis) < newMillis;
    if (isNew || !running.some((peer) => topicsOf(peer)?.has(topic))) return running;
    return running.filter((peer) => topicsOf(peer)?.has(topic) ?? true);
  }

  /** Begins the exchange with all servers, unless it has begun. */
  activate(): void {
    if (this.#isActive) return;
    this.#isActive = true;
    for (const peer of this.running) if (!this.#partners.has(peer)) this.#tell(peer, true, false);
  }

  /** Tells the partners all again. That also takes back a last barrier. */
  retell(): void {
    for (const peer of this.#runningPartners) this.#tell(peer, false, false);
  }

  /** Queues a notice for all partners. Those of one turn of the event loop go together. */
  announce(notice: Notice): void {
    this.#backlog += 1;
    if (this.#unsent.push(notice) === 1) this.#deps.clock.afterTurn(() => this.flush());
  }

  /** Sends the queued notices. Call this before each message, which must not overtake them. */
  flush(): void {
    if (this.#unsent.length === 0) return;
    this.#send(this.#runningPartners, this.#unsent.splice(0), (count) => this.#left(count));
  }

  /** Counts a program that begins (1) or ceases (-1) to handle a topic. */
  count(topic: string, change: 1 | -1): void {
    this.activate();
    const count = (this.#topics.get(topic) ?? 0) + change;
    if (count > 0) this.#topics.set(topic, count);
    else this.#topics.delete(topic);
    if (count === change) this.#markNew(topic);
    if (count !== Math.max(change, 0) || this.#flood !== 'none') return;
    if (this.#backlog < backlogMax)
      return this.announce({ type: 'topic', topic, isWanted: count > 0 });
    this.#flood = 'lasts';
    this.announce({ type: 'all', wantsAnswer: false, isAfterLoss: false });
  }

  /**
   * Waits until each server that runs has received all that this one has sent, and this one all
   * that those had sent by then.
   * @param isLast this server stops, and sends nothing more
   */
  barrier(passed: Passed, isLast = false): void {
    const awaited = new Set(
      this.running.filter((peer) => this.#isActive || this.#partners.has(peer)),
    );
    if (awaited.size === 0) return passed(this.#lastId, []);
    this.flush();
    const id = this.#ask([...awaited], isLast);
    const end = (): void => {
      timer.cancel();
      this.#barriers.delete(id);
      passed(id, [...awaited]);
    };
    const timer = this.#deps.clock.after(barrierMillis, end);
    this.#barriers.set(id, (server) => {
      if (awaited.delete(server) && awaited.size === 0) end();
    });
  }

  /** Looks at each message from a server. @returns whether it was for the exchange */
  received(from: PeerId, { kind, id, topic, data, to, user }: Message): boolean {
    const partner = this.#partners.get(from);
    if (kind === 'reply' || kind === 'failure') {
      if (to !== undefined || id >= barrierIdEnd) return false;
      if (id > this.#firstId && id <= this.#lastId) this.#deps.answered(from, id);
      this.#barriers.get(id)?.(from);
      return true;
    }
    if (topic !== '') {
      if (partner !== undefined && kind === 'broadcast') partner.hasEnded = false;
      return false;
    }
    if (kind === 'call') {
      if (partner !== undefined && data.length > 0) partner.hasEnded = true;
      this.flush();
      this.#deps.messenger.send([from], { message: this.#message('reply', id) });
      return true;
    }
    try {
      for (const notice of noticesCodec.decode(data)) this.#noticed(from, notice, user);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      if (partner !== undefined) partner.topics = null;
    }
    return true;
  }

  /** Called when messages from a server are missing. @param isNewStream it has begun anew */
  lost(from: PeerId, isNewStream: boolean): void {
    const partner = this.#partners.get(from);
    if (isNewStream && (partner?.hasEnded ?? true)) return;
    this.#deps.gap();
    // Without known topics, this server has left out no broadcast for that server's programs.
    this.#tell(from, true, partner?.topics != null);
    Object.assign(this.#partners.get(from) ?? {}, { topics: null, telling: null });
  }

  /** Compares the servers with those before. */
  serversChanged(): void {
    const { roster, self } = this.#deps;
    const before = this.#servers;
    const servers = roster.members.ok ? roster.members.value : [];
    this.#servers = new Map(servers.map((server) => [server.peerId, server]));
    for (const peer of new Set([...before.keys(), ...this.#servers.keys()])) {
      if (peer !== self) this.#serverChanged(peer, before.get(peer), this.#servers.get(peer));
    }
  }

  #serverChanged(peer: PeerId, was?: ClusterMember, is?: ClusterMember): void {
    const { directory, gap, broke } = this.#deps;
    const isSameRun = was?.health === is?.health && was?.startedAt === is?.startedAt;
    if (isSameRun) return;
    if (was?.health === 'alive') {
      if (this.#partners.get(peer)?.hasEnded === false) gap();
      broke(was.name);
    }
    if (is?.health === 'alive') {
      directory.serverBack(peer);
      if (this.#isActive || this.#partners.has(peer))
        this.#tell(peer, true, was?.health === 'dead');
      return;
    }
    // A server that was cut off may have sent broadcasts until now.
    if (was?.health === 'dead' && is?.health !== 'dead' && this.#isActive) gap();
    if (is?.health !== 'unknown') directory.serverLost(peer);
    if (is === undefined) this.#partners.delete(peer);
    // A server that has failed may still run and send, so a barrier must not count it as answered.
    if (is === undefined || is.health === 'left') {
      for (const answer of [...this.#barriers.values()]) answer(peer);
    }
  }

  #noticed(from: PeerId, notice: Notice, user: string | undefined): void {
    const { directory, gap, broke } = this.#deps;
    const partner = this.#partnerOf(from);
    const { telling } = partner;
    if (notice.type === 'all') {
      const unnamed = new Set(directory.at(from).keys());
      Object.assign(partner, { topics: null, hasEnded: false });
      partner.telling = { topics: new Set(), unnamed };
      if (notice.isAfterLoss) gap();
      if (notice.wantsAnswer) this.#tell(from, false, notice.isAfterLoss);
    } else if (notice.type === 'complete' && telling !== null) {
      Object.assign(partner, { topics: telling.topics, telling: null });
      for (const name of telling.unnamed) directory.delete(from, name);
    } else if (notice.type === 'program') {
      telling?.unnamed.delete(notice.entry.name);
      directory.set(from, { ...notice.entry, user });
    } else if (notice.type === 'forgotten') directory.delete(from, notice.name);
    else if (notice.type === 'topic') {
      if (notice.isWanted && telling === null) this.#markNew(notice.topic);
      (telling?.topics ?? partner.topics)?.[notice.isWanted ? 'add' : 'delete'](notice.topic);
    } else if (notice.type === 'broke') {
      if (notice.broadcasts) gap();
      if (notice.calls) broke(notice.name);
    }
  }

  /** Tells a server all programs and topics. */
  #tell(peer: PeerId, wantsAnswer: boolean, isAfterLoss: boolean): void {
    const { directory, self } = this.#deps;
    if (peer === self) return;
    this.flush();
    this.#partnerOf(peer);
    const notices: Notice[] = [{ type: 'all', wantsAnswer, isAfterLoss }];
    // The programs of one user share a message.
    for (const entries of Map.groupBy(directory.at(self).values(), ({ user }) => user).values()) {
      for (const entry of entries) notices.push({ type: 'program', entry });
    }
    if (this.#flood === 'none') {
      for (const topic of this.#topics.keys())
        notices.push({ type: 'topic', topic, isWanted: true });
      notices.push({ type: 'complete' });
    }
    this.#send([peer], notices);
    // The question of a barrier may be among what was lost.
    if (this.#isActive) this.#ask([peer], false);
  }

  #left(count: number): void {
    this.#backlog -= count;
    if (this.#backlog > 0 || this.#flood !== 'lasts') return;
    this.#flood = 'pause';
    this.#deps.clock.after(floodMillis, () => {
      this.#flood = 'none';
      this.retell();
    });
  }

  #markNew(topic: string): void {
    const now = this.#deps.clock.monotonicMillis();
    this.#recent.delete(topic);
    this.#recent.set(topic, now);
    for (const [oldest, atMillis] of this.#recent) {
      if (now - atMillis < newMillis) break;
      this.#recent.delete(oldest);
    }
  }

  #partnerOf(peer: PeerId): Partner {
    const make = () => ({ topics: null, telling: null, hasEnded: false });
    return this.#partners.getOrInsertComputed(peer, make);
  }

  /** Asks servers for an answer, as a call with the empty topic. @returns its id */
  #ask(peers: readonly PeerId[], isLast: boolean): number {
    if (this.#firstId === 0) this.#lastId = this.#firstId = 1 + (this.#deps.rng.uint32() >>> 1);
    const message = this.#message('call', ++this.#lastId, new Uint8Array(Number(isLast)));
    this.#deps.messenger.send(peers, { message });
    return this.#lastId;
  }

  #send(
    peers: readonly PeerId[],
    notices: readonly Notice[],
    left?: (count: number) => void,
  ): void {
    for (const { notices: part, user } of batchesOf(notices)) {
      const message = { ...this.#message('broadcast', 0, noticesCodec.encode(part)), user };
      this.#deps.messenger.send(peers, { message, done: () => left?.(part.length) });
    }
  }

  #message(kind: Message['kind'], id: number, data: Uint8Array = new Uint8Array()): Message {
    return { sender: '', kind, id, topic: '', data };
  }

  get #runningPartners(): readonly PeerId[] {
    return this.running.filter((peer) => this.#partners.has(peer));
  }

  #peers(isWanted: (server: ClusterMember) => boolean): readonly PeerId[] {
    const { members } = this.#deps.roster;
    return members.ok ? members.value.filter(isWanted).map(({ peerId }) => peerId) : [];
  }
}

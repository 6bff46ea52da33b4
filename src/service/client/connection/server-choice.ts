/**
 * Moves the client to a better server: away from a server that asks its clients to leave, to the
 * leader for requests that only the leader can answer, or to a much nearer one. The choice is made
 * by the status of the server in use, which also tells the members' addresses. The client asks for
 * the status again when that server reports a change, or is silent while only follows are open, or
 * while there may be a better server. Source: docs/adr/0024.
 *
 * A server without a leader sends other connections away, but keeps one that carries messages,
 * because those work without a majority. Such a connection moves only to a server that has a
 * leader, and so a majority.
 *
 * Invariant: the stream in use serves until the next one is open. So a move that fails does no
 * harm: any server accepts any request. The writes in flight are answered before a move, unless
 * that takes long, so that none is repeated.
 */

import { Backoff } from '../../../core/base/backoff.ts';
import { afterEvents, type Timer } from '../../../core/base/clock.ts';
import type { Rng } from '../../../core/base/rng.ts';
import { isFit, ownMember, shouldBeLeft } from '../../../core/wire/status/fit-members.ts';
import { methods, responseOf, statusOf } from '../../proto/client/api.ts';
import type { ClusterStatus, MemberStatus } from '../../proto/client/client-messages.ts';
import type { ClientSettings } from '../options.ts';
import type { Receiver, Reply } from './connection.ts';
import type { LinkUserDeps, Sought } from './link.ts';
import type { Session } from './session.ts';
import type { Targets } from './targets.ts';

const probeEveryMillis = 2000;
/**
 * The pause between two status requests is this long for each client of the server, because a
 * status costs a server as much as several writes. A silent server is asked sooner.
 */
const probeMillisEach = 100;
const probeMillisMax = 30_000;
const silentMillisMax = 1500;
/** A client that needed the leader within this time has a reason to move there. */
const leaderWantedMillis = 10_000;
/**
 * If the client has to leave a server within this time after moving there, the move counts as
 * failed. That server may have too many clients.
 */
const stayMillisMin = 5000;
/** The pauses after failed moves for one goal, milliseconds. */
const moveBackoff = new Backoff(4000, 300_000);
/**
 * A move to a better server is delayed at random, by up to this time for each client that may move
 * too. Nothing waits for a move, and each costs a handshake: at this rate, the leader spends a few
 * percent of its time on handshakes.
 */
const moveMillisEach = 30;
const moveMillisMax = 60_000;
/**
 * Two servers count as equally near if their round trips differ by less than this. A server that is
 * nearer by more is better than the leader: it forwards requests on an open connection, and its
 * stale reads are fast.
 */
const sameDistanceMillis = 25;
/** How long a move waits for the writes in flight: the three round trips of a write through a
 * follower, and time for the disks. A server that stops waits 250 ms for its clients. */
const drainRoundTrips = 3;
const drainMillis = 100;

/** A server counts as lacking a majority after this time without a leader, milliseconds. Most
 * elections are shorter. */
const leaderlessMillisMin = 1000;

/**
 * The reasons to move to another server, the most important first: the server asks the client to
 * leave, the client needs the leader, or the server is far away.
 */
const goals = ['away', 'leader', 'near'] as const;

type Goal = (typeof goals)[number];

/** The parts of the client that `ServerChoice` uses. */
export interface ServerChoiceDeps extends LinkUserDeps {
  readonly targets: Targets;
  /** Whether the link carries a program's messages. Those are lost when their server stops, and
   * miss the majority when it is cut off, so the link then searches until it has a better server.
   * @default false */
  readonly carriesMessages?: boolean;
  /** The writes that a move waits for. @default the link carries none */
  readonly session?: Pick<Session, 'drain'>;
}

/** Chooses the server of one client, and moves the client there. */
export class ServerChoice implements Receiver {
  readonly kind = 'probe';
  readonly #settings: ClientSettings;
  readonly #deps: ServerChoiceDeps;
  #askedMillis = Number.NEGATIVE_INFINITY;
  /** The least time from one status request to the next. The next is sent only if `#isOutdated`. */
  #restMillis = probeEveryMillis;
  #isOutdated = true;
  #probeId = 0;
  /** How long the server in use took to answer the last status request, milliseconds. */
  #answerMillis = 0;
  /**
   * The estimated round trip to the server in use: the shortest of the times to connect and to
   * answer a status request. A busy server delays only replies, and a slow DNS lookup only the
   * connection.
   */
  #roundTripMillis = 0;
  #askedLeaderMillis = Number.NEGATIVE_INFINITY;
  /** The last status from the server in use. */
  #status: ClusterStatus | null = null;
  #isAskedToLeave = false;
  /** Whether the server in use has said that it is about to stop. */
  #isStopping = false;
  /** Whether the client has left its last server because that is about to stop. */
  #hasLeftStopping = false;
  #pause: Timer | null = null;
  #seeking: AbortController | null = null;
  /** When and why this class moved the client to the server in use; null: it did not. */
  #adopted: { readonly goal: Goal; readonly atMillis: number } | null = null;
  /**
   * For each reason to move: the number of failed moves in a row, and the earliest time of the
   * next.
   */
  readonly #failures = new Map<Goal, { readonly count: number; readonly untilMillis: number }>();

  constructor(settings: ClientSettings, deps: ServerChoiceDeps) {
    this.#settings = settings;
    this.#deps = deps;
  }

  /** Whether the server in use has said that it has had no leader for some time. */
  get lacksMajority(): boolean {
    return (this.#status?.self.leaderless?.millis ?? 0) >= leaderlessMillisMin;
  }

  /** Called when a new stream is open: asks the new server for its status, usually at once. */
  opened(): void {
    this.#probeId = 0;
    this.#roundTripMillis = this.#deps.link.connectMillis;
    // A server that stops may lead for a moment longer. A status from that time would send the
    // client back there, and would delay the writes that have waited for the move.
    if (this.#hasLeftStopping && !this.#deps.carriesMessages) this.#isOutdated = true;
    else this.#ask();
  }

  /**
   * Called when the stream has ended.
   * @param isMove the client has moved to another server by choice, and has not lost its server
   */
  closed(isMove: boolean): void {
    const [adopted, isForced] = [this.#adopted, !isMove || this.#isAskedToLeave];
    this.#hasLeftStopping = isMove && this.#isStopping;
    this.#adopted = null;
    this.#isAskedToLeave = false;
    this.#isStopping = false;
    this.#probeId = 0;
    this.#status = null;
    this.#restMillis = probeEveryMillis;
    this.#endPause();
    if (!isMove) {
      this.#seeking?.abort();
      this.#seeking = null;
    }
    if (adopted === null || !isForced) return;
    const stayMillis = this.#deps.clock.monotonicMillis() - adopted.atMillis;
    if (stayMillis < stayMillisMin) this.#moveFailed(adopted.goal);
    else this.#failures.delete(adopted.goal);
  }

  /** The server in use still serves, but asks the client to move. */
  askedToLeave(isStopping: boolean): void {
    this.#isAskedToLeave = true;
    this.#isStopping = isStopping;
    // In a deploy, one server after the other stops. A pause would make the client miss this move.
    if (isStopping) this.#failures.delete('away');
    this.#endPause();
    this.#ask();
    if (this.#deps.carriesMessages) this.#considerMoving();
  }

  /** The server in use reports that its status has changed. */
  statusChanged(): void {
    this.#isOutdated = true;
  }

  /** Called regularly while the client has something open. */
  check(nowMillis: number): void {
    const { progress } = this.#deps.link;
    // Only an idle stream needs a probe: a call that awaits its reply detects a dead server itself.
    const isSilent = progress?.isWaiting === false && progress.silentMillis > silentMillisMax;
    if (isSilent && nowMillis - this.#askedMillis >= probeEveryMillis) this.#ask();
    else this.#askIfOutdated(nowMillis);
  }

  /** Called for each request that only the leader can answer. */
  askedLeader(nowMillis: number): void {
    const isNewNeed = nowMillis - this.#askedLeaderMillis >= leaderWantedMillis;
    this.#askedLeaderMillis = nowMillis;
    if (isNewNeed) this.#considerMoving();
    // Look for the leader now, because short calls may end before the next tick.
    this.#askIfOutdated(nowMillis);
  }

  replied({ error, response }: Reply): void {
    this.#probeId = 0;
    if (error !== null) return;
    const status = statusOf(responseOf(methods.status.responseType, response));
    const { targets, clock, link } = this.#deps;
    this.#answerMillis = clock.monotonicMillis() - this.#askedMillis;
    this.#roundTripMillis = Math.min(this.#roundTripMillis, this.#answerMillis);
    this.#status = status;
    const { self, leader } = status;
    // A program must learn soon that its server is cut off, however many clients that has.
    const clients = this.#deps.carriesMessages ? 0 : self.clients;
    const sharedMillis = Math.min(clients * probeMillisEach, probeMillisMax);
    this.#restMillis = Math.max(probeEveryMillis, leader === null ? 0 : sharedMillis);
    const mayLead = this.#settings.preferLeader && leader?.memberId !== self.memberId;
    this.#isOutdated = leader === null || mayLead || this.#isFar || this.#isAskedToLeave;
    // `link.address` counts as the server's own only if it is the single member. Otherwise it may
    // be the address of a load balancer, which leads to all servers.
    const ownAddresses = ownMember(status)?.addresses ?? [];
    const isAlone = status.members.length <= 1;
    link.serverAddresses = isAlone ? [link.address, ...ownAddresses] : ownAddresses;
    targets.learn(addressesOf(status.members), status.configurationIndex);
    targets.avoid(addressesOf(status.members.filter(({ drained }) => drained)));
    this.#considerMoving();
  }

  #askIfOutdated(nowMillis: number): void {
    if (!this.#isOutdated || nowMillis - this.#askedMillis < this.#restMillis) return;
    if (this.#deps.link.progress?.isOverloaded === false) this.#ask();
  }

  #ask(): void {
    const { link, clock } = this.#deps;
    if (!link.isOpen || this.#probeId !== 0) return;
    this.#askedMillis = clock.monotonicMillis();
    this.#isOutdated = true;
    this.#probeId = link.expect(this);
    link.post({ id: this.#probeId, method: methods.status.name });
  }

  #endPause(): void {
    this.#pause?.cancel();
    this.#pause = null;
  }

  /** Moves to a better server after a random delay, if a reason holds both before and after it. */
  #considerMoving(): void {
    const status = this.#status;
    if (this.#deps.carriesMessages) return this.#deps.link.seek(this.#soughtForMessages);
    if (status === null || this.#pause || this.#seeking) return;
    const { rng, clock } = this.#deps;
    const nowMillis = clock.monotonicMillis();
    const wantsLeader = nowMillis - this.#askedLeaderMillis < leaderWantedMillis;
    const goal = goals.find((one) => {
      const isDue = nowMillis >= (this.#failures.get(one)?.untilMillis ?? 0);
      return isDue && (one !== 'leader' || wantsLeader) && this.#candidates(one).length > 0;
    });
    if (goal === undefined) return;
    // Leaving needs no random delay, because a server asks only a few clients at a time to leave.
    const delayMillis = goal === 'away' ? 0 : rng.below(arrivalMillis(status) + 1);
    this.#pause = clock.after(delayMillis, () => {
      this.#pause = null;
      const members = this.#candidates(goal);
      if (members.length > 0) void this.#seek(goal, addressesOf(toTry(goal, members, rng)));
    });
  }

  get #soughtForMessages(): Sought | null {
    const status = this.#status;
    const own = status && ownMember(status);
    const hasOthers = status?.members.some((one) => one !== own && isFit(one));
    if (this.#isStopping || (this.#mustGo && hasOthers)) return 'other';
    return this.lacksMajority ? 'led' : null;
  }

  /** Whether the server in use has asked the client to leave, and still has its reason. */
  get #mustGo(): boolean {
    const hasReason = this.#status !== null && shouldBeLeft(this.#status);
    return this.#isStopping || (this.#isAskedToLeave && hasReason);
  }

  /** The members that are worth a try for this goal; none if the server in use meets it. */
  #candidates(goal: Goal): readonly MemberStatus[] {
    const status = this.#status;
    if (status === null) return [];
    const { link, targets } = this.#deps;
    const own = ownMember(status);
    // Servers that the client has just tried are left out. They may reject its requests again.
    const isBad = (address: string): boolean =>
      address === link.address || targets.isTried(address);
    const others = status.members.filter((one) => one !== own && !one.addresses.some(isBad));
    if (goal === 'away') return this.#mustGo ? others.filter(isFit) : [];
    if (goal === 'leader') {
      const leader = this.#settings.preferLeader ? status.leader?.memberId : null;
      return others.filter(({ memberId, drained }) => memberId === leader && !drained);
    }
    return this.#isFar ? others.filter(isFit) : [];
  }

  get #isFar(): boolean {
    return this.#settings.preferNear && this.#roundTripMillis > sameDistanceMillis;
  }

  /**
   * Tries these addresses in order, and moves to the first that accepts a TCP connection soon
   * enough for the goal. Slower servers are given up before the TLS handshake.
   */
  async #seek(goal: Goal, addresses: readonly string[]): Promise<void> {
    const { clock, link, session } = this.#deps;
    const prepare = (move: () => void): void => {
      if (session === undefined) move();
      else session.drain(drainRoundTrips * this.#roundTripMillis + drainMillis, move);
    };
    const connectMillisMax = {
      away: this.#settings.dialTimeoutMillis,
      leader: this.#answerMillis + sameDistanceMillis,
      near: this.#roundTripMillis - sameDistanceMillis,
    }[goal];
    for (const address of addresses) {
      const attempt = new AbortController();
      this.#seeking = attempt;
      const late = afterEvents(clock, connectMillisMax, () => attempt.abort());
      const isThere = await link
        .reach(address, { signal: attempt.signal, accepted: () => late.cancel(), prepare })
        .catch(() => false);
      late.cancel();
      if (this.#seeking !== attempt) return;
      this.#seeking = null;
      if (!isThere) continue;
      this.#adopted = { goal, atMillis: clock.monotonicMillis() };
      return;
    }
    this.#moveFailed(goal);
  }

  /** Notes a failed move, and doubles the wait before the next move for this goal. */
  #moveFailed(goal: Goal): void {
    const count = (this.#failures.get(goal)?.count ?? 0) + 1;
    const untilMillis = this.#deps.clock.monotonicMillis() + moveBackoff.after(count);
    this.#failures.set(goal, { count, untilMillis });
  }
}

/** The time over which the clients of all other servers spread their moves to one server. */
function arrivalMillis({ self, members }: ClusterStatus): number {
  const clients = self.clients * Math.max(1, members.length - 1);
  return Math.min(clients * moveMillisEach, moveMillisMax);
}

/** The members in a random order. In the search for a nearer server, only one of each zone. */
function toTry(goal: Goal, members: readonly MemberStatus[], rng: Rng): readonly MemberStatus[] {
  const shuffled: MemberStatus[] = [];
  for (const member of members) shuffled.splice(rng.below(shuffled.length + 1), 0, member);
  if (goal !== 'near') return shuffled;
  return [...new Map(shuffled.map((one) => [one.zone ?? one.memberId, one])).values()];
}

function addressesOf(members: readonly MemberStatus[]): readonly string[] {
  return members.flatMap(({ addresses }) => addresses);
}

/**
 * Requests the cluster's status from the server in use. From it, the client learns the members'
 * addresses and the number of clients. If it makes requests that only the leader can answer, it
 * moves to the leader. The status also shows that a server is alive while only follows are open,
 * which may be silent. Nothing depends on the replies: any server accepts any request.
 */

import type { Clock, Timer } from '../../base/clock.js';
import type { Rng } from '../../base/rng.js';
import type { ClientDialer } from '../../network/transport.js';
import { methods, responseOf, statusOf } from '../../wire/client/api.js';
import type { ClusterStatus } from '../../wire/client/client-messages.js';
import type { ClientSettings } from '../options.js';
import type { Link, Receiver, Reply } from './link.js';
import type { Targets } from './search.js';

const probeEveryMillis = 2000;
/** A status costs a server as much as several writes. So a client waits longer if the server has
 * many clients. It does not if a keepalive of the server is late. */
const probeMillisEach = 100;
const probeMillisMax = 30_000;
const silentMillisMax = 1500;
/** A client that needed the leader within this time has a reason to move there. */
const leaderWantedMillis = 10_000;
/** If the client leaves a leader within this time, the move has failed: the leader may be full. */
const stayMillisMin = 5000;
const vainMillisFirst = 4000;
const vainMillisMax = 300_000;
/** Moves are spread over time. Nothing waits for them, and each costs both ends a handshake: the
 * leader spends a few percent of its time on them. */
const moveMillisEach = 30;
const moveMillisMax = 60_000;
/** A client does not move to a leader that is this much farther away than the server in use: that
 * server forwards requests on an open connection, and its stale reads stay fast. */
const fartherMillisMax = 25;

/** What the leader finder works with. */
export interface LeaderFinderDeps {
  readonly link: Link;
  readonly clock: Clock;
  readonly dialer: ClientDialer;
  readonly targets: Targets;
  readonly rng: Rng;
}

/** Finds the leader and moves the client there. */
export class LeaderFinder implements Receiver {
  readonly manner = 'probe';
  readonly #settings: ClientSettings;
  readonly #deps: LeaderFinderDeps;
  #askedMillis = Number.NEGATIVE_INFINITY;
  #awaits = 0;
  /** How long the last reply of the server in use took. */
  #answerMillis = 0;
  #askedLeaderMillis = Number.NEGATIVE_INFINITY;
  /** The last status from the server in use. */
  #status: ClusterStatus | null = null;
  #pause: Timer | null = null;
  #seeking: AbortController | null = null;
  /** When this class moved the client to the server in use; null: it did not. */
  #adoptedMillis: number | null = null;
  /** Failed moves in a row. */
  #movesInVain = 0;
  #notBeforeMillis = 0;

  constructor(settings: ClientSettings, deps: LeaderFinderDeps) {
    this.#settings = settings;
    this.#deps = deps;
  }

  /** A new stream is open: asks at once. */
  opened(): void {
    this.#awaits = 0;
    this.#ask();
  }

  /** @param isMove whether the client has moved to another server, and lost none. */
  closed(isMove: boolean): void {
    this.#awaits = 0;
    this.#status = null;
    this.#pause?.cancel();
    this.#pause = null;
    if (isMove) return;
    this.#seeking?.abort();
    this.#seeking = null;
    if (this.#adoptedMillis === null) return;
    const nowMillis = this.#deps.clock.monotonicMillis();
    if (nowMillis - this.#adoptedMillis < stayMillisMin) this.#movedInVain(nowMillis);
    else this.#movesInVain = 0;
    this.#adoptedMillis = null;
  }

  /** Called regularly while the client has something open. */
  check(nowMillis: number): void {
    const ageMillis = nowMillis - this.#askedMillis;
    if (ageMillis < probeEveryMillis) return;
    const { self, leader = null } = this.#status ?? {};
    const sharedMillis = Math.min((self?.clients ?? 0) * probeMillisEach, probeMillisMax);
    const isWell = leader !== null && this.#deps.link.silentMillis <= silentMillisMax;
    if (ageMillis >= sharedMillis || !isWell) this.#ask();
  }

  /** Called for each request that only the leader can answer. */
  askedLeader(nowMillis: number): void {
    const isNews = nowMillis - this.#askedLeaderMillis >= leaderWantedMillis;
    this.#askedLeaderMillis = nowMillis;
    if (isNews) this.#considerMoving(nowMillis);
    // Look for the leader now, because short calls may end before the next tick.
    const { leader = null, self } = this.#status ?? {};
    if (leader === null || leader.memberId !== self?.memberId) this.check(nowMillis);
  }

  replied({ error, response }: Reply): void {
    this.#awaits = 0;
    if (error !== null) return;
    const status = statusOf(responseOf(methods.status.responseType, response));
    const { targets, clock } = this.#deps;
    this.#answerMillis = clock.monotonicMillis() - this.#askedMillis;
    this.#status = status;
    const addresses = status.members.flatMap((member) => [...member.addresses]);
    targets.learn(addresses, status.configurationIndex);
    this.#considerMoving(clock.monotonicMillis());
  }

  #ask(): void {
    const { link, clock } = this.#deps;
    if (!link.isOpen || this.#awaits !== 0) return;
    this.#askedMillis = clock.monotonicMillis();
    this.#awaits = link.expect(this);
    link.post({ id: this.#awaits, method: methods.status.name });
  }

  /** Moves to the leader after a random delay, if this client needs it and uses another server. */
  #considerMoving(nowMillis: number): void {
    if (!this.#settings.preferLeader || this.#status === null) return;
    if (this.#pause || this.#seeking || nowMillis < this.#notBeforeMillis) return;
    if (nowMillis - this.#askedLeaderMillis >= leaderWantedMillis) return;
    const { rng, clock } = this.#deps;
    if (this.#leaderAddresses().length === 0) return;
    this.#pause = clock.after(rng.below(arrivalMillis(this.#status) + 1), () => {
      this.#pause = null;
      const addresses = this.#leaderAddresses();
      if (addresses.length > 0) void this.#seek(addresses);
    });
  }

  /** The leader's addresses, if the client uses another server and a move is worth a try. */
  #leaderAddresses(): readonly string[] {
    const { link, targets } = this.#deps;
    const addresses = this.#status === null ? [] : leaderElsewhere(this.#status);
    // Do not return to a leader that has just failed, before another server was tried. It may
    // reject the requests of this client.
    const isBad = addresses.includes(link.address) || addresses.some((one) => targets.isTried(one));
    return isBad ? [] : addresses;
  }

  /** Dials the leader. The stream in use continues to serve until the new one is open. */
  async #seek(addresses: readonly string[]): Promise<void> {
    const { clock, dialer, link } = this.#deps;
    const attempt = new AbortController();
    this.#seeking = attempt;
    try {
      for (const address of addresses) {
        const dialledMillis = clock.monotonicMillis();
        let isFar = false;
        const accepted = (): void => {
          const tookMillis = clock.monotonicMillis() - dialledMillis;
          isFar = tookMillis > this.#answerMillis + fartherMillisMax;
          if (isFar) attempt.abort();
        };
        const isThere = await dialer
          .dial(address, attempt.signal, accepted)
          .then((stream) => link.adopt(stream, address, attempt.signal))
          .then(
            () => true,
            () => false,
          );
        if (isFar) break;
        if (attempt.signal.aborted) return;
        if (!isThere) continue;
        this.#adoptedMillis = clock.monotonicMillis();
        return;
      }
      if (this.#seeking === attempt) this.#movedInVain(clock.monotonicMillis());
    } finally {
      if (this.#seeking === attempt) this.#seeking = null;
    }
  }

  /** Waits longer after each failed move, because the leader may be full. */
  #movedInVain(nowMillis: number): void {
    const waitMillis = Math.min(vainMillisFirst * 2 ** this.#movesInVain, vainMillisMax);
    this.#movesInVain = Math.min(this.#movesInVain + 1, 16);
    this.#notBeforeMillis = nowMillis + waitMillis;
  }
}

/** The time over which the clients of all other servers spread their moves to the leader. */
function arrivalMillis({ self, members }: ClusterStatus): number {
  const clients = (self.clients ?? 0) * Math.max(1, members.length - 1);
  return Math.min(clients * moveMillisEach, moveMillisMax);
}

/** The leader's addresses, if it is not the server that answered. */
function leaderElsewhere(status: ClusterStatus): readonly string[] {
  const { leader, members, self } = status;
  if (!leader || leader.memberId === self.memberId) return [];
  return members.find((member) => member.memberId === leader.memberId)?.addresses ?? [];
}

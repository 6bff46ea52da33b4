/**
 * Runs the first start after a restore from a backup (rules/restored-start.ts), in the rounds of
 * cluster-formation.ts. Until the runner ends, this server is in no cluster, and serves no data.
 *
 * Invariant: this server's group (the names of the restored servers that it has heard of) is on
 * disk before a handshake reports the group, and no step is taken during the write.
 */

import type { RestoredReport } from '../../transport/messages/handshake.ts';
import type { PeerId } from '../../transport/transport.ts';
import type { Seeds } from '../discovery/seeds.ts';
import type { JoinDeps } from '../join/join-deps.ts';
import type { Sighting } from './rules/first-start-io.ts';
import { placeOf } from './rules/first-start-words.ts';
import { hasSameBackup, type ReachedServer, restoredStep } from './rules/restored-start.ts';
import { seedsIn } from './rules/seed-count.ts';

/** The time between two decisions of a restored server, milliseconds. A start takes about four. */
const stepMillis = 200;

/** How long a restored server without PEERS looks for other servers before its first decision,
 * milliseconds. mDNS needs about a second. */
const searchMillis = 1500;

/** What the first start after a restore needs of the server. */
export interface RestoredPlan {
  /** The setting EXPECT: how many servers must be found before the cluster starts; null: not
   * set. */
  readonly expect: number | null;
  /** Writes the names of the known restored servers to the data directory, durably. If the write
   * fails, the process ends. */
  readonly saveGroup: (group: readonly string[], saved: () => void) => void;
  /** Called when this server is to start the restored cluster in its data directory. */
  readonly start: () => void;
  /**
   * Called when this server is to join another server's cluster instead of starting its own.
   * @param addresses those of the servers that this server has reached
   */
  readonly join: (clusterId: string, addresses: readonly string[]) => void;
}

/** Decides with the other restored servers whether this server starts the cluster or joins it. */
export class RestoredStartRunner {
  /** Describes in one line what this restored server waits for. */
  waitingFor = 'other restored servers';
  /** Whether this server only waits for servers that are not started yet, and not for an
   * operator. */
  isEarly = true;
  readonly #plan: RestoredPlan;
  readonly #seeds: Seeds;
  readonly #deps: JoinDeps;
  /** When the next step is due, by the time of the sightings. Infinite during a step. */
  #stepAtMillis: number;

  constructor(plan: RestoredPlan, seeds: Seeds, deps: JoinDeps) {
    this.#plan = plan;
    this.#seeds = seeds;
    this.#deps = deps;
    this.#stepAtMillis = seeds.areGiven ? stepMillis : searchMillis;
  }

  /** Takes the next step, if it is due. */
  step(sightings: readonly Sighting[], nowMillis: number): void {
    if (nowMillis < this.#stepAtMillis) return;
    this.#stepAtMillis = Number.POSITIVE_INFINITY;
    const { peers, log } = this.#deps;
    const own = peers.self.restored as RestoredReport;
    const seeds = seedsIn(sightings);
    const reached = reachedServers(sightings, seeds);
    this.#introduce(reached, own);
    const unanswered = seeds.flatMap((seed) => {
      const { dial, problem = 'no answer yet' } = seed;
      return dial === 'accepted' || dial === 'ownKey' ? [] : `${placeOf(seed)}: ${problem}`;
    });
    const step = restoredStep({
      name: peers.self.name,
      own,
      expect: this.#plan.expect,
      unanswered: [...this.#seeds.problems, ...unanswered],
      servers: [...reached.values()],
    });
    if (step.kind === 'start') return this.#plan.start();
    if (step.kind === 'join') {
      const addresses = [...reached.keys()].flatMap((peer) => peers.addressesOf(peer));
      return this.#plan.join(step.clusterId, addresses);
    }
    if (step.kind === 'report') {
      return this.#plan.saveGroup(step.group, () => {
        peers.reportRestored({ ...own, group: step.group });
        this.#stepAtMillis = 0;
      });
    }
    this.#stepAtMillis = nowMillis + stepMillis;
    const { waitingFor } = step;
    const line = step.kind === 'conflict' ? `an operator, because ${waitingFor}` : waitingFor;
    if (line === this.waitingFor) return;
    this.waitingFor = line;
    this.isEarly = step.kind !== 'conflict';
    if (this.isEarly) log.info({ waitingFor }, 'restored; looking for other restored servers');
    else log.error({ reason: waitingFor }, 'the restored cluster cannot start');
  }

  /** Keeps links to the servers that may have the same backup, and tells each restored server the
   * addresses of the others. All must reach one another, even if PEERS names only some. */
  #introduce(reached: ReadonlyMap<PeerId, ReachedServer>, own: RestoredReport): void {
    const { peers, send } = this.#deps;
    const located = (which: (clusterId: string | null) => boolean) =>
      [...reached]
        .filter(([, { clusterId }]) => which(clusterId))
        .map(([peerId]) => ({ peerId, addresses: peers.addressesOf(peerId) }));
    peers.keepForNow(located((id) => id === null || hasSameBackup(id, own.clusterId)));
    for (const [peer, { restored }] of reached) {
      if (restored !== null) send(peer, { type: 'peers', peers: located((id) => id === null) });
    }
  }
}

/** The servers that have a link to this server, or have answered at a dialled address. */
function reachedServers(sightings: readonly Sighting[], seeds: readonly Sighting[]) {
  const reached = new Map<PeerId, ReachedServer>();
  for (const { peer, handshake, isLinked, dial } of sightings) {
    if (!peer || !handshake || !(isLinked || dial === 'accepted')) continue;
    const { name, restored = null } = handshake;
    const clusterId = handshake.clusterId ?? handshake.formerClusterId ?? null;
    const answered = sightings.find((one) => one.peer === peer && one.cluster?.relation);
    const knowsName = answered ? answered.cluster?.relation !== 'nameFree' : null;
    const isSeed = seeds.some((one) => one.peer === peer);
    reached.set(peer, { name, clusterId, knowsName, restored, isSeed });
  }
  return reached;
}

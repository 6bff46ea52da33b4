/**
 * Samples once a second what a member has to report about itself, beyond gossip's own measurements,
 * and puts the values into its gossip record. The interval limits the cost: each change sends a
 * signed record to every server.
 */

import type { BaseDeps } from '../../base/base-deps.ts';
import type { Timer } from '../../base/clock.ts';
import type { MemberId } from '../../raft/types.ts';
import type { ScrubReport } from '../../replica/health/scrub-report.ts';
import type { ReplicaView } from '../../replica/replica-ports.ts';
import type { WriteTimes } from '../../storage/log/log-store.ts';
import {
  type MemberRecord,
  standbysMax,
  unlinkedMax,
} from '../../transport/messages/member-record.ts';
import type { DiskFitness } from '../../wire/status/problems.ts';
import type { MembershipRunner } from '../membership/membership-runner.ts';
import type { Gossip } from './gossip.ts';

/** The interval between two samples of this member's disk and round-trip times, milliseconds. */
const sampleMillis = 1000;

/** The round trip to a majority is estimated from this many samples, so that a passing delay does
 * not move the leadership. */
const roundTripSamples = 30;

/** A leader whose event loop is this late cannot measure its distance, milliseconds. */
const starvedMillis = 64;

/** A measured time is published again only when it has changed by both this share and this many
 * milliseconds. */
const changeMin = { share: 0.2, millis: 4 } as const;

export interface SelfReportDeps extends BaseDeps {
  readonly gossip: Pick<Gossip, 'disk' | 'updateRecord'> & {
    readonly clock: Pick<Gossip['clock'], 'look'>;
  };
  /** How late the event loop runs, milliseconds. */
  readonly loopDelayMillis: () => number;
  /**
   * The time of the newest backup that this server knows, and why its backups fail, if they do.
   * @default the server takes no backups
   */
  readonly backups?: (() => Pick<MemberRecord, 'backupAt' | 'backupError'>) | undefined;
  /**
   * A summary of the settings that should be equal on all servers (`MemberRecord.settings`).
   * @default not reported
   */
  readonly settings?: string | undefined;
  /** Whether another cluster of the same name looks for a member at this server. @default no */
  readonly isMissed?: () => boolean;
  /** Returns this server's replica; null: the server is in no cluster yet. */
  readonly replica: () => Reported | null;
}

/** The parts of a replica that `SelfReport` reads. */
type Reported = Pick<ReplicaView, 'writeTimes' | 'durableTerm' | 'stoppage'> & {
  readonly membership: Pick<
    MembershipRunner,
    'isLeading' | 'unhealthy' | 'standbys' | 'hasLearners'
  >;
  readonly roundTrips: Pick<ReplicaView['roundTrips'], 'links'>;
  readonly alarm: Pick<ReplicaView['alarm'], 'line'>;
  readonly fullMembers: Pick<ReplicaView['fullMembers'], 'sample'>;
  readonly snapshots: { readonly scrub: Pick<ScrubReport, 'isUnfitToLead'> };
};

export class SelfReport {
  readonly #deps: SelfReportDeps;
  readonly #disk = new SlowDiskDetector();
  #logged: DiskFitness = 'well';
  #writeMillis = 0;
  /** The recent samples of the round trip to a majority, milliseconds: as `measured`, and as
   * `distance`, which leaves out the delay of this process. */
  #roundTrips: readonly { readonly measured: number; readonly distance: number }[] = [];
  #majorityMillis: number | undefined;
  /** The members without a link at the last sample, and those of them that are reported. */
  #lacked: readonly MemberId[] = [];
  #unlinked: readonly MemberId[] = [];
  #timer: Timer | null = null;

  constructor(deps: SelfReportDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#timer = this.#deps.clock.after(sampleMillis, () => {
      this.#sample();
      this.start();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Takes back the report of a missing link at once. Until the next sample, `can-stop` would
   * otherwise refuse the next step of a rolling restart. */
  linkUp(): void {
    if (this.#unlinked.length === 0) return;
    const { unlinked = [] } = this.#deps.replica()?.roundTrips.links() ?? {};
    this.#unlinked = this.#unlinked.filter((id) => unlinked.includes(id));
    this.#deps.gossip.updateRecord({ unlinked: this.#unlinked });
  }

  #sample(): void {
    this.#deps.gossip.clock.look();
    const replica = this.#deps.replica();
    if (replica === null) return;
    this.#sampleDisk(replica);
    const { gossip, backups, settings } = this.#deps;
    const { majorityMillis, unlinkedVoters, unlinked, stalled } = replica.roundTrips.links();
    // A link counts as missing only at the second sample, because a new voter is still dialling.
    this.#unlinked = unlinked.filter((id) => this.#lacked.includes(id)).slice(0, unlinkedMax);
    this.#lacked = unlinked;
    const { isLeading, hasLearners } = replica.membership;
    this.#sampleRoundTrip(majorityMillis, isLeading);
    const ids = replica.membership.standbys().slice(0, standbysMax);
    // A leader's first term may not be on disk yet, and a record with term 0 cannot be encoded.
    const term = replica.durableTerm;
    gossip.updateRecord({
      standbys: isLeading && hasLearners && term > 0 ? { term, ids } : null,
      stoppage: isLeading ? replica.stoppage : undefined,
      unhealthy: replica.membership.unhealthy(),
      isMissed: this.#deps.isMissed?.() || undefined,
      writeMillis: this.#writeMillis,
      majorityMillis: this.#majorityMillis,
      unlinkedVoters,
      unlinked: this.#unlinked,
      stalled: stalled.length > 0 ? stalled.slice(0, unlinkedMax) : undefined,
      ...replica.fullMembers.sample(),
      ...backups?.(),
      ...(settings !== undefined && { settings }),
    });
  }

  #sampleRoundTrip(millis: number | null, leads: boolean): void {
    if (millis === null) {
      this.#roundTrips = [];
      this.#majorityMillis = undefined;
      return;
    }
    // A busy leader sends and receives late. That delay is subtracted, because the next leader
    // would be busy too. A follower subtracts nothing, so that it never looks nearer than it is
    // (docs/adr/0010).
    const busyMillis = leads ? this.#deps.loopDelayMillis() : 0;
    // Under such a load, queues and the other servers' delays hide the distance, which may be 0.
    const measured = busyMillis >= starvedMillis ? 0 : millis;
    const sample = { measured, distance: Math.max(0, measured - busyMillis) };
    const samples = [...this.#roundTrips, sample].slice(-roundTripSamples);
    this.#roundTrips = samples;
    if (samples.length < roundTripSamples) return;
    const distances = samples.map(({ distance }) => distance).sort((a, b) => a - b);
    const median = distances[roundTripSamples / 2] as number;
    // The event loop's measured delay misses rare long pauses. But the network distance cannot be
    // longer than the shortest round trip.
    const ofLeader = Math.min(median, ...samples.map(({ measured }) => measured));
    // Load only adds to a round trip, so the lower quartile is closer to the distance.
    const ofFollower = distances[Math.floor(roundTripSamples / 4)] as number;
    this.#majorityMillis = steady(this.#majorityMillis ?? 0, leads ? ofLeader : ofFollower);
  }

  #sampleDisk(replica: Reported): void {
    const { log, gossip } = this.#deps;
    const times = replica.writeTimes();
    const isFull = replica.alarm.line !== null;
    // The disk alarm reports a full disk. Writes wait for space meanwhile, so their times say
    // nothing about the disk's speed.
    if (isFull) this.#logged = 'well';
    if (isFull) return this.#disk.reset(times);
    const { fitness: pace, writeMillis } = this.#disk.sample(times);
    this.#writeMillis = writeMillis < usualMillis ? 0 : steady(this.#writeMillis, writeMillis);
    const fitness = replica.snapshots.scrub.isUnfitToLead ? 'failed' : pace;
    // The disk's state is published at each sample, not only when it changes here: a replica that a
    // snapshot has replaced never takes back what it reported.
    gossip.disk(fitness);
    if (fitness === this.#logged) return;
    this.#logged = fitness;
    if (fitness === 'slow') log.warn({ writeMillis: Math.round(writeMillis) }, 'the disk is slow');
    else if (fitness === 'well') log.info({}, 'the disk is fast enough again');
  }
}

/** The time to publish: the `reported` time again, unless the `measured` time differs clearly. */
function steady(reported: number, measured: number): number {
  const isNew =
    Math.abs(measured - reported) > Math.max(changeMin.millis, reported * changeMin.share);
  return isNew ? Math.round(measured) : reported;
}

/** Disk writes that are faster than this are reported as 0, milliseconds: they make no difference
 * beside a slow disk. */
const usualMillis = 20;

/** Over how many samples, one a second, the time of a disk write is averaged. */
const samplesMax = 10;

/** A disk is slow if a write takes this long on average, milliseconds: a third of the shortest
 * default election time-out. Good disks take less than 10. */
const slowMillis = 100;

/** A slow disk counts as well again when a write takes less than this, milliseconds. The gap to
 * `slowMillis` avoids alternating reports, each of which sends a record to every server. */
const wellMillis = 50;

/** A disk counts as slow only if the averaged writes took at least this long in total,
 * milliseconds. */
const writingMillisMin = 1000;

/** The state of the disk, as judged from the recent writes to the log. */
export interface DiskVerdict {
  readonly fitness: DiskFitness;
  /** How long a write takes on average, milliseconds. */
  readonly writeMillis: number;
}

/**
 * Detects a slow disk by the times of the log's writes. The detector averages over the last
 * seconds, including the write in progress. The membership planner compares the result with those
 * of the other members.
 *
 * Invariant: a single slow write in a quiet time is no slow disk; a write that hangs is one.
 */
export class SlowDiskDetector {
  #fitness: DiskFitness = 'well';
  /** The samples of the cumulative write times that are averaged, the oldest first. */
  #samples: WriteTimes[] = [];

  /** Adds a sample of the cumulative write times, and judges the disk. Call it once a second. */
  sample(times: WriteTimes): DiskVerdict {
    const first = this.#samples[0] ?? times;
    this.#samples.push(times);
    if (this.#samples.length > samplesMax) this.#samples.shift();
    const writingMillis = times.millis - first.millis;
    const writeMillis = writingMillis / Math.max(1, times.count - first.count);
    if (writeMillis < wellMillis) this.#fitness = 'well';
    else if (writeMillis >= slowMillis && writingMillis >= writingMillisMin) this.#fitness = 'slow';
    return { fitness: this.#fitness, writeMillis };
  }

  /** Forgets the earlier writes. @param times the current cumulative write times */
  reset(times: WriteTimes): void {
    this.#samples = [times];
  }
}

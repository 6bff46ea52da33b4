/**
 * Looks once a second at what a member has to report about itself, beyond gossip's own
 * measurements. Gossip sends it to the others if it is new. The pace limits the cost: each change
 * is a signed record to every server.
 */

import type { Clock, Timer } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import type { DiskFitness } from '../../proto/client/problems.js';
import type { ScrubReport } from '../../replica/health/scrub-report.js';
import type { WriteTimes } from '../../storage/log/log-store.js';
import type { MemberRecord } from '../../transport/messages/member-record.js';
import type { Member } from '../wiring/member.js';
import type { Gossip } from './gossip.js';

/** The interval between looks, milliseconds. */
const sampleMillis = 1000;

/** The round trip to a majority is estimated from this many looks: the leader must not move for a
 * passing delay. */
const roundTripSamples = 30;

/** A time is reported anew when it has changed by this share, and by this many milliseconds. */
const changeMin = { share: 0.2, millis: 4 } as const;

export interface SelfReportDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly gossip: Pick<Gossip, 'disk' | 'updateRecord'> & {
    readonly clock: Pick<Gossip['clock'], 'look'>;
  };
  /** How late the event loop runs, milliseconds. */
  readonly loopDelayMillis: () => number;
  /** @default it takes no backups */
  readonly backups?: (() => Pick<MemberRecord, 'backupAt' | 'backupError'>) | undefined;
  /** See `MemberRecord.settings`. @default not reported */
  readonly settings?: string | undefined;
  /** Null: this server is no member yet. */
  readonly member: () => Reported | null;
}

/** What is read of a member. */
type Reported = Pick<Member, 'writeTimes' | 'standbys'> & {
  readonly membership: Pick<Member['membership'], 'isLeading' | 'unhealthy'>;
  readonly roundTrips: Pick<Member['roundTrips'], 'links'>;
  readonly alarm: Pick<Member['alarm'], 'line'>;
  readonly snapshots: { readonly scrub: Pick<ScrubReport, 'isUnfitToLead'> };
};

export class SelfReport {
  readonly #deps: SelfReportDeps;
  readonly #disk = new SlowDiskDetector();
  #logged: DiskFitness = 'well';
  #writeMillis = 0;
  /** The round trips to a majority at the last looks, as measured and without the delay of this
   * process. Milliseconds. */
  #roundTrips: readonly { readonly measured: number; readonly distance: number }[] = [];
  #majorityMillis: number | undefined;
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

  #sample(): void {
    this.#deps.gossip.clock.look();
    const member = this.#deps.member();
    if (member === null) return;
    this.#sampleDisk(member);
    const { gossip, backups, settings } = this.#deps;
    const { majorityMillis, unlinkedVoters } = member.roundTrips.links();
    this.#sampleRoundTrip(majorityMillis, member.membership.isLeading);
    gossip.updateRecord({
      standbys: member.standbys(),
      unhealthy: member.membership.unhealthy(),
      writeMillis: this.#writeMillis,
      majorityMillis: this.#majorityMillis,
      unlinkedVoters,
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
    // A busy leader sends and receives late. That is no distance: the next one would be busy too. A
    // follower subtracts nothing, so that it never looks nearer than it is (docs/adr/0010).
    const busyMillis = leads ? this.#deps.loopDelayMillis() : 0;
    const sample = { measured: millis, distance: Math.max(0, millis - busyMillis) };
    const samples = [...this.#roundTrips, sample].slice(-roundTripSamples);
    this.#roundTrips = samples;
    if (samples.length < roundTripSamples) return;
    const distances = samples.map(({ distance }) => distance).sort((a, b) => a - b);
    const median = distances[roundTripSamples / 2] as number;
    // The loop's delay misses rare long pauses. But no distance is longer than a round trip was.
    const ofLeader = Math.min(median, ...samples.map(({ measured }) => measured));
    // Load only adds to a round trip, so the lower quartile is closer to the distance.
    const ofFollower = distances[Math.floor(roundTripSamples / 4)] as number;
    this.#majorityMillis = steady(this.#majorityMillis ?? 0, leads ? ofLeader : ofFollower);
  }

  #sampleDisk(member: Reported): void {
    const { log, gossip } = this.#deps;
    const times = member.writeTimes();
    const isFull = member.alarm.line !== null;
    // The alarm reports a full disk. Writes wait for space meanwhile, so their times do not count.
    if (isFull) this.#logged = 'well';
    if (isFull) return this.#disk.reset(times);
    const { fitness: pace, writeMillis } = this.#disk.sample(times);
    this.#writeMillis = writeMillis < usualMillis ? 0 : steady(this.#writeMillis, writeMillis);
    const fitness = member.snapshots.scrub.isUnfitToLead ? 'failed' : pace;
    // At each look: a member that a snapshot has replaced never takes back what it reported.
    gossip.disk(fitness);
    if (fitness === this.#logged) return;
    this.#logged = fitness;
    if (fitness === 'slow') log.warn({ writeMillis: Math.round(writeMillis) }, 'the disk is slow');
    else if (fitness === 'well') log.info({}, 'the disk is fast enough again');
  }
}

/** The time to report, which stays the same through small changes. */
function steady(reported: number, measured: number): number {
  const isNew =
    Math.abs(measured - reported) > Math.max(changeMin.millis, reported * changeMin.share);
  return isNew ? Math.round(measured) : reported;
}

/** Faster writes are reported as 0, milliseconds: they make no difference beside a slow disk. */
const usualMillis = 20;

/** How many looks are averaged. */
const samplesMax = 10;

/** A disk is slow if a write takes this long on average, milliseconds: a third of the shortest
 * default election time-out. Good disks take less than 10. */
const slowMillis = 100;

/** A slow disk is well again below this, milliseconds. The gap avoids alternating reports, because
 * each is a record to every server. */
const wellMillis = 50;

/** How long the averaged writes must have taken together, milliseconds. */
const writingMillisMin = 1000;

/** The result of a look. */
export interface DiskVerdict {
  readonly fitness: DiskFitness;
  /** How long a write takes on average, milliseconds. */
  readonly writeMillis: number;
}

/**
 * Detects a slow disk by the times of the log's writes. It takes the average of the last seconds,
 * with the write in progress. The planner compares the result with those of the other members.
 *
 * Invariant: a single slow write in a quiet time is no slow disk; a write that hangs is one.
 */
export class SlowDiskDetector {
  #fitness: DiskFitness = 'well';
  /** The looks that are averaged, the oldest first. */
  #samples: WriteTimes[] = [];

  /** Call it once a second. */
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

  /** Forgets the earlier writes. @param times as they are now. */
  reset(times: WriteTimes): void {
    this.#samples = [times];
  }
}

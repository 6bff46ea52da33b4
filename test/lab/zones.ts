/**
 * A trial in three zones (`zone-cluster.ts`) that measures how fast the cluster heals. The leader
 * starts in the far zone. Then the preferred zone of the leader is cut off and comes back, the
 * disks of a follower and of the leader hang, all servers are drained and restarted, and a voter
 * keeps crashing. Each fault begins when each zone has a standby.
 *
 * Times run from just before the fault until the lab sees the result, so they are never too short.
 * A missed goal does not end the trial: the history of the load is still checked.
 */

import * as os from 'node:os';
import type { ClusterStatus } from '../../src/service/proto/client/client-messages.ts';
import { nowMicros } from './agent-calls.ts';
import { type Busy, busySince, busyText } from './busy.ts';
import { Disk } from './disks.ts';
import type { Lab } from './lab.ts';
import type { LabServer } from './lab-server.ts';
import { assertAllRun, pauseUntil, steadyLoad, Trial, type TrialReport } from './trial.ts';
import { farZone, ZoneCluster, zoneOf, zoneVoters } from './zone-cluster.ts';

/** The tolerance must be restored within this time wherever a standby exists. */
const goalSeconds = 30;
/** The trial fails at once if a result takes longer than this. */
const giveUpMillis = 120_000;
/** How long a leader must stay: longer than the 30 s over which servers measure round trips. */
const staySeconds = 45;
/** How long a cut or a hang lasts at least: until connections have ended, and redials are rare. */
const faultSeconds = 40;
/** How long a crashing server runs after it has begun to listen. */
const crashAfterSeconds = 3;

/** One measured time. */
interface Time {
  readonly what: string;
  readonly seconds: number;
  readonly hasGoal: boolean;
}

/** The result of the trial. */
export interface ZonesReport {
  readonly trial: TrialReport;
  readonly times: readonly Time[];
  /** Each goal that was missed, as a line of text. */
  readonly misses: readonly string[];
  /** The output of `quorate members history`. */
  readonly history: string;
  readonly busy: Busy;
}

/** One trial, in a lab of `zoneServers`. */
export class Zones {
  readonly #lab: Lab;
  readonly #cluster: ZoneCluster;
  readonly #trial: Trial;
  readonly #say: (line: string) => void;
  readonly #disks = new Map<LabServer, Disk>();
  readonly #times: Time[] = [];
  readonly #misses: string[] = [];
  /** The last fault or repair, from which times are measured. */
  #event = { text: '', at: 0 };

  /** @param clients each appends 100 records per second. @param say gets each event at once. */
  constructor(lab: Lab, clients: number, say: (line: string) => void) {
    this.#lab = lab;
    this.#say = say;
    this.#cluster = new ZoneCluster(lab, ['--snapshot-entries', '20000']);
    const found = async (): Promise<void> => say(await this.#cluster.found(farZone));
    const load = { clients, everyMillis: steadyLoad.everyMillis, seconds: 0, seed: 1 };
    this.#trial = new Trial(lab, { ...load, cluster: { voters: zoneVoters, found } }, say);
  }

  /** @throws Error when a safety guarantee is broken, or the cluster does not recover. */
  async run(): Promise<ZonesReport> {
    for (const server of this.#lab.servers) this.#disks.set(server, await Disk.make(server.data));
    const cores = os.cpus();
    const trial = await this.#trial.run(async () => {
      await this.#leaveFarZone();
      await this.#cutZone();
      await this.#hangDisk('follower');
      await this.#hangDisk('leader');
      await this.#restartAll();
      // This is last, because the victim is no standby for minutes afterwards.
      await this.#crashVoter();
      assertAllRun(this.#lab.servers);
    });
    const history = await this.#cluster.operate('members', 'history');
    return { trial, times: this.#times, misses: this.#misses, history, busy: busySince(cores) };
  }

  /** Without a policy, the leadership moves to a near zone once, and then stays. */
  async #leaveFarZone(): Promise<void> {
    const before = await this.#cluster.untilWhole();
    if (zoneOf(this.#leaderIn(before)) !== farZone) {
      this.#misses.push('the leader had left the far zone before it could know the round trips');
    }
    this.#begin(`no policy, and the leader is in zone ${farZone}`);
    const isNear = (status: ClusterStatus): boolean =>
      this.#cluster.survives('zone', status, []) && zoneOf(this.#leaderIn(status)) !== farZone;
    const moved = await this.#measure('a near voter leads', this.#until(isNear), false);
    await pauseUntil(nowMicros() + staySeconds * 1e6);
    const after = await this.#cluster.untilWhole();
    if (after.term !== before.term + 1 || after.configurationIndex !== moved.configurationIndex) {
      this.#misses.push(`${this.#event.text}: more has changed than the leader, once`);
    }
    const { reason } = await this.#leaderIn(before).says('leadership transferred');
    if (!String(reason).includes('reaches a majority in')) {
      this.#misses.push(`${this.#event.text}: it moved for another reason: ${reason}`);
    }
  }

  /** The policy prefers a zone. That is cut off from all others, with the leader, and returns. */
  async #cutZone(): Promise<void> {
    const cluster = this.#cluster;
    const { network } = this.#lab;
    const zone = zoneOf(this.#leaderIn(await cluster.untilWhole())) === 'a' ? 'b' : 'a';
    const leadsThere = (status: ClusterStatus): boolean =>
      cluster.survives('zone', status, []) && zoneOf(this.#leaderIn(status)) === zone;
    this.#begin(`no fault, leader-zones=${zone}`);
    await cluster.operate('policy', 'set', `leader-zones=${zone}`);
    await this.#measure(`zone ${zone} leads`, this.#until(leadsThere), false);
    await cluster.untilWhole();

    const inside = cluster.in(zone).map(({ host }) => host);
    const outside = network.hosts.filter((host) => !inside.includes(host));
    this.#begin(`zone ${zone} is cut off, with the leader`);
    await network.partition(inside, outside);
    // No set of voters in two zones survives the loss of a zone.
    await this.#restored('server', cluster.in(zone));
    await pauseUntil(this.#event.at + faultSeconds * 1e6);

    this.#begin(`no cut, zone ${zone} is back`);
    await network.heal();
    await this.#restored('zone', []);
    await this.#measure(`zone ${zone} leads again`, this.#until(leadsThere), false);
    await this.#measure('each zone has a standby', cluster.untilWhole(), false);
    await cluster.operate('policy', 'set', 'leader-zones=none');
  }

  /** A voter's disk hangs. When it works again, the votes stay where they are. */
  async #hangDisk(role: 'follower' | 'leader'): Promise<void> {
    const before = await this.#cluster.untilWhole();
    const victim = role === 'leader' ? this.#leaderIn(before) : this.#nearestFollowerIn(before);
    const disk = this.#disks.get(victim) as Disk;
    this.#begin(`the disk of the ${role} ${victim.name} hangs`);
    await disk.freeze();
    const restored = await this.#restored('zone', [victim]);
    await pauseUntil(this.#event.at + faultSeconds * 1e6);

    this.#begin(`no hang, the disk of ${victim.name} works`);
    await disk.thaw();
    const after = await this.#measure('it is a standby', this.#cluster.untilWhole(), false);
    this.#expectVoters(after, restored);
  }

  /** The voters are first. Their votes go to the others, so each server has one in its turn. */
  async #restartAll(): Promise<void> {
    const cluster = this.#cluster;
    const voters = cluster.votersIn(await cluster.untilWhole());
    for (const server of [...voters, ...this.#lab.without(...voters)]) {
      const leads = this.#leaderIn(await cluster.untilWhole()) === server;
      this.#begin(`the ${leads ? 'leader' : 'follower'} ${server.name} is drained`);
      await this.#measure('it may stop', cluster.operate('members', 'drain', server.name), true);
      const code = await server.stop();
      if (code !== 0) throw new Error(`${server.name} stopped with ${code}`);
      await this.#restored('zone', [server]);

      this.#begin(`no drain, ${server.name} is started`);
      await cluster.start(server);
      await cluster.operate('members', 'undrain', server.name);
      await this.#measure('it is a standby', cluster.untilWhole(), false);
    }
  }

  /** A voter is killed again and again. It loses its vote, and does not get it back. */
  async #crashVoter(): Promise<void> {
    const victim = this.#nearestFollowerIn(await this.#cluster.untilWhole());
    this.#begin(`the follower ${victim.name} crashes every few seconds`);
    let isRestored = false;
    const restoring = this.#restored('zone', [victim]).finally(() => {
      isRestored = true;
    });
    const crash = async (): Promise<void> => {
      while (!isRestored || nowMicros() < this.#event.at + faultSeconds * 1e6) {
        assertAllRun([victim]);
        await victim.kill();
        this.#step('killed');
        await this.#cluster.start(victim);
        await pauseUntil(nowMicros() + crashAfterSeconds * 1e6);
      }
    };
    const [restored] = await Promise.all([restoring, crash()]);
    const after = await this.#until((status) => this.#cluster.survives('server', status, []));
    this.#expectVoters(after, restored);
  }

  #begin(text: string): void {
    this.#event = { text, at: nowMicros() };
    this.#trial.note(text, this.#event.at);
  }

  /** Prints something that has happened. @returns the seconds since the last event. */
  #step(text: string): number {
    const seconds = (nowMicros() - this.#event.at) / 1e6;
    this.#say(`${' '.repeat(12)}${text} after ${seconds.toFixed(1)} s`);
    return seconds;
  }

  /** Records the time from the last event to a result. */
  async #measure<T>(result: string, reached: Promise<T>, hasGoal: boolean): Promise<T> {
    const what = `${this.#event.text}: ${result}`;
    const value = await reached.catch((error: Error) => {
      throw new Error(`${what}: ${error.message}`);
    });
    const seconds = this.#step(result);
    this.#times.push({ what, seconds, hasGoal });
    if (hasGoal && seconds > goalSeconds) this.#misses.push(`${what}: ${seconds.toFixed(1)} s`);
    return value;
  }

  #restored(loss: 'server' | 'zone', faulty: readonly LabServer[]): Promise<ClusterStatus> {
    const survives = (status: ClusterStatus) => this.#cluster.survives(loss, status, faulty);
    return this.#measure(`any ${loss} may fail`, this.#until(survives, faulty), true);
  }

  /** Faulty servers are not asked: each round would wait for them. */
  #until(
    wanted: (status: ClusterStatus) => boolean,
    faulty: readonly LabServer[] = [],
  ): Promise<ClusterStatus> {
    const among = this.#lab.without(...faulty);
    return this.#lab.until('the status', wanted, { millis: giveUpMillis, among });
  }

  #expectVoters(status: ClusterStatus, expected: ClusterStatus): void {
    const names = (of: ClusterStatus) => this.#cluster.votersIn(of).map(({ name }) => name);
    const [now, before] = [names(status).join(), names(expected).join()];
    if (now !== before) this.#misses.push(`${this.#event.text}: ${now} vote instead of ${before}`);
  }

  /** @param status that of a leader. */
  #leaderIn(status: ClusterStatus): LabServer {
    return this.#lab.byName(status.self.name);
  }

  /** A follower outside the far zone: the loss of that one slows the commits down. */
  #nearestFollowerIn(status: ClusterStatus): LabServer {
    const followers = this.#cluster.votersIn(status).filter((one) => one.name !== status.self.name);
    return followers.find((one) => zoneOf(one) !== farZone) as LabServer;
  }
}

/** The measured times and the verdict, as text. */
export function zonesText({ times, misses, history, busy }: ZonesReport): string {
  const rows = times.map(({ what, seconds, hasGoal }) => {
    return `${seconds.toFixed(1).padStart(6)} s  ${hasGoal ? `${goalSeconds} s` : '   –'}  ${what}`;
  });
  const verdict = misses.length === 0 ? ['all goals are met'] : misses.map((m) => `MISSED: ${m}`);
  return [history, '', '    time  goal', ...rows, busyText(busy), '', ...verdict].join('\n');
}

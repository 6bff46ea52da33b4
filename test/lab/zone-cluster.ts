/**
 * A cluster in three zones with real delays between them. Each zone has two servers on their own
 * hosts, and there are three voters: the fewest processes that give each zone a standby. All times
 * of the policy are the defaults. The clients are beside the servers of zone a.
 */

import type { ClusterStatus } from '../../src/service/proto/client/client-messages.ts';
import type { Lab } from './lab.ts';
import type { LabServer } from './lab-server.ts';

const zones = ['a', 'b', 'c'] as const;

/** The name of a zone. */
export type Zone = (typeof zones)[number];

/** Round trips between the zones, milliseconds: two in one region, and one across a continent. */
const roundTripMillis = [
  [0, 6, 60],
  [6, 0, 64],
  [60, 64, 0],
] as const;

/** The zone in which a leader commits ten times more slowly than in the others. */
export const farZone: Zone = 'c';

/** The number of voters. */
export const zoneVoters = zones.length;

/** The number of servers that the lab must have. */
export const zoneServers = 2 * zones.length;

/** A server that has failed often waits up to 160 s until it is a standby again, milliseconds. */
const wholeMillis = 200_000;

/** The zone of a server. */
export function zoneOf({ host }: LabServer): Zone {
  return zones[(host - 1) % zones.length] as Zone;
}

/** The cluster in one lab. */
export class ZoneCluster {
  readonly lab: Lab;
  readonly #flags: readonly string[];

  /** @param flags further flags of `quorate start`, for all servers. */
  constructor(lab: Lab, flags: readonly string[]) {
    this.lab = lab;
    this.#flags = flags;
  }

  /**
   * Delays the network, starts the servers, and waits until the cluster is whole.
   * @param first the zone of the server that creates the cluster, and so leads it.
   * @returns the measured round trips, as a line of text.
   */
  async found(first: Zone): Promise<string> {
    const { lab } = this;
    const [a = [], ...others] = zones.map((zone) => this.in(zone).map(({ host }) => host));
    await lab.network.delay([[...a, lab.clientHost], ...others], roundTripMillis);
    const measured = await this.#measureRoundTrips();
    const founder = this.in(first)[0] as LabServer;
    await founder.start({ flags: this.#flagsOf(founder) });
    await Promise.all(lab.without(founder).map((server) => this.start(server)));
    await this.untilWhole();
    return measured;
  }

  /** The servers of a zone. */
  in(zone: Zone): readonly LabServer[] {
    return this.lab.servers.filter((server) => zoneOf(server) === zone);
  }

  /** Starts a server, and waits until it listens. */
  start(server: LabServer): Promise<LabServer> {
    return this.lab.start(server, { flags: this.#flagsOf(server) });
  }

  /** Runs a command of an operator. @returns its output. @throws Error when it fails. */
  async operate(...words: readonly string[]): Promise<string> {
    const { lab } = this;
    const { code, out, err } = await lab.quorate([...words, '-t', lab.addresses.join(',')]);
    if (code !== 0) throw new Error(`quorate ${words.join(' ')}: ${err}`);
    return out.trimEnd();
  }

  /** The servers that vote according to a status. */
  votersIn({ members }: ClusterStatus): readonly LabServer[] {
    return members.filter(({ role }) => role === 'voter').map(({ name }) => this.lab.byName(name));
  }

  /**
   * Whether a leader has committed voters that survive the loss of any server, or of any zone. The
   * status must say so, and it must be true by what the lab knows: a status shows a fault late.
   * @param faulty the servers that must not be counted on.
   */
  survives(loss: 'server' | 'zone', status: ClusterStatus, faulty: readonly LabServer[]): boolean {
    const { self, joint, configurationIndex, commitIndex, faultTolerance, zoneTolerance } = status;
    if (self.role !== 'leader' || joint || configurationIndex > commitIndex) return false;
    const voters = this.votersIn(status);
    if (voters.length !== zoneVoters || voters.some((one) => faulty.includes(one))) return false;
    if (loss === 'server') return faultTolerance === 1;
    return zoneTolerance === 1 && new Set(voters.map(zoneOf)).size === zones.length;
  }

  /** Waits until each zone has a voter and a standby. @returns the leader's status. */
  untilWhole(): Promise<ClusterStatus> {
    const isWhole = (status: ClusterStatus): boolean =>
      this.survives('zone', status, []) &&
      status.members.filter(({ role, health }) => role === 'standby' && health === 'alive')
        .length ===
        zoneServers - zoneVoters;
    return this.lab.until('a voter and a standby in each zone', isWhole, { millis: wholeMillis });
  }

  #flagsOf(server: LabServer): readonly string[] {
    const place = ['--zone', zoneOf(server), '--host-id', `host${server.host}`];
    return [...place, '--voters', String(zoneVoters), ...this.#flags];
  }

  /** @throws Error when a round trip is shorter than it should be. */
  async #measureRoundTrips(): Promise<string> {
    const texts: string[] = [];
    for (const [at, zone] of zones.entries()) {
      const to = this.lab.network.address((this.in(zone)[0] as LabServer).host);
      const millis = await this.lab.agent().call('roundTrip', { to });
      if (millis < (roundTripMillis[0][at] as number)) {
        throw new Error(`zone ${zone} is only ${millis} ms away`);
      }
      texts.push(`${zone} ${millis.toFixed(1)} ms`);
    }
    return `round trips from zone a: ${texts.join(', ')}`;
  }
}

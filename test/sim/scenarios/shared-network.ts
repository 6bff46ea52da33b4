/**
 * Several people on one network follow the README: each starts a server without PEERS and two
 * servers that name it. All use the names server1 to server3 and the same cluster name. They start
 * the servers in any order, kill some, and sometimes lose a disk. The command of a server never
 * changes. Whether mDNS works is random.
 *
 * What must hold: no server is ever in another person's cluster. No person's servers create a
 * second cluster while others of the same person run, so no acknowledged data becomes unreachable.
 * The parts are those of any world, without clients.
 */

import { demand } from '../checkers/violation.ts';
import {
  type LocalNetwork,
  onLocalNetwork,
  type UncheckedServer,
} from '../env/unchecked-server.ts';

/** Duration of starts, kills and repairs, and of the quiet time after it, milliseconds. */
const busyMillis = 60_000;
const quietMillis = 40_000;

/** Time between two checks of all servers, milliseconds. */
const lookMillis = 250;

/** The result of a run. */
export interface SharedNetworkResult {
  readonly people: number;
  /** Number of servers that rejoined their cluster after losing their disk. */
  readonly rejoined: number;
}

/** The network with all people's servers. */
class SharedNetwork {
  readonly #local: LocalNetwork;
  /** The servers of each person. */
  readonly #people: readonly (readonly UncheckedServer[])[];
  /** The person who owns each cluster. */
  readonly #owners = new Map<string, number>();
  /** Servers whose disk was lost, and that have not joined a cluster since. */
  readonly #wiped = new Set<UncheckedServer>();
  #rejoined = 0;
  #isQuiet = false;

  constructor(local: LocalNetwork) {
    this.#local = local;
    const hasMdns = local.rng.below(3) > 0;
    this.#people = Array.from({ length: local.rng.between(1, 4) }, (_, person) => {
      const addresses = [5555, 5556, 5557].map((port) => `192.168.1.${person + 1}:${port}`);
      const creates = (server: UncheckedServer): void => this.#mayCreate(server, person);
      return addresses.map((address, at) => {
        const seeds = addresses.slice(0, at);
        return local.add({ name: `server${at + 1}`, address, seeds, hasMdns, creates });
      });
    });
  }

  run(): SharedNetworkResult {
    const all = this.#people.flat();
    for (const server of all) this.#local.soon(6000, () => server.start());
    for (const servers of this.#people) this.#later(servers);
    this.#look();
    this.#local.pass(busyMillis);
    this.#isQuiet = true;
    for (const server of all) server.start();
    this.#local.pass(quietMillis);
    for (const server of all) demandThreeVoters(server);
    return { people: this.#people.length, rejoined: this.#rejoined };
  }

  /** Called when a server without PEERS found no cluster to join. */
  #mayCreate({ address }: UncheckedServer, person: number): void {
    const member = this.#people[person]?.find(({ status }) => status?.clusterId != null);
    demand(member === undefined, () => {
      return `${address} creates a cluster, though ${member?.address} is in its own`;
    });
  }

  /** Each person does something from time to time. */
  #later(servers: readonly UncheckedServer[]): void {
    this.#local.soon(12_000, () => {
      if (this.#isQuiet) return;
      this.#act(servers);
      this.#later(servers);
    });
  }

  #act(servers: readonly UncheckedServer[]): void {
    const { rng } = this.#local;
    const server = servers[rng.below(servers.length)] as UncheckedServer;
    const members = server.status?.members ?? [];
    // One at a time, and only when the last lost server is fully replaced, so that losses stay a
    // minority.
    if (members.length !== 3 || members.some(({ role }) => role !== 'voter')) return;
    if (!servers.every((one) => one.isUp && !this.#wiped.has(one))) return;
    if (rng.below(2) === 0) {
      server.loseDisk();
      this.#wiped.add(server);
    } else server.kill();
    // Other people may start their servers meanwhile. These must not be mistaken for this one.
    this.#local.soon(rng.below(2) === 0 ? 500 : 8000, () => server.start());
  }

  #look(): void {
    for (const [person, servers] of this.#people.entries()) {
      for (const server of servers) this.#validate(server, person);
    }
    const { scheduler } = this.#local;
    scheduler.at(scheduler.nowMillis + lookMillis, null, () => this.#look());
  }

  #validate(server: UncheckedServer, person: number): void {
    const clusterId = server.status?.clusterId ?? null;
    if (clusterId === null) return;
    const owner = this.#owners.get(clusterId) ?? person;
    this.#owners.set(clusterId, owner);
    demand(owner === person, () => {
      return `${server.address} is in the cluster of 192.168.1.${owner + 1}`;
    });
    const clusters = [...this.#owners.values()].filter((one) => one === person);
    demand(clusters.length === 1, () => `${server.address} is in a second cluster`);
    if (this.#wiped.delete(server)) this.#rejoined += 1;
  }
}

function demandThreeVoters({ address, status }: UncheckedServer): void {
  const members = status?.members ?? [];
  const voters = members.filter(({ role }) => role === 'voter');
  demand(members.length === 3 && voters.length === 3, () => {
    const names = members.map(({ name, role, health }) => `${name} ${role} ${health}`);
    return `${address} has ${names.join(', ')}; waits for ${status?.self.waitingFor}`;
  });
}

/** Runs one network. @throws Error with the violation and the last events. */
export function runSharedNetwork(seed: number): SharedNetworkResult {
  return onLocalNetwork(seed, (local) => new SharedNetwork(local).run());
}

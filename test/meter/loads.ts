/**
 * The loads of the meter, and how one is measured. Each operation has two loads. With one request
 * at a time, most of the cost is that of a round of Raft. With many, it is that of the request.
 */

import { Cluster } from './cluster.ts';
import { type Operation, operations } from './operations.ts';
import { type Cost, type Profile, profileOf, totalOf } from './probe.ts';

/** Requests of one kind. */
export interface Load {
  readonly name: string;
  readonly operation: Operation;
  /** How many requests are outstanding at a time. */
  readonly outstanding: number;
  /** How many requests are measured. */
  readonly requests: number;
}

/** By then the work that follows a start is over, such as a host's search for alarms,
 * milliseconds. */
const startMillis = 3000;

function loadOf(name: keyof typeof operations, outstanding: number, requests: number): Load {
  const load = outstanding === 1 ? 'one at a time' : `${outstanding} outstanding`;
  return { name: `${name}, ${load}`, operation: operations[name], outstanding, requests };
}

/** Each load makes 100,000 to 200,000 calls. That is enough for the timers of the cluster to be
 * only a few percent of them. */
export const loads: readonly Load[] = [
  loadOf('put', 1, 30),
  loadOf('put', 20, 60),
  loadOf('append', 1, 30),
  loadOf('append', 20, 400),
  loadOf('read', 1, 60),
  loadOf('read', 20, 140),
  loadOf('message', 1, 80),
  loadOf('message', 20, 140),
  loadOf('entity', 1, 10),
  loadOf('entity', 20, 20),
];

/** Runs a load on a new cluster, and counts until the servers have written their checkpoints. */
export async function measure({ operation, outstanding, requests }: Load): Promise<Profile> {
  const cluster = await Cluster.start();
  const request = await operation(cluster);
  const run = async (): Promise<void> => {
    const numbers = Array.from({ length: requests }).keys();
    const ask = async (): Promise<void> => {
      for (const number of numbers) await request(number);
    };
    await cluster.until(Promise.all(Array.from({ length: outstanding }, ask)));
    await cluster.settle();
  };
  // The first runs compile the code, create the keys and entities, and open the client's window.
  await run();
  await cluster.pass(startMillis);
  await run();
  return profileOf(run);
}

/** A share of a cost for each request of a load, in whole calls and bytes. */
export function perRequest({ calls, bytes }: Cost, { requests }: Load): Cost {
  return { calls: Math.round(calls / requests), bytes: Math.round(bytes / requests) };
}

/** The cost of one request of a load. */
export async function costOf(load: Load): Promise<Cost> {
  return perRequest(totalOf(await measure(load)), load);
}

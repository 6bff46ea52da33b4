/**
 * Measures in new labs how long it takes to create a cluster by mDNS alone, and to join one until
 * all vote. Uses the times in the servers' logs where they have them.
 */

import { Lab } from './lab.ts';

/** Results of one run, seconds. */
export interface Assembly {
  /** From the last start of three servers with EXPECT=3 and mDNS to an elected leader. */
  readonly bootstrap: number;
  /** From the start of two servers with empty disks, peers of a bootstrap member, to their vote. */
  readonly joining: number;
}

/** Measures once. */
export async function measureAssembly(): Promise<Assembly> {
  return { bootstrap: await measureBootstrap(), joining: await measureJoining() };
}

/** The median and the maximum of some numbers, as one line. */
export function summary(what: string, numbers: readonly number[]): string {
  const sorted = [...numbers].sort((a, b) => a - b);
  const median = sorted[Math.floor((sorted.length - 1) / 2)] ?? Number.NaN;
  const worst = sorted.at(-1) ?? Number.NaN;
  const runs = `${sorted.length} run${sorted.length === 1 ? '' : 's'}`;
  return `${what}: median ${median.toFixed(2)} s, worst ${worst.toFixed(2)} s, ${runs}`;
}

async function inFreshLab(work: (lab: Lab) => Promise<number>): Promise<number> {
  const lab = await Lab.make(3);
  try {
    return await work(lab);
  } catch (error) {
    console.log(lab.trouble());
    throw error;
  } finally {
    await lab.remove(false);
  }
}

function measureBootstrap(): Promise<number> {
  return inFreshLab(async (lab) => {
    for (const server of lab.servers) server.launch({ mdns: true, expect: 3 });
    const startedAt = Date.now();
    const elected = lab.servers.map((server) => server.says('leader elected', { millis: 30_000 }));
    const line = await Promise.any(elected);
    return (Date.parse(line.time) - startedAt) / 1000;
  });
}

function measureJoining(): Promise<number> {
  return inFreshLab(async (lab) => {
    const [bootstrapMember, ...joiningServers] = lab.servers;
    if (bootstrapMember === undefined) throw new Error('a lab has servers');
    await bootstrapMember.start();
    await lab.untilVoters(1);
    const startedAt = performance.now();
    for (const server of joiningServers) server.launch({ peers: [bootstrapMember.address] });
    await lab.untilVoters(lab.servers.length);
    return (performance.now() - startedAt) / 1000;
  });
}

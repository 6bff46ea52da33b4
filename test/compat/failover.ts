/**
 * Kills the leader of three servers, and measures the time to the next successful put through
 * etcd's Go client. It does so on Quorate and on etcd, with their defaults. Run it on a quiet
 * machine. KILLS is the number of rounds.
 *
 * It fails if a client of Quorate sees an error, except for writes that were under way at the
 * killed server.
 *
 * Usage: make build && node --import tsx test/compat/failover.ts
 */

import { join } from 'node:path';
import type { Contender } from '../bench/peers/cluster.js';
import { etcd } from '../bench/peers/etcd-cluster.js';
import { quorate } from '../bench/quorate-cluster.js';
import { withDirectory } from '../server/with-directory.js';
import { go, goEnvironment } from './go-programs.js';
import { outputOf } from './suite.js';

const kills = Number(process.env['KILLS'] ?? 20);

/** See `go/failover/main.go`. */
interface Seen {
  readonly millis: number;
  readonly errors: Readonly<Record<string, number>>;
  readonly lateErrors: number;
}

/** @returns what the client of all servers has seen in each round, and those of the survivors */
async function measure(contender: Contender, program: string): Promise<readonly [Seen[], Seen[]]> {
  const [ofAll, ofSurvivors]: [Seen[], Seen[]] = [[], []];
  const cluster = await contender.cluster(3);
  try {
    await cluster.start();
    for (let round = 0; round < kills; round++) {
      await cluster.level();
      const leader = await cluster.leader();
      const others = cluster.servers.filter((one) => one !== leader).map(({ address }) => address);
      const output = await outputOf([program, `${leader.pid}`, leader.address, ...others]);
      const seen = JSON.parse(output) as Seen[];
      ofAll.push(...seen.slice(0, 1));
      ofSurvivors.push(...seen.slice(1));
      await leader.end('SIGKILL');
      await leader.start();
    }
  } finally {
    await cluster.stop();
  }
  return [ofAll, ofSurvivors];
}

/** Prints the times and the errors. @returns the texts of the errors */
function report(clients: string, seen: readonly Seen[]): readonly string[] {
  const times = seen.map(({ millis }) => Math.round(millis)).toSorted((a, b) => a - b);
  const [median, late] = [times[times.length >> 1], seen.reduce((n, s) => n + s.lateErrors, 0)];
  console.log(`  ${clients}: median ${median} ms, from ${times[0]} to ${times.at(-1)} ms`);
  const counts = new Map<string, number>();
  for (const [error, count] of seen.flatMap(({ errors }) => Object.entries(errors))) {
    const text = error.replace(/[\d.]+:\d+/g, '…');
    counts.set(text, count + (counts.get(text) ?? 0));
  }
  for (const [text, count] of counts) console.log(`    ${count} × ${text}`);
  console.log(counts.size === 0 ? '    no error' : `    ${late} of these began after an error`);
  return [...counts.keys()];
}

await withDirectory(async (directory) => {
  const program = join(directory, 'failover');
  await outputOf([go, 'build', '-o', program, 'test/compat/go/failover/main.go'], {
    env: goEnvironment,
  });
  for (const contender of [quorate, etcd].filter((one) => one.about() !== null)) {
    console.log(`${contender === etcd ? etcd.about() : 'Quorate, its defaults'}: ${kills} kills`);
    const [ofAll, ofSurvivors] = await measure(contender, program);
    const errors = report('a client of all servers', ofAll);
    const isWrong =
      report('clients of the other servers', ofSurvivors).length > 0 ||
      ofAll.some(({ lateErrors }) => lateErrors > 0) ||
      errors.some((text) => !text.includes('code = Unavailable'));
    if (contender === quorate && isWrong) process.exitCode = 1;
  }
});

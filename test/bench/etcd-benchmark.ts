/**
 * Runs etcd's own program `benchmark`, as a client that we did not write. The loads are those of
 * etcd's page on performance, with fewer requests: 1,000 clients on 100 connections to all servers.
 */

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { LoadedCluster } from './loaded-cluster.ts';
import type { Figures } from './points.ts';

const program = join(homedir(), '.cache/quorate/etcd-benchmark/benchmark');

const commands = {
  put: ['put', '--key-size=8', '--sequential-keys', '--key-space-size=20000', '--val-size=256'],
  range: ['range', 'key 0', '--consistency=l'],
} as const;

/** @throws Error if it is not installed, or a request has failed */
export async function runEtcdBenchmark(
  loaded: LoadedCluster,
  command: keyof typeof commands,
): Promise<Figures> {
  if (!existsSync(program)) throw new Error("etcd's benchmark needs bin/install-tools.sh bench");
  const endpoints = `--endpoints=${(await loaded.targets()).join(',')}`;
  const words = [endpoints, '--conns=100', '--clients=1000', ...commands[command], '--total=20000'];
  const { stdout } = await promisify(execFile)(program, words, { timeout: 120_000 });
  return figuresInReport(stdout);
}

/** Reads what the program prints. @throws Error if it reports an error, or no rate */
export function figuresInReport(report: string): Figures {
  const numberIn = (pattern: RegExp): number => Number(pattern.exec(report)?.[1]);
  const rate = numberIn(/Requests\/sec:\s+([\d.]+)/);
  if (Number.isNaN(rate) || report.includes('Error distribution')) {
    throw new Error(`etcd's benchmark has failed: ${report.slice(-500)}`);
  }
  const [p50, p99] = [numberIn(/ 50% in ([\d.]+) secs/), numberIn(/ 99% in ([\d.]+) secs/)];
  return { rate, p50: 1000 * p50, p99: 1000 * p99 };
}

/**
 * Checks of this machine for `quorate doctor`: whether a server with these settings can start, can
 * be reached, and can write fast enough.
 */

import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import * as fs from 'node:fs/promises';
import { isIP } from 'node:net';
import * as path from 'node:path';
import { formatAddress, hostOf, isLoopbackHost } from '../../../core/base/encoding/addresses.ts';
import { silentLog } from '../../../core/base/log.ts';
import { mebibyte } from '../../../core/base/text/units.ts';
import { spaceOf } from '../../../core/storage/disk/node-disk.ts';
import { lookUp } from '../../../core/transport/network/names.ts';
import { socketsMax } from '../../server/process/open-files.ts';
import { checkPort } from '../../server/process/port-check.ts';
import { programVersion } from '../../server/program-version.ts';
import type { ServerConfig } from '../../server/settings/config.ts';
import {
  availableMemory,
  memoryBudget,
  memoryBytesAdvised,
} from '../../server/settings/memory-budget.ts';
import { defaultQuota, largestQuota } from '../../serving/quota/state-quota.ts';
import { type Finding, finding } from './finding.ts';
import { probeMulticast } from './multicast.ts';

/** The number of disk writes that are timed, and the time limit for all of them, milliseconds. */
const writesWanted = 50;
const writingMillisMax = 2000;
/** The size of each timed write, bytes. A small batch of log entries has about this size. */
const writeBytes = 4096;

/** Good disks sync in less than `fairWriteMillis`. From `slowWriteMillis` on, a cluster treats a
 * disk as slow (cluster/gossip/self-report.ts). */
const fairWriteMillis = 10;
const slowWriteMillis = 100;

/** With fewer free bytes on the disk, the log soon cannot create its next segments. */
const freeBytesMin = 256 * mebibyte;

/** Reports the versions of Quorate and Node.js. */
export function checkVersions(): Finding {
  return finding('versions', 'ok', `Quorate ${programVersion()}, Node.js ${process.versions.node}`);
}

/** Checks how many files a server may open. */
export function checkFiles(): Finding {
  let complaint: string | null = null;
  const sockets = socketsMax({
    ...silentLog,
    warn: (_, event) => {
      complaint = event;
    },
  });
  const count = Number.isFinite(sockets) ? `up to ${sockets}` : 'any number of';
  if (complaint === null) return finding('files', 'ok', `this machine allows ${count} connections`);
  return finding('files', 'warning', `${complaint}; now there can be ${sockets} connections`);
}

/** Checks that a server has enough memory, and does not expect more than there is. */
export function checkMemory(wanted: number | null, memory = availableMemory()): Finding {
  const { total } = memoryBudget(wanted, memory);
  const there = Math.min(memory.container || memory.machine, memory.machine);
  const shown = `a server may use ${mebibytes(total)}`;
  if (total > there) {
    const message = `${shown}, but there are only ${mebibytes(there)}: lower memory-bytes-max`;
    return finding('memory', 'problem', message);
  }
  if (total >= memoryBytesAdvised) return finding('memory', 'ok', shown);
  const todo = `give it ${mebibytes(memoryBytesAdvised)}`;
  return finding('memory', 'warning', `${shown}, which large requests can exceed: ${todo}`);
}

/** Checks that the disk has free space, and that the quota fits it. */
export async function checkSpace(
  { data, stateBytesMax }: Pick<ServerConfig, 'data' | 'stateBytesMax'>,
  statfs = fs.statfs,
): Promise<Finding> {
  const stats = await statfs(existing(path.resolve(data))).catch(() => null);
  const { totalBytes: diskBytes = 0, freeBytes = 0 } = stats === null ? {} : spaceOf(stats);
  if (diskBytes > 0 && freeBytes < freeBytesMin) {
    const message = `only ${mebibytes(freeBytes)} of the disk are free: enlarge it, or free space`;
    return finding('space', 'warning', message);
  }
  const quota = stateBytesMax ?? defaultQuota(diskBytes);
  if (quota === 0) return finding('space', 'ok', 'only the disk limits the data');
  const shown = `the data may take ${mebibytes(quota)}`;
  if (diskBytes === 0 || quota <= largestQuota(diskBytes)) return finding('space', 'ok', shown);
  const todo = 'enlarge it, or lower state-bytes-max';
  const lowered = `the quota is lowered to ${mebibytes(largestQuota(diskBytes))}`;
  const message = `${lowered}, half of the disk: ${todo}`;
  return finding('space', 'warning', message);
}

function mebibytes(bytes: number): string {
  return `${Math.round(bytes / mebibyte)} MiB`;
}

/** Checks that a server can listen at its address and be reached there.
 * @param running the name of the Quorate server that already listens there, or null */
export async function checkListen(
  { host, port, peers }: Pick<ServerConfig, 'host' | 'port' | 'peers'>,
  running: string | null,
): Promise<Finding> {
  const where = formatAddress({ host, port });
  if (running === null) {
    const problem = await checkPort(host, port).then(
      () => null,
      (error: Error) => error.message,
    );
    if (problem !== null) return finding('port', 'problem', problem);
  }
  if (isLoopbackHost(host) && peers.some((peer) => !isLoopbackHost(hostOf(peer)))) {
    const advice = `other machines cannot reach a server at ${where}: use --listen 0.0.0.0:${port}`;
    return finding('port', 'problem', advice);
  }
  const state = running === null ? 'is free' : `is used by ${running}, a Quorate server`;
  return finding('port', 'ok', `${where} ${state}`);
}

/** Checks that the names in the settings resolve, and not only to this machine. */
export async function checkNames(addresses: readonly string[]): Promise<readonly Finding[]> {
  const names = new Set(addresses.map(hostOf).filter((host) => isIP(host) === 0));
  names.delete('localhost');
  return Promise.all([...names].map(checkName));
}

async function checkName(name: string): Promise<Finding> {
  const found = await lookUp(name, new AbortController().signal).catch(() => []);
  const hosts = found.map(({ address }) => address);
  if (hosts.length === 0) {
    const message = `the name ${name} has no address: correct it, or add it to DNS or /etc/hosts`;
    return finding('names', 'problem', message);
  }
  if (!hosts.every(isLoopbackHost)) return finding('names', 'ok', `${name} is ${hosts.join(', ')}`);
  const message =
    `the name ${name} is ${hosts.join(', ')}, which is only this machine: correct /etc/hosts, ` +
    'or use an address that other machines reach';
  return finding('names', 'warning', message);
}

/** Checks whether servers can find each other without --peers. */
export async function checkMulticast({ mdns }: Pick<ServerConfig, 'mdns'>): Promise<Finding> {
  if (!mdns) return finding('multicast', 'ok', 'not used');
  const error = await probeMulticast();
  if (error === null) return finding('multicast', 'ok', 'works on this machine');
  const message = `does not work (${error}): servers find each other only by --peers`;
  return finding('multicast', 'warning', message);
}

/** Checks that the clock is synchronized. */
export async function checkClock(): Promise<Finding> {
  const args = ['show', '--property=NTPSynchronized', '--value'];
  const output = await new Promise<string>((resolve) => {
    execFile('timedatectl', args, { timeout: 5000 }, (_, out) => resolve(out.trim()));
  });
  if (output === 'yes') return finding('clock', 'ok', 'it is synchronized');
  const message =
    output === 'no'
      ? 'it is not synchronized: start an NTP service, such as chrony'
      : 'this system does not tell whether it is synchronized: make sure that NTP is active';
  return finding('clock', 'warning', `${message}. Times of records depend on it`);
}

/** Checks how long a write takes to reach the disk. */
export async function checkDisk(data: string): Promise<Finding> {
  const directory = existing(path.resolve(data));
  try {
    const file = path.join(directory, `.quorate-doctor-${randomUUID()}`);
    return judgeWrites(directory, await measureWrites(file));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const advice = 'allow it, or choose another with --data';
    const message = `cannot write to ${directory} (${code}): ${advice}`;
    return finding('disk', 'problem', message);
  }
}

/** Turns the measured times of disk writes (milliseconds) into a finding. Exported for its test. */
export function judgeWrites(directory: string, times: readonly number[]): Finding {
  const sorted = [...times].sort((a, b) => a - b);
  const median = sorted[Math.floor(sorted.length / 2)] ?? 0;
  const [usual, most] = [median, sorted.at(-1) ?? 0].map((millis) => millis.toFixed(1));
  const shown = `a write to ${directory} takes ${usual} ms, at most ${most} ms`;
  if (median < fairWriteMillis) return finding('disk', 'ok', shown);
  const isSlow = median >= slowWriteMillis;
  const result = isSlow
    ? 'the cluster will be slow and may lose its leader'
    : 'each write waits for it';
  const message = `${shown}: ${result}. Use a local SSD that no other program keeps busy`;
  return finding('disk', isSlow ? 'problem' : 'warning', message);
}

/** The time that each write takes to reach the disk, milliseconds. */
async function measureWrites(name: string): Promise<readonly number[]> {
  const times: number[] = [];
  await using file = await fs.open(name, 'wx');
  // The open file is unlinked at once, so that no file stays behind if this process is killed.
  await fs.unlink(name);
  const giveUpAt = performance.now() + writingMillisMax;
  for (let at = 0; at < writesWanted && performance.now() < giveUpAt; at++) {
    const begun = performance.now();
    await file.write(Buffer.alloc(writeBytes, at), 0, writeBytes, at * writeBytes);
    await file.datasync();
    times.push(performance.now() - begun);
  }
  return times;
}

/** The directory, or its nearest parent that exists. */
function existing(directory: string): string {
  const parent = path.dirname(directory);
  return existsSync(directory) || parent === directory ? directory : existing(parent);
}

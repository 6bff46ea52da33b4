/**
 * `quorate doctor`: runs all checks, with the settings that `quorate start` would use.
 */

import { createClientDialer } from '../../client/link/client-dialer.js';
import { formatAddress, isWildcardHost } from '../../encoding/addresses.js';
import { nodeClock } from '../../network/node-clock.js';
import { type RawConfig, readConfig, type ServerConfig } from '../../server/config.js';
import { statusOf } from '../../server/remote-status.js';
import { type Answer, checkCluster } from './cluster-checks.js';
import { type Finding, finding } from './finding.js';
import {
  checkClock,
  checkDisk,
  checkFiles,
  checkListen,
  checkMemory,
  checkMulticast,
  checkNames,
  checkSpace,
  checkVersions,
} from './machine-checks.js';

/** Checks this machine and the servers that the settings or `targets` name. */
export async function* examine(
  flags: RawConfig,
  targets: readonly string[],
): AsyncGenerator<Finding> {
  yield checkVersions();
  yield checkFiles();
  const read = readConfig({ flags, environment: process.env });
  if (!read.ok) {
    for (const error of read.errors) yield finding('settings', 'problem', error);
    return;
  }
  const { config } = read;
  const own = ownAddress(config);
  const here = await ask(config, own);
  yield await checkListen(config, here.status?.self.name ?? null);
  const others = [...new Set([...config.peers, ...targets])].filter((address) => address !== own);
  yield* await checkNames([formatAddress(config), ...config.advertise, ...others]);
  yield await checkMulticast(config);
  yield await checkClock();
  yield checkMemory(config.memoryBytesMax);
  yield await checkDisk(config.data);
  yield await checkSpace(config);
  const answers = await Promise.all(others.map((address) => ask(config, address)));
  yield* checkCluster(here.status === null ? answers : [here, ...answers]);
}

/** The address at which this machine reaches a server with these settings. */
function ownAddress({ host, port }: ServerConfig): string {
  return formatAddress({ host: isWildcardHost(host) ? '127.0.0.1' : host, port });
}

async function ask({ secret }: ServerConfig, address: string): Promise<Answer> {
  const dialer = createClientDialer({ secret }, { clock: nodeClock });
  try {
    const status = await statusOf(dialer, address, new AbortController().signal);
    return { address, status, reason: '' };
  } catch (error) {
    return { address, status: null, reason: (error as Error).message.replace(`${address}: `, '') };
  } finally {
    await dialer.stop();
  }
}

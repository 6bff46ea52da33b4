/**
 * `quorate doctor`: runs all checks, with the settings that `quorate start` would use.
 */

import { existsSync } from 'node:fs';
import { serverParts } from '../../../addons/server-parts.ts';
import { formatAddress } from '../../../core/base/encoding/addresses.ts';
import { silentLog } from '../../../core/base/log.ts';
import { sourceMillisMax } from '../../../core/cluster/discovery/seeds.ts';
import { localAddress, statusOf } from '../../server/remote-status.ts';
import { ServerSecret } from '../../server/secret/server-secret.ts';
import { type RawConfig, readConfig, type ServerConfig } from '../../server/settings/config.ts';
import { certificatesOf } from '../../server/settings/http-settings.ts';
import { seedSources } from '../../server/settings/seed-sources.ts';
import { type Answer, checkCluster } from './cluster-checks.ts';
import { checkEngine, checkFormat } from './data-checks.ts';
import { type Finding, finding } from './finding.ts';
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
} from './machine-checks.ts';

/** Checks this machine and the servers that the settings or `targets` name. */
export async function* examine(
  flags: RawConfig,
  targets: readonly string[],
): AsyncGenerator<Finding> {
  yield checkVersions();
  yield checkEngine();
  yield checkFiles();
  const read = readConfig({ flags, environment: process.env });
  if (!read.ok) {
    for (const error of read.errors) yield finding('settings', 'problem', error);
    return;
  }
  const { config } = read;
  yield* await checkCredentials(config);
  const own = localAddress(config);
  const here = await ask(config, own);
  yield await checkListen(config, here.status?.self.name ?? null);
  const peers = yield* peersOf(config);
  const others = [...new Set([...peers, ...targets])].filter((address) => address !== own);
  yield* await checkNames([formatAddress(config), ...config.advertise, ...others]);
  yield await checkMulticast(config);
  yield await checkClock();
  yield checkMemory(config.memoryBytesMax);
  // The default data directory is below the working directory, where a running server need not be.
  const isElsewhere = (here.status !== null || targets.length > 0) && !existsSync(config.data);
  if (isElsewhere && config.data === `data/${config.id}`) {
    yield finding('disk', 'warning', "not checked: name the server's data directory with --data");
  } else yield* [await checkDisk(config.data), await checkSpace(config)];
  yield* await checkFormat(config.data);
  const answers = await Promise.all(others.map((address) => ask(config, address)));
  const isOwnChecked = here.status !== null || targets.includes(own);
  if (!isOwnChecked && others.length === 0) {
    yield finding('server', 'warning', `no server answers at ${own}, so no cluster was checked`);
  }
  yield* checkCluster(isOwnChecked ? [here, ...answers] : answers, targets);
}

/** Checks that a server can read its certificates, and the files of its add-ons. */
async function checkCredentials(config: ServerConfig): Promise<readonly Finding[]> {
  try {
    // With `tls`, a server that is given no secret makes or finds one.
    await certificatesOf(new ServerSecret(config, silentLog).config, silentLog);
    for (const create of serverParts) create().readFiles?.(config);
    return [];
  } catch (error) {
    return [finding('settings', 'problem', (error as Error).message)];
  }
}

/** Yields a finding for each configured source of peer addresses.
 * @returns the addresses of all peers */
async function* peersOf(config: ServerConfig): AsyncGenerator<Finding, readonly string[]> {
  const peers = [...config.peers];
  for (const source of seedSources(config)) {
    try {
      const addresses = await source.ask(AbortSignal.timeout(sourceMillisMax));
      peers.push(...addresses);
      yield finding('peers', 'ok', `${source.name}: ${addresses.join(', ')}`);
    } catch (error) {
      yield finding('peers', 'problem', `${source.name}: ${(error as Error).message}`);
    }
  }
  return peers;
}

function ask(config: ServerConfig, address: string): Promise<Answer> {
  // A status is no secret of the asker, so an open server may be asked too.
  return statusOf({ secret: config.secret, keptSecrets: 'orOpen' }, address).then(
    (status) => ({ address, status, reason: '' }),
    ({ message }: Error) => ({
      address,
      status: null,
      reason: message.replace(`${address}: `, ''),
    }),
  );
}

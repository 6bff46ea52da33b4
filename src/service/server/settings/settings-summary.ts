/**
 * Summarises the settings for backups and security, which all servers should share. Gossip spreads
 * the summary, and `status` names the servers whose summaries differ.
 *
 * Invariant: the summary has no secret and no path.
 */

import { nodeClock } from '../../../core/base/node-clock.ts';
import { readInTime } from '../auth/watched-files.ts';
import { publicKeysIn } from '../backup/backup-keys.ts';
import type { ServerConfig } from './config.ts';
import { hashText } from './http-settings.ts';
import { addedSettings, settingName, settings } from './settings.ts';

/** The settings for which the summary only says whether they differ from the default, without their
 * value. Paths may differ between machines, and even a hash of a digest would help to guess its
 * password. */
const switches = [
  ...['tls', 'requireClientCert', 'autoTls', 'certFile', 'trustedCaFile', 'clientCrlFile'],
  ...['certUsers', 'auditLog'],
  ...addedSettings.flatMap((part) => part.switches ?? []),
] as readonly (keyof ServerConfig & keyof typeof settings)[];

/** How much of a value's hash goes into the summary, bytes: enough to tell the values within one
 * cluster apart. */
const hashBytes = 4;

/** Summarises the settings for backups and security that differ from the default, as words `name`
 * or `name=hash`. The result goes into the record that the server gossips. */
export async function settingsSummary(config: ServerConfig): Promise<string> {
  const { backupTo, backupRetention, backupKeyFile } = config;
  const compared = {
    backupTo: backupTo?.replace(/\/+$/, '') ?? null,
    backupRetention: backupTo && String(backupRetention),
    backupKeyFile: backupKeyFile && (await publicKeysOf(backupKeyFile)),
  };
  const hashes = Object.entries(compared).flatMap(([name, value]) => {
    if (value === null) return [];
    return `${settingName(name)}=${hashText(value).subarray(0, hashBytes).toHex()}`;
  });
  const changed = switches
    .filter((name) => config[name] !== settings[name].fallback)
    .map((name) => `${config[name] === false ? 'no-' : ''}${settingName(name)}`);
  return [...hashes, ...changed].join(' ');
}

/** The public keys of a backup key file, as text to compare. So a file with a private key equals a
 * file with its public key. An unusable file does not stop the server, because the backup agent
 * raises an alarm for it. */
async function publicKeysOf(file: string): Promise<string> {
  try {
    const keys = await publicKeysIn(String(await readInTime(file, nodeClock)));
    return [...new Set(keys)].sort().join();
  } catch {
    return 'unusable';
  }
}

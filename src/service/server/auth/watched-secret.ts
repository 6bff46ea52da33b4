/**
 * Reads the file of a server's secret again while the server runs, so that a change of the secret
 * needs no signal. A signal would end a program that embeds the server.
 *
 * Invariant: a file that is missing, damaged or open to others leaves the keys as they are.
 */

import { statSync } from 'node:fs';
import type { Clock, Timer } from '../../../core/base/clock.ts';
import { unlessThrown } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import { type NetworkSecret, parseSecret } from '../../../core/transport/network/network-secret.ts';
import { readSecretFile } from '../../../core/transport/network/secret-file.ts';
import type { ServerConfig } from '../settings/config.ts';
import { readInTime, watchFiles } from './watched-files.ts';

/** The secret that a server uses, and its file. Both may change while the server runs. */
interface UsedSecret {
  readonly config: Pick<ServerConfig, 'secret' | 'secretFile'>;
  change(secret: NetworkSecret): void;
}

/** Gives a server the keys of its secret file when they change, until the timer is cancelled. */
export function watchSecret(used: UsedSecret, clock: Pick<Clock, 'after'>, log: Log): Timer {
  // A pipe has given its secret once, and a further read could take the input of the program.
  const { secretFile: first } = used.config;
  const pipe = first !== null && unlessThrown(() => statSync(first).isFile()) === false && first;
  const reload = async (): Promise<void> => {
    const { secret, secretFile: path } = used.config;
    if (secret === null || path === null || path === pipe) return;
    const { ids } = parseSecret(String(await readInTime(path, clock)));
    if (`${ids}` === `${secret.ids}` || path !== used.config.secretFile) return;
    // This read blocks, but the disk has just answered. It also checks who may read the file.
    used.change(parseSecret(readSecretFile(path)));
    log.info({ secretIds: secret.ids }, 'the secret was read again');
  };
  return watchFiles(clock, reload, (error) => {
    log.warn(
      { file: used.config.secretFile, error },
      'the secret cannot be read: the old one stays',
    );
  });
}

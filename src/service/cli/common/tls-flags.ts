/**
 * Reads the files of `--cacert`, `--cert` and `--key`, for the commands that speak the protocol of
 * etcd or ZooKeeper.
 */

import { fileErrorText } from '../../../core/transport/network/file-errors.ts';
import { readSmallFile } from '../../../core/transport/network/small-file.ts';
import { defined } from './arguments.ts';
import { UsageError } from './error-text.ts';

/** The file names that `--cacert`, `--cert` and `--key` give. */
export interface TlsFlags {
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
}

/** The contents of the files that are named. @throws UsageError if they cannot be used */
export async function tlsOf({ cacert, cert, key }: TlsFlags) {
  const { createSecureContext } = await import('node:tls');
  const read = (file?: string) => (file === undefined ? undefined : readSmallFile(file));
  try {
    const tls = defined({ ca: read(cacert), cert: read(cert), key: read(key) });
    createSecureContext(tls);
    return tls;
  } catch (error) {
    throw new UsageError(`check --cacert, --cert and --key: ${fileErrorText(error)}`);
  }
}

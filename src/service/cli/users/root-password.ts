/**
 * Keeps the password of a user root that `quorate user add` has added unasked. Printed, it would
 * end in the logs of scripts. And in a cluster without a secret, the operator's next command, which
 * grants the new user a role, would be refused.
 *
 * Invariant: only the commands about users log in with it, and only if they were given no login.
 */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { hasCode, unlessThrown } from '../../../core/base/errors.ts';
import { configDirectory } from '../../../core/transport/network/account-directories.ts';
import type { Client } from '../../client/client.ts';
import { type CommandContext, credentialsOf, timeLimitOf } from '../common/context.ts';

/** Keeps root's password for the account. @returns the file; null: it cannot be written */
export function keepRootPassword(client: Client, password: string): string | null {
  return unlessThrown(() => {
    const file = fileOf(client);
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    writeFileSync(file, password, { mode: 0o600, flush: true });
    return file;
  });
}

/** Makes a call about users. If it lacks a login, it is repeated with the kept password of root. */
export async function administer<T>(
  { connect, options }: CommandContext,
  call: (client: Client) => Promise<T>,
): Promise<T> {
  const client = await connect();
  try {
    return await call(client);
  } catch (error) {
    const password = unlessThrown(() => readFileSync(fileOf(client), 'utf8'));
    if (!password || !hasCode(error, 'UNAUTHENTICATED')) throw error;
    const given = await credentialsOf(options);
    if (given.user ?? given.token) throw error;
    const library = await import('../../client/connect.ts');
    const { address, clusterId } = client;
    const place = { targets: [address ?? ''], clusterId, timeoutMillis: timeLimitOf(options) };
    try {
      await using root = await library.connect({ ...given, ...place, user: 'root', password });
      return await call(root);
    } catch (again) {
      // Root has another password by now, which the first error asks for.
      throw hasCode(again, 'UNAUTHENTICATED') ? error : again;
    }
  }
}

/** The name of the file is escaped, because a server has chosen it. */
function fileOf({ clusterId }: Client): string {
  return join(configDirectory(), 'passwords', `root-${encodeURIComponent(clusterId ?? '')}`);
}

/**
 * What the checks of ZooKeeper's clients share.
 */

import { homedir } from 'node:os';
import { join } from 'node:path';
import type { Answer } from '../../support/zookeeper/zk-client.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';
import type { Request } from '../../support/zookeeper/zk-codec.ts';
import type { Stage } from '../stage.ts';

/** Where bin/install-tools.sh puts the sources of these clients. */
export const sources = join(homedir(), '.cache/quorate/zookeeper');

/** Sends one request to a running server, in a new session. */
export async function ask({ servers }: Stage, request: Request): Promise<Answer> {
  const client = await ZkClient.connect(servers.running[0]?.address as string);
  const answer = await client.call(request);
  await client.call({ op: 'closeSession' });
  client.close();
  return answer;
}

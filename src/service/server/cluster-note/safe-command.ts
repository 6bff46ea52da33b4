/**
 * Tells the operator of a server which command is safe to repeat. A server without peers, or with
 * `leader`, creates a cluster when it finds none. That is right for the first server. But if its
 * machine is replaced while the other members are down, the same command creates a second cluster.
 */

import type { PeerAddresses } from '../../../core/base/encoding/address-list.ts';
import type { Log } from '../../../core/base/log.ts';
import type { ServerConfig } from '../settings/config.ts';
import { hasPeers } from '../settings/seed-sources.ts';

/** How many members the command names. Of three, two may be down. */
const namedMax = 3;

type Command = Pick<ServerConfig, 'id' | 'expect' | 'leader'> & Parameters<typeof hasPeers>[0];

/** Makes the function that gets the members on other machines, and logs the command to use. */
export function safeCommandAdvice(given: Command, log: Log) {
  const createsAlone = given.leader || (!hasPeers(given) && (given.expect ?? 1) === 1);
  let logged = '';
  return (clusterName: string, far: readonly PeerAddresses[]): void => {
    const addresses = far.flatMap((member) => member.addresses.slice(0, 1));
    const peers = addresses.slice(0, namedMax).join(',');
    if (!createsAlone || peers === '' || peers === logged) return;
    logged = peers;
    const command = `make run-server SERVER_ID=${given.id} CLUSTER=${clusterName} PEERS=${peers}`;
    const todo =
      `keep its other options${given.leader ? ', except --leader (make: LEADER)' : ''}; without ` +
      `make, give --peers ${peers}. The present command would create a second cluster if this ` +
      'machine is replaced while the others are down';
    log.info({ command, todo }, 'from now on, start this server with peers');
  };
}

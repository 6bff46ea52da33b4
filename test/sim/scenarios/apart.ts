/**
 * Steps of the simulations in which servers have each created a cluster, and meet later.
 */

import * as assert from 'uvu/assert';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import type { LocalNetwork, UncheckedServer } from '../env/unchecked-server.ts';

/** Starts servers without PEERS that cannot reach one another, so each creates a cluster. */
export function apart(
  local: LocalNetwork,
  names: readonly string[],
  hasMdns = false,
): UncheckedServer[] {
  const servers = names.map((name, at) => {
    return local.add({ name, address: `192.168.1.${at + 1}:5555`, seeds: [], hasMdns });
  });
  for (const from of names.keys()) for (const to of names.keys()) local.network.block(from, to);
  for (const server of servers) server.start();
  local.pass(3000);
  assert.is(clusterCount(servers), names.length);
  local.network.unblockAll();
  return servers;
}

export function restart(server: UncheckedServer, peers: readonly UncheckedServer[]): void {
  server.kill();
  server.command = { ...server.command, seeds: peers.map(({ address }) => address) };
  server.start();
}

/** The number of clusters. It fails if a server is in none. */
export function clusterCount(servers: readonly UncheckedServer[]): number {
  for (const { address, status } of servers) {
    assert.ok(status?.clusterId, `${address} waits for ${status?.self.waitingFor}`);
  }
  return new Set(servers.map(({ status }) => status?.clusterId)).size;
}

/** Grants a lease at a server. @param acknowledged called if that succeeds */
export function write(server: UncheckedServer, lease: number, acknowledged = (): void => {}): void {
  const command = encodeCommand({ op: 'grantLease', tag: null, lease, ttlMillis: 3_600_000 });
  server.replica?.execute(command, (outcome) => {
    if (outcome.ok && outcome.value.kind === 'leaseGranted') acknowledged();
  });
}

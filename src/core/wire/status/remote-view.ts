/**
 * Removes addresses that must not be sent to another machine. A loopback address leads its reader
 * to the reader's own machine, where another cluster may answer. So such an address is sent only
 * over connections within the machine.
 */

import type { Addressed } from '../../base/encoding/address-list.ts';
import { hostOf, isLoopbackHost } from '../../base/encoding/addresses.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import type { ClusterStatus } from './status.ts';
import { secondCluster } from './verdict.ts';

/** The addresses without loopback addresses, which would mislead a reader on another machine. */
export function addressesForRemote(addresses: readonly string[]): readonly string[] {
  return addresses.filter((address) => !isLoopbackHost(hostOf(address)));
}

/** An error for a client on another machine: the leader that it names has no loopback addresses. */
export function errorForRemote(error: ErrorInfo): ErrorInfo {
  const { leader } = error;
  return leader === undefined ? error : { ...error, leader: forRemote(leader) };
}

/** A status for a client on another machine, without loopback addresses. */
export function statusForRemote(status: ClusterStatus): ClusterStatus {
  const members = status.members.map(forRemote);
  const otherClusters = status.otherClusters.map(forRemote);
  const rest = status.verdict.findings.filter(({ kind }) => kind !== 'name');
  const verdict = { ...status.verdict, findings: [...rest, ...otherClusters.map(secondCluster)] };
  return { ...status, members, otherClusters, verdict };
}

/** A copy of a server's description with only the addresses that another machine can use. */
export function forRemote<T extends Addressed>(value: T): T {
  return { ...value, addresses: addressesForRemote(value.addresses) };
}

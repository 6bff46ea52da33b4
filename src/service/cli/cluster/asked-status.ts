/**
 * Gets the status that a command shows. A name may stand for several servers, of which a new one
 * has not joined yet. Its status would say that there is no cluster, so a member's is preferred.
 */

import { formatAddress, hostOf, portOf } from '../../../core/base/encoding/addresses.ts';
import { lookUp } from '../../../core/transport/network/names.ts';
import type { ClusterStatus } from '../../proto/client/client-messages.ts';
import { anyCluster, type CommandContext, namedTargets, openClient } from '../common/context.ts';
import type { GlobalOptions } from '../common/global-options.ts';

/** How long the other servers of a name may take to answer, milliseconds. */
const othersMillisMax = 2000;

/** The status of the first server that answers, or of a member that has the same name. */
export async function askedStatus({ connect, limits, options }: CommandContext) {
  const client = await connect(anyCluster);
  const first = await client.status(limits());
  if (first.self.memberId !== null) return first;
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, AbortSignal.timeout(othersMillisMax)]);
  const ofName = async (target: string): Promise<ClusterStatus> => {
    const found = await lookUp(hostOf(target), signal);
    const all = found.map(({ address }) => formatAddress({ host: address, port: portOf(target) }));
    const others = all.includes(client.address) ? all.filter((one) => one !== client.address) : [];
    return Promise.any(others.map((address) => statusOfMember(address, options, signal)));
  };
  const targets = await namedTargets(options);
  return Promise.any(targets.map(ofName))
    .catch(() => first)
    .finally(() => done.abort());
}

/** @throws if the server does not answer, or is no member */
async function statusOfMember(address: string, options: GlobalOptions, signal: AbortSignal) {
  await using client = await openClient({ ...options, ...anyCluster, targets: [address] }, signal);
  const status = await client.status({ signal });
  if (status.self.memberId === null) throw new Error(`${address} is no member`);
  return status;
}

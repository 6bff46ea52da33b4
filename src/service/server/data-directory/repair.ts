/**
 * Repairs a member whose log is damaged, whose state differs from that of the others, or that has
 * no snapshot to begin from. If its cluster works without it, its data is set aside, and it joins
 * again as a new server with the same name. It receives all data from the others and replaces the
 * old member. Its votes and acknowledgements are lost with the log, so it must not continue as that
 * member.
 *
 * Invariant: nothing is set aside before a leader of that cluster has answered. This server must
 * be a member or evicted, and a majority without it must have confirmed the leader since the
 * request: a leader that has not yet noticed the loss of its majority may need this very log.
 * Without a leader, the log may be needed for `force-new-cluster`. So the server keeps asking,
 * since the others may still be starting, and can be stopped at any time.
 */

import type { BaseDeps } from '../../../core/base/base-deps.ts';
import type { Clock } from '../../../core/base/clock.ts';
import { hasCode } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import { nodeClock } from '../../../core/base/node-clock.ts';
import { Seeds } from '../../../core/cluster/discovery/seeds.ts';
import type { Membership } from '../../../core/raft/types.ts';
import { generatePeerKey } from '../../../core/transport/libp2p/peer-key.ts';
import { resolveAddress } from '../../../core/transport/network/addresses.ts';
import type { ClusterStatus } from '../../proto/client/client-messages.ts';
import { statusOf } from '../remote-status.ts';
import type { ServerConfig } from '../settings/config.ts';
import { seedSources } from '../settings/seed-sources.ts';
import type { OpenDirectory } from './data-directory.ts';

/** Time between two rounds of asking the other members for a leader, milliseconds. An election
 * takes no longer. */
const pauseMillis = 1000;

/** How often to log what the server waits for, milliseconds. */
const reportMillis = 60_000;

export interface RepairDeps extends BaseDeps {
  /** The addresses at which other members may be reached. */
  readonly seeds: Seeds;
  /** Requests the status of a server, after a majority has confirmed its leader. Rejects on a
   * timeout, or when `giveUp` is aborted. */
  readonly ask: (address: string, giveUp: AbortSignal) => Promise<ClusterStatus>;
  /** Sets the log aside, durably; the server can then join as a new one. */
  readonly setAside: () => Promise<void>;
}

/** What a damaged server has learned from another server: who leads, and whether an operator has
 * removed the damaged server. */
interface Answer {
  /** Name of the leader. */
  readonly leader: string;
  readonly isRemoved: boolean;
}

/**
 * Sets the data of a damaged member aside, if its cluster works without it. Waits for a leader
 * while there is none.
 * @param error why the member could not start
 * @param giveUp ends the wait
 * @returns false: nothing was changed, and the error remains
 */
export async function setAsideIfClusterWorks(
  error: unknown,
  membership: Membership | null,
  deps: RepairDeps,
  giveUp: AbortSignal,
): Promise<boolean> {
  const { log, seeds, setAside } = deps;
  const isDamage = hasCode(error, 'DAMAGED');
  if (!isDamage || membership === null || !seeds.areGiven) return false;
  log.error({ error: error.message }, 'the log is damaged; asking the other members for a leader');
  const answer = await firstAnswer(membership, deps, giveUp);
  if (answer === null) return false;
  const { leader, isRemoved } = answer;
  if (isRemoved) {
    const todo = 'to join as a new member, move the data directory away and start again';
    log.error({ leader, todo }, 'the cluster has a leader, but this server is no longer a member');
    return false;
  }
  log.warn(
    { leader },
    'the cluster has a leader: this server joins again and receives all data from the others',
  );
  await setAside();
  return true;
}

/** Asks all addresses, round after round, until one reports a leader; null: aborted. */
async function firstAnswer(
  membership: Membership,
  { clock, log, seeds, ask }: RepairDeps,
  giveUp: AbortSignal,
): Promise<Answer | null> {
  let reportAt = clock.monotonicMillis();
  while (!giveUp.aborted) {
    seeds.refresh();
    const { addresses } = seeds;
    const errors = new Set(seeds.all.flatMap(({ problem }) => problem ?? []));
    for (const address of addresses) {
      const status = await ask(address, giveUp).catch((error: Error) => {
        errors.add(error.message);
        return null;
      });
      if (giveUp.aborted) return null;
      const answer = status === null ? null : answerIn(status, membership);
      if (answer !== null) return answer;
    }
    if (clock.monotonicMillis() >= reportAt) {
      reportAt = clock.monotonicMillis() + reportMillis;
      const todo =
        'start the other members; until then nothing is changed, and you can stop this server';
      log.warn({ addresses, errors: [...errors], todo }, 'no leader found yet; still asking');
    }
    await pause(clock, giveUp);
  }
  return null;
}

/** Reads from another server's status who leads, and whether this server was removed. Returns
 * null if the status shows no other leader of this cluster, or may be out of date. */
function answerIn(status: ClusterStatus, membership: Membership): Answer | null {
  const { clusterId, leader, members, self, evictedIds = [] } = status;
  if (clusterId !== membership.clusterId || leader === null) return null;
  if (leader.memberId === membership.memberId) return null;
  const isMember = members.some(({ memberId }) => memberId === membership.memberId);
  if (isMember || evictedIds.includes(membership.memberId)) {
    return { leader: leader.name, isRemoved: false };
  }
  // Only the leader's status proves a removal, and only once the change is applied. A follower may
  // not have applied this server's admission yet.
  const isPending = status.configurationIndex > status.appliedIndex;
  const isSure = self.memberId === leader.memberId && !isPending;
  return isSure ? { leader: leader.name, isRemoved: true } : null;
}

function pause(clock: Clock, giveUp: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      giveUp.removeEventListener('abort', end);
      resolve();
    };
    const timer = clock.after(pauseMillis, end);
    giveUp.addEventListener('abort', end);
  });
}

/** Most addresses at which an evicted or damaged server looks for its cluster. */
const seedsMax = 64;

/**
 * Repairs the data directory of a server that could not start, if its cluster works without it.
 *
 * @param error why it could not start
 * @param giveUp ends the wait for a leader
 * @returns false: nothing was changed, and the error remains
 */
export async function repairDirectory(
  error: unknown,
  { config, directory, log }: { config: ServerConfig; directory: OpenDirectory; log: Log },
  giveUp: AbortSignal,
): Promise<boolean> {
  // A cluster that was just restored from a backup has no other members from which to repair.
  if (!config.repair || directory.identity.restored !== undefined) return false;
  const { membership } = directory;
  const sources = seedSources(config);
  const lookups = new AbortController();
  const resolve = (address: string) => resolveAddress(address, lookups.signal);
  const seedDeps = { sources, resolve, clock: nodeClock, log };
  const seeds = new Seeds(seedsOf(config, directory, []), seedDeps);
  const deps = {
    clock: nodeClock,
    log,
    seeds,
    ask: (address: string, signal: AbortSignal) =>
      statusOf(config, address, signal, 'confirmedStatus'),
    setAside: async () => {
      const privateKey = await generatePeerKey();
      if (membership !== null) await directory.setAside(membership, { privateKey, giveUp });
    },
  };
  return await setAsideIfClusterWorks(error, membership, deps, giveUp).finally(() => {
    seeds.stop();
    lookups.abort();
  });
}

/** The addresses at which an evicted or damaged server looks for its cluster. They include its
 * address book, because it may have been started without the setting `peers`. */
export function seedsOf(
  { peers }: ServerConfig,
  { addresses, identity }: Pick<OpenDirectory, 'addresses' | 'identity'>,
  others: readonly string[],
): readonly string[] {
  const named = identity.restored?.peers ?? [];
  const known = addresses.flatMap((peer) => peer.addresses);
  return [...new Set([...peers, ...named, ...others, ...known])].slice(0, seedsMax);
}

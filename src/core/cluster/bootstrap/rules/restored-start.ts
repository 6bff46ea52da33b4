/**
 * Decides what a server does at its first start after a restore. The server's directory holds a
 * complete single-member cluster that has never run. Other servers may have been restored from the
 * same backup, so only one of them starts its cluster. The others set their copies aside, and join.
 * A cluster that already knows the server's name is from an earlier restore, which the operator may
 * want to undo.
 *
 * A server's group names the restored servers that it has heard of. The group only grows, and is on
 * disk before it is reported. A server starts its cluster if it was restored last in its group, and
 * all in the group report the same group.
 *
 * Invariant: of two servers whose groups share a server, at most one starts its cluster. The shared
 * server has reported both groups, so one contains the other. The owner of the smaller group has
 * then reported the larger one before it started. So they are equal, and have one last server.
 * Source: docs/adr/0032.
 */

import { utf8Bytes } from '../../../base/text/utf8.ts';
import type { RestoredReport } from '../../../transport/messages/handshake.ts';

/** Hexadecimal digits at the end of a restored cluster's id that identify its backup. */
const backupDigits = 24;

/** The largest list of restored servers' names as JSON, bytes. The list must fit into a handshake,
 * and 20 of the longest names do. */
const groupBytesMax = 2048;

/** The id of a restored cluster. It ends with a part of the backup's digest, so every handshake
 * shows whether a cluster began with that backup. Both arguments have 64 hexadecimal digits. */
export function restoredClusterId(random: string, backupDigest: string): string {
  return random.slice(0, -backupDigits) + backupDigest.slice(0, backupDigits);
}

/** Whether two clusters began with the same backup. `restoredId` must be the id of a restored
 * cluster. */
export function hasSameBackup(clusterId: string, restoredId: string): boolean {
  return clusterId.endsWith(restoredId.slice(-backupDigits));
}

/** Another server, as its handshake describes it. */
export interface ReachedServer {
  readonly name: string;
  /** The id of the cluster that the other server is in, or is bound to join; null: none. */
  readonly clusterId: string | null;
  /** Whether the other server's cluster has or had a member with the name of this server. Null: the
   * other server has not answered yet, or is no member. */
  readonly knowsName: boolean | null;
  /** What the other server reports about its restore; null unless it also waits after a restore. */
  readonly restored: RestoredReport | null;
  /** Whether the other server answered at an address in PEERS. */
  readonly isSeed: boolean;
}

/** What a restored server knows. */
export interface RestoredView {
  readonly name: string;
  readonly own: RestoredReport;
  /** The setting EXPECT: how many servers must be found before the cluster starts; null: not
   * set. */
  readonly expect: number | null;
  /** Why addresses in PEERS have not answered, one line each. */
  readonly unanswered: readonly string[];
  readonly servers: readonly ReachedServer[];
}

/** What a restored server does next. */
export type RestoredStep =
  | { readonly kind: 'start' }
  | { readonly kind: 'join'; readonly clusterId: string }
  /** Write this group (the names of the known restored servers) to disk, then report it to
   * others. */
  | { readonly kind: 'report'; readonly group: readonly string[] }
  /** Do nothing for now. With `conflict`, waiting does not help: an operator must act. */
  | { readonly kind: 'wait' | 'conflict'; readonly waitingFor: string };

type Restored = ReachedServer & { readonly restored: RestoredReport };

/** Decides the next step of a restored server from what it knows now. The reports of other servers
 * may be outdated. */
export function restoredStep(view: RestoredView): RestoredStep {
  const { name, own, expect, unanswered, servers } = view;
  const fitting = servers.filter((server) => !hasOtherData(server, own));
  const running = fitting.filter(({ clusterId }) => clusterId !== null);
  if (running.length > 0) return joinRunning(name, running);
  const others = servers.filter((server) => hasOtherData(server, own));
  const isTooFew = fitting.length + 1 < (expect ?? 0);
  const conflicts = others.filter(({ isSeed }) => isSeed || isTooFew).map(conflictWith);
  if (conflicts.length > 0) return { kind: 'conflict', waitingFor: conflicts.sort().join('; ') };
  if (unanswered.length > 0) return wait(`an answer of all its peers (${unanswered.join('; ')})`);
  if (isTooFew) return wait(`${expect} servers, of which ${fitting.length + 1} are found`);

  const restored = fitting.filter((server): server is Restored => server.restored !== null);
  const names = [name, ...restored.map((server) => server.name)];
  const twice = names.find((each, at) => names.indexOf(each) !== at);
  if (twice !== undefined) {
    return conflict(`two restored servers are named ${twice}: restore one with another --id`);
  }
  const seen = restored.flatMap((server) => server.restored.group);
  const group = [...new Set([...own.group, ...names, ...seen])].sort();
  if (utf8Bytes(JSON.stringify(group)).length > groupBytesMax) {
    return conflict('too many servers are restored: restore 20 at most, and start the rest empty');
  }
  if (group.length > own.group.length) return { kind: 'report', group };
  return elect(view, fitting, restored);
}

/** The step when some servers are in a cluster that began with this backup, or wait to join it. */
function joinRunning(name: string, running: readonly ReachedServer[]): RestoredStep {
  const earlier = running.find(({ knowsName }) => knowsName === true);
  if (earlier !== undefined) {
    return conflict(
      `${earlier.name} is in a cluster from an earlier restore of this backup, with a member ` +
        `named ${name}: to return to the backup, stop all its servers; to rejoin it, start with ` +
        'an empty data directory; for a separate copy, restore with another --cluster',
    );
  }
  const clusterId = running.find(({ knowsName }) => knowsName === false)?.clusterId ?? null;
  if (clusterId !== null) return { kind: 'join', clusterId };
  return wait(`a member of the cluster of ${running.map((server) => server.name).join(', ')}`);
}

/** Decides whether this server starts the cluster: it does if all restored servers report the same
 * group, and it was restored last. This server must have reported its own group. */
function elect(
  { name, own }: RestoredView,
  fitting: readonly ReachedServer[],
  restored: readonly Restored[],
): RestoredStep {
  // A server whose directory was emptied has no cluster to start.
  const emptied = fitting.filter((server) => server.restored === null);
  // The other servers' groups are subsets of this server's group, so equal lengths mean equal
  // groups.
  const agreeing = restored.filter((server) => server.restored.group.length === own.group.length);
  const decided = new Set([name, ...[...emptied, ...agreeing].map((server) => server.name)]);
  const missing = own.group.filter((each) => !decided.has(each));
  if (missing.length > 0) return wait(`${missing.join(', ')} to find all restored servers`);
  const later = restored.filter((server) => isLater(server.restored, own));
  if (later.length === 0) return { kind: 'start' };
  return { kind: 'wait', waitingFor: 'the server that was restored last to start the cluster' };
}

/** Whether `one` was restored after `other`. The later restore has the higher log index and
 * revisions; the cluster id breaks a tie. */
function isLater(one: RestoredReport, other: RestoredReport): boolean {
  return one.index === other.index ? one.clusterId > other.clusterId : one.index > other.index;
}

function hasOtherData({ clusterId, restored }: ReachedServer, own: RestoredReport): boolean {
  const id = clusterId ?? restored?.clusterId;
  return id !== undefined && !hasSameBackup(id, own.clusterId);
}

function conflictWith({ name, clusterId }: ReachedServer): string {
  return clusterId === null
    ? `${name} was restored from another backup, or with other options: restore the same file ` +
        'in the same way on all servers'
    : `${name} is in a cluster that did not begin with this backup: move the data directory ` +
        'away that you do not want, and start that server again';
}

function wait(what: string): RestoredStep {
  const alone = 'to go on without them, start one restored server with --leader (QUORATE_LEADER=1)';
  return { kind: 'wait', waitingFor: `${what}; ${alone}` };
}

function conflict(waitingFor: string): RestoredStep {
  return { kind: 'conflict', waitingFor };
}

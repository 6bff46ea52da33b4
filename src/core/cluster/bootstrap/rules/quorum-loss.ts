/**
 * Decides whether a cluster that has lost its majority for good may be rebuilt from the log of one
 * voter, and lists what may be lost. Only an operator's explicit command starts the rebuild
 * (tools/backup/force-new-cluster.ts, docs/guides/troubleshooting.md).
 *
 * Invariant: nothing is rebuilt while the old cluster can still decide, or while another reachable
 * voter has a more advanced log: that log may contain committed entries that are missing here.
 */

import { isVoter, voteResult } from '../../../raft/configuration/quorum.ts';
import type { Configuration, Index, MemberId, MemberInfo, Term } from '../../../raft/types.ts';

/** The term and the index of the last entry of a Raft log. */
export interface LogEnd {
  readonly lastTerm: Term;
  readonly lastIndex: Index;
}

/** The stopped server from whose log a cluster may be rebuilt. */
export interface Survivor extends LogEnd {
  readonly memberId: MemberId;
  /** The newest configuration in the stopped server's log. */
  readonly configuration: Configuration;
  /** Whether the stopped server's log holds any entry. */
  readonly hasEntries: boolean;
}

/** A running server, with the state that it reported. */
export interface AskedServer extends LogEnd {
  readonly name: string;
  readonly peerId: string;
  /** The asked server's cluster, compared with that of the stopped server from whose log the
   * rebuild would start. `none`: the asked server is in no cluster yet. */
  readonly cluster: 'same' | 'other' | 'none';
  /** The name of the leader that the asked server knows; null: it knows none. */
  readonly leader: string | null;
}

/** Why the cluster must not be rebuilt from the survivor's log, one line; null: it may be
 * rebuilt. */
export function rebuildError(survivor: Survivor, asked: readonly AskedServer[]): string | null {
  const { memberId, configuration, hasEntries } = survivor;
  const { members } = configuration;
  const moved = asked.find(({ cluster, peerId }) => {
    return cluster === 'other' && members.some((each) => each.peerId === peerId);
  });
  if (moved !== undefined) {
    return (
      `${moved.name} is in another cluster already: if that was rebuilt from it, move this data ` +
      `directory away and start this server with ${moved.name} as its peer`
    );
  }
  const self = members.find(({ id }) => id === memberId);
  const running = asked.filter(({ cluster }) => cluster === 'same');
  if (self !== undefined && includesPeer(running, self)) {
    return 'a copy of this data directory is in use: stop that server first';
  }
  const voters = votingMembers(configuration);
  if (self === undefined || !voters.includes(self)) {
    const names = namesOf(voters);
    return `this server has no vote, so the cluster cannot be rebuilt from it; voters: ${names}`;
  }
  if (!hasEntries) return 'its log is empty: start a new cluster instead';
  const led = running.find(({ leader }) => leader !== null);
  if (led !== undefined) {
    return `${led.name} has a leader (${led.leader}): the cluster works; start this server again`;
  }
  const reached = voters.filter((voter) => includesPeer(running, voter));
  const votes = new Map([self, ...reached].map(({ id }) => [id, true]));
  if (voteResult(configuration, votes) === 'won') {
    const others = reached.length === 0 ? '' : ` with ${namesOf(reached)}`;
    return `this server${others} forms a majority: start it again, and nothing is lost`;
  }
  const best = moreAdvanced(survivor, asked).find((server) => includesPeer(voters, server));
  if (best === undefined) return null;
  return (
    `${best.name} has a more advanced log (it ends at entry ${best.lastIndex} of term ` +
    `${best.lastTerm}): stop that server and rebuild from its data directory`
  );
}

/** Lines for the operator that list what may be lost, or become valid, if the cluster is rebuilt
 * from the survivor's log. */
export function rebuildLosses(
  survivor: Survivor,
  asked: readonly AskedServer[],
): readonly string[] {
  const { memberId, configuration, lastIndex } = survivor;
  const others = configuration.members.filter(({ id }) => id !== memberId);
  return [
    `writes that were acknowledged and are not in this log: all after entry ${lastIndex}, if any`,
    'no loss, but a change: writes at its end that were never acknowledged become valid',
    `the membership of ${namesOf(others)}: they are not members of the new cluster`,
    ...moreAdvanced(survivor, asked).map(({ name, lastIndex: end }) => {
      return `${name}, without a vote, has a more advanced log, up to entry ${end}`;
    }),
  ];
}

/** The members that vote; in a joint phase, those of both halves. */
export function votingMembers(configuration: Configuration): readonly MemberInfo[] {
  return configuration.members.filter(({ id }) => isVoter(configuration, id));
}

/** Servers of the same cluster whose log is more up to date than the survivor's, best first. */
function moreAdvanced(
  { lastTerm, lastIndex }: LogEnd,
  asked: readonly AskedServer[],
): readonly AskedServer[] {
  return asked
    .filter(({ cluster }) => cluster === 'same')
    .filter((each) => {
      return each.lastTerm > lastTerm || (each.lastTerm === lastTerm && each.lastIndex > lastIndex);
    })
    .toSorted((a, b) => b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex);
}

type Peer = Pick<MemberInfo, 'peerId'>;

function includesPeer(servers: readonly Peer[], { peerId }: Peer): boolean {
  return servers.some((server) => server.peerId === peerId);
}

function namesOf(members: readonly MemberInfo[]): string {
  return members.map(({ name }) => name).join(', ');
}

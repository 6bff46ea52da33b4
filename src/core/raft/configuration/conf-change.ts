/**
 * Computes the next configuration. Checks a requested change and returns the joint configuration
 * that leads to it, or the final one if the voters stay the same. change.ts decides when a change
 * may be proposed, cluster/membership/ whether it is wise.
 * Invariant: every configuration that leaves this file satisfies `validateConfiguration`.
 * Source: Raft thesis 4.3; etcd's tracker.Config for the four sets.
 */

import { assert } from '../../base/assert.ts';
import type { Configuration, MemberChange, MemberId, MemberInfo } from '../types.ts';
import { isVoter } from './quorum.ts';

/** The result of checking a change: the configuration to append, or one line saying why not. */
export type PlannedChange =
  | { readonly ok: true; readonly configuration: Configuration }
  | { readonly ok: false; readonly message: string };

/** The voters and learners after the change. */
interface Wanted {
  readonly voters: Set<MemberId>;
  readonly learners: Set<MemberId>;
  readonly members: Map<MemberId, MemberInfo>;
}

function sortedIds(ids: Iterable<MemberId>): MemberId[] {
  return [...ids].sort((a, b) => a - b);
}

function isSortedSet(ids: readonly MemberId[]): boolean {
  return ids.every((id, i) => i === 0 || (ids[i - 1] as MemberId) < id);
}

/**
 * Returns every rule of the type `Configuration` that `configuration` breaks, one sentence each.
 */
export function validateConfiguration(configuration: Configuration): readonly string[] {
  const { voters, votersOutgoing, learners, learnersNext, members } = configuration;
  const errors: string[] = [];
  const ids = members.map((member) => member.id);
  for (const set of [voters, votersOutgoing, learners, learnersNext, ids]) {
    if (!isSortedSet(set)) errors.push(`not a sorted set: ${set.join(' ')}`);
  }
  if (voters.length === 0) errors.push('no voter');
  const named = new Set([...voters, ...votersOutgoing, ...learners, ...learnersNext]);
  if (sortedIds(named).join() !== ids.join()) errors.push('members are not those of the sets');
  for (const id of learners) {
    if (isVoter(configuration, id)) errors.push(`learner ${id} is a voter too`);
  }
  for (const id of learnersNext) {
    if (!votersOutgoing.includes(id) || voters.includes(id)) {
      errors.push(`${id} becomes a learner but is not an outgoing voter alone`);
    }
  }
  return errors;
}

function addLearner(wanted: Wanted, current: Configuration, learner: MemberInfo): string | null {
  if (wanted.members.has(learner.id)) return 'only one server can join with each change';
  for (const member of current.members) {
    if (member.peerId === learner.peerId) return `peer id ${learner.peerId} is member ${member.id}`;
    if (member.incarnation === learner.incarnation) {
      return `incarnation ${learner.incarnation} is member ${member.id}`;
    }
  }
  wanted.members.set(learner.id, learner);
  wanted.learners.add(learner.id);
  return null;
}

/** Applies one membership change to `wanted`. Returns why the change is impossible, or null. */
function alter(wanted: Wanted, { op, id }: Extract<MemberChange, { id: MemberId }>): string | null {
  switch (op) {
    case 'drain':
    case 'undrain': {
      const member = wanted.members.get(id);
      if (member === undefined) return `${id} is no member`;
      const { drained: _, ...inService } = member;
      wanted.members.set(id, op === 'drain' ? { ...inService, drained: true } : inService);
      return null;
    }
    case 'promote':
      if (!wanted.learners.delete(id)) return `${id} is not a learner`;
      wanted.voters.add(id);
      return null;
    case 'demote':
      if (!wanted.voters.delete(id)) return `${id} is not a voter`;
      wanted.learners.add(id);
      return null;
    case 'remove':
      return wanted.voters.delete(id) || wanted.learners.delete(id) ? null : `${id} is no member`;
  }
}

/**
 * Checks `changes` against `current`, which is not joint. Returns the configuration to append: a
 * joint one when the voters change, else the final one. `learnerId` is the index that the new entry
 * will have, and so the id of an added learner. Without changes, the entry only puts its reason
 * into the history.
 */
export function planChange(
  current: Configuration,
  changes: readonly MemberChange[],
  learnerId: MemberId,
  reason: string,
): PlannedChange {
  const wanted: Wanted = {
    voters: new Set(current.voters),
    learners: new Set(current.learners),
    members: new Map(current.members.map((member) => [member.id, member])),
  };
  const touched = new Set<MemberId>();
  for (const change of changes) {
    let error: string | null;
    if (change.op === 'addLearner') {
      error = addLearner(wanted, current, { ...change.member, id: learnerId });
    } else {
      error = touched.has(change.id) ? `${change.id} is named twice` : alter(wanted, change);
      touched.add(change.id);
    }
    if (error !== null) return { ok: false, message: error };
  }
  if (wanted.voters.size === 0) return { ok: false, message: 'no voter would be left' };
  return { ok: true, configuration: inherit(current, enter(current, wanted, reason)) };
}

/** Carries `replaces`, which no membership change touches, over into the next configuration. */
function inherit({ replaces }: Configuration, next: Configuration): Configuration {
  return replaces === undefined ? next : { ...next, replaces };
}

function enter(current: Configuration, wanted: Wanted, reason: string): Configuration {
  const pool = [...wanted.members.values()];
  const voters = sortedIds(wanted.voters);
  const learners = sortedIds(wanted.learners);
  return voters.join() === current.voters.join()
    ? assemble({ voters, votersOutgoing: [], learners, learnersNext: [], reason }, pool)
    : enterJoint(current.voters, { voters, learners, reason }, pool);
}

/**
 * The joint configuration between `outgoing` and `wanted`. Outgoing voters that become learners
 * wait in `learnersNext`, because no member may be a voter and a learner at once.
 * @param pool all members that the sets may contain.
 */
export function enterJoint(
  outgoing: readonly MemberId[],
  wanted: Pick<Configuration, 'voters' | 'learners' | 'reason'>,
  pool: readonly MemberInfo[],
): Configuration {
  const learners = wanted.learners.filter((id) => !outgoing.includes(id));
  const learnersNext = wanted.learners.filter((id) => outgoing.includes(id));
  const { voters, reason } = wanted;
  return assemble({ voters, votersOutgoing: outgoing, learners, learnersNext, reason }, pool);
}

/** The final configuration that follows a joint one. */
export function leaveJoint(joint: Configuration): Configuration {
  const learners = sortedIds([...joint.learners, ...joint.learnersNext]);
  const { voters, reason } = joint;
  const sets = { voters, votersOutgoing: [], learners, learnersNext: [], reason };
  return inherit(joint, assemble(sets, joint.members));
}

function assemble(
  sets: Omit<Configuration, 'members' | 'replaces'>,
  pool: readonly MemberInfo[],
): Configuration {
  const { voters, votersOutgoing, learners, learnersNext, reason } = sets;
  const named = new Set([...voters, ...votersOutgoing, ...learners, ...learnersNext]);
  const members = pool.filter((member) => named.has(member.id)).sort((a, b) => a.id - b.id);
  const configuration = { voters, votersOutgoing, learners, learnersNext, members, reason };
  const errors = validateConfiguration(configuration);
  assert(errors.length === 0, errors.join('; '));
  return configuration;
}

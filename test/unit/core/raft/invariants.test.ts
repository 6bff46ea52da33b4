/**
 * The assertions of the core detect what a faulty handler could do to its state.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { enterJoint, leaveJoint } from '../../../../src/core/raft/configuration/conf-change.ts';
import { becomeLeader } from '../../../../src/core/raft/election/roles.ts';
import { assertConsistent, assertSafeChange } from '../../../../src/core/raft/invariants.ts';
import { raftOptionsDefault } from '../../../../src/core/raft/options.ts';
import { sendTimeoutNow } from '../../../../src/core/raft/replication/commit.ts';
import { CoreState } from '../../../../src/core/raft/state.ts';
import { configurationOf, entry } from './lone-core.ts';

const three = configurationOf(3);
const joint = enterJoint(three.voters, { voters: [1], learners: [], reason: '' }, three.members);
const toPeer = { from: 1, to: 2, term: 1 };

/** Server 1 of three, which leads in term 1 and has committed its first entry, at index 4. */
function leader(): CoreState {
  const base = { index: 3, term: 0, configuration: three, configurationIndex: 3 };
  const log = { base, termRuns: [], configurations: [], lastIndex: 3, tail: [] };
  const own = { self: 1, joinIndex: 0, seed: 1, hardState: { term: 1, vote: 1 }, applied: 3 };
  const state = new CoreState(raftOptionsDefault, { ...log, ...own });
  state.role = 'candidate';
  becomeLeader(state, false);
  state.commitTo(4);
  return state;
}

const set = (fields: Partial<CoreState>) => (state: CoreState) => Object.assign(state, fields);

function changeTwice(state: CoreState, isCommitted: boolean): void {
  state.log.append([entry(5, 1, joint)]);
  if (isCommitted) state.commitTo(5);
  assertSafeChange(state, joint);
}

const faults: Readonly<Record<string, (state: CoreState) => unknown>> = {
  'only what is committed is applied': set({ applied: 5 }),
  'the log has all that is committed': (state) => state.log.truncate(4),
  'no entry is of a later term than the server': (state) => state.log.append([entry(5, 2)]),
  'only a leader has followers': set({ role: 'follower' }),
  'only a leader follows itself': set({ leader: 2 }),
  'a leader has voted for itself': set({ vote: 2 }),
  "a leader's log ends in its own term": set({ term: 2 }),
  'a change begins when the last one is committed': (state) => changeTwice(state, false),
  'a joint configuration is left first': (state) => changeTwice(state, true),
  'a leader commits before it changes': (state) => {
    assertSafeChange(set({ commit: 3 })(state), joint);
  },
  'voters change only by joint consensus': (state) => assertSafeChange(state, leaveJoint(joint)),
  'only a voter is asked to campaign': (state) => sendTimeoutNow(state, 4, 'now'),
  'nothing is promised before it is on disk': (state) => {
    state.sendNow({ ...toPeer, type: 'voteReply', preVote: false, granted: true });
  },
};

test('a leader without a fault passes', () => {
  assertConsistent(leader());
  assertSafeChange(leader(), joint);
});

for (const [message, fault] of Object.entries(faults)) {
  test(`it is asserted that ${message}`, () => {
    const state = leader();
    const step = (): void => {
      fault(state);
      assertConsistent(state);
    };
    assert.throws(step, (error: Error) => error.message === message);
  });
}

test.run();

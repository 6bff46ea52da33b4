/**
 * When a server may answer from its own state.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { LocalState } from '../../../../../src/service/api/common/local-state.ts';
import { ServerSession } from '../../../../../src/service/api/common/server-session.ts';
import type { CommandOutcome, ReplicaApi } from '../../../../../src/service/serving/api.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** A follower whose leader answers every command at once, with entries 11, 12 and so on. */
class Follower {
  hasLeader = false;
  isAuthDue = false;
  appliedIndex = 10;
  barriers = 0;
  #lastIndex = 10;

  readKeys(_op: object, _consistency: string, answer: (outcome: object) => void): void {
    this.barriers += 1;
    answer(this.hasLeader ? { ok: true } : { ok: false, error: { code: 'NO_LEADER' } });
  }

  execute(_command: Uint8Array, answer: (outcome: CommandOutcome) => void): void {
    this.#lastIndex += 1;
    const entry = { index: this.#lastIndex, term: 1 };
    answer({ ok: true, value: { kind: 'session', session: 1, ...entry }, entry });
  }
}

function started() {
  const clock = new FakeClock();
  const follower = new Follower();
  const replica = follower as unknown as ReplicaApi;
  const session = new ServerSession(replica, clock);
  const local = new LocalState(replica, session, clock);
  local.start();
  return { clock, follower, session, local };
}

test('a started server catches up without a client, and then needs no leader', () => {
  const { clock, follower, local } = started();
  clock.pass(1000);
  assert.is(local.isCurrent, false);
  follower.hasLeader = true;
  clock.pass(1000);
  follower.hasLeader = false;
  const { barriers } = follower;
  clock.pass(1000);
  assert.equal([local.isCurrent, follower.barriers], [true, barriers]);
});

test('a server has not caught up while authentication is still to be turned on', () => {
  const { clock, follower, local } = started();
  follower.hasLeader = true;
  follower.isAuthDue = true;
  clock.pass(1000);
  const codes: unknown[] = [];
  local.catchUp((error) => codes.push(error?.code));
  assert.equal([local.hasCaughtUp, codes], [false, ['NO_LEADER']]);
  follower.isAuthDue = false;
  clock.pass(1000);
  assert.ok(local.hasCaughtUp);
});

test('a stopped server no longer tries to catch up', () => {
  const { clock, follower, local } = started();
  local.stop();
  clock.pass(1000);
  assert.is(follower.barriers, 1);
});

test('a write that is answered before it is applied here holds up local reads', () => {
  const { clock, follower, session, local } = started();
  follower.hasLeader = true;
  clock.pass(1000);
  session.execute({ op: 'compactKeys', revision: 1 }, (outcome) => assert.ok(outcome.ok));
  follower.appliedIndex = 11;
  assert.is(local.isCurrent, false);
  follower.appliedIndex = 12;
  assert.is(local.isCurrent, true);
});

test.run();

/**
 * The user with which a program joins, before and after the version of the state machine that lets
 * programs have users.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Backend } from '../../../../../src/service/api/common/api.ts';
import type { Call, StreamMethod } from '../../../../../src/service/api/grpc/methods.ts';
import { joinMethod } from '../../../../../src/service/api/quorate/methods/join.ts';
import type { ReplicaApi } from '../../../../../src/service/serving/api.ts';
import type { NewProgram } from '../../../../../src/service/serving/programs.ts';
import { testGate } from '../../../../support/api/test-gate.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** Joins with the secret, as a remote program. @returns the user with which it is attached */
function join(version: 'active' | 'near' | 'held back'): string | undefined {
  const attached: NewProgram[] = [];
  const replica = {
    hasVersion: () => version === 'active',
    awaitsVersion: () => version === 'near',
    onAuthChanged: () => () => {},
    roster: { members: { ok: true, value: [] } },
    programs: { attach: (program: NewProgram) => attached.push(program) && {} },
  } as unknown as ReplicaApi;
  const clock = new FakeClock();
  const backend = { replica, clock, authorizer: testGate(replica, clock)() } as unknown as Backend;
  const call = { client: { isRoot: true }, onDrained: () => {} } as unknown as Call<never>;
  const value = { label: 'p', kind: 'program', token: 't', tags: {} };
  const receiver = (joinMethod(backend) as unknown as StreamMethod).open(call);
  receiver.message({ steps: [{ step: { $case: 'hello', value } }] } as never);
  assert.is(attached.length, 1);
  return attached[0]?.user;
}

test('a program has no user while a server could not read it', () => {
  assert.equal([join('held back'), join('active')], [undefined, 'root']);
});

test('a program that would get its user in a moment must join again', () => {
  assert.throws(() => join('near'), /about to activate a newer version/);
});

test.run();

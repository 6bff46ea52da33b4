/**
 * Renewals that take long, as during a failover.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EtcdContext } from '../../../../../src/addons/etcd/front/etcd-context.ts';
import { leaseService } from '../../../../../src/addons/etcd/front/lease-service.ts';
import { LongRanges } from '../../../../../src/addons/etcd/front/long-ranges.ts';
import { ClientMemory } from '../../../../../src/service/api/admission/client-memory.ts';
import type { WriteAnswer } from '../../../../../src/service/api/common/server-session.ts';
import type { Call, StreamMethod } from '../../../../../src/service/api/grpc/methods.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function keepAliveOf(context: EtcdContext): StreamMethod {
  return leaseService(context, new LongRanges(context)).leaseKeepAlive as unknown as StreamMethod;
}

test('a renewal shows the revision from before it, and the term from after it', () => {
  const replica = { revision: 5, term: 1 };
  const answers: WriteAnswer[] = [];
  const context = {
    replica,
    header: (revision = replica.revision) => ({ revision, raft_term: replica.term }),
    session: { executeRepeatable: (_command: object, answer: WriteAnswer) => answers.push(answer) },
  };
  const sent: object[] = [];
  const call = { send: (response: object) => sent.push(response) };
  const method = keepAliveOf(context as unknown as EtcdContext);
  method.open(call as unknown as Call<never>).message({ ID: 7 } as never);
  Object.assign(replica, { revision: 6, term: 2 });
  answers[0]?.({ ok: true, value: { kind: 'leasesRenewed', ttls: [3000], index: 9, term: 2 } });
  assert.equal(sent, [{ header: { revision: 5, raft_term: 2 }, ID: 7, TTL: 3 }]);
});

test('a call is paused while many of its renewals wait', () => {
  const answers: WriteAnswer[] = [];
  const context = {
    replica: {},
    header: () => ({}),
    session: { executeRepeatable: (_command: object, answer: WriteAnswer) => answers.push(answer) },
  };
  const pauses: boolean[] = [];
  const call = { send: () => undefined, setPaused: (isPaused: boolean) => pauses.push(isPaused) };
  const method = keepAliveOf(context as unknown as EtcdContext);
  const receiver = method.open(call as unknown as Call<never>);
  for (let i = 0; i < 5000 && pauses.length === 0; i++) receiver.message({ ID: 7 } as never);
  assert.equal(pauses, [true]);
  answers[0]?.({ ok: true, value: { kind: 'leasesRenewed', ttls: [3000], index: 9, term: 2 } });
  assert.equal(pauses, [true, false]);
});

test('a call has one command under way, and counts its renewals until they are answered', () => {
  const answers: (() => void)[] = [];
  const executeRepeatable = ({ leases }: { leases: number[] }, answer: WriteAnswer) => {
    const ttls = leases.map((lease) => lease * 1000);
    answers.push(() =>
      answer({ ok: true, value: { kind: 'leasesRenewed', ttls, index: 9, term: 2 } }),
    );
  };
  const context = { replica: {}, header: () => ({}), session: { executeRepeatable } };
  const account = new ClientMemory(new FakeClock(), 0).open(() => undefined);
  const sent: object[] = [];
  const call = { account, isClosed: false, send: (response: object) => sent.push(response) };
  const receiver = keepAliveOf(context as unknown as EtcdContext).open(
    call as unknown as Call<never>,
  );
  for (const ID of [1, 2, 3]) receiver.message({ ID } as never);
  for (const _ of [1, 2]) {
    assert.is(answers.length, 1);
    answers.shift()?.();
  }
  assert.equal(
    sent,
    [1, 2, 3].map((ID) => ({ header: {}, ID, TTL: ID })),
  );
  assert.throws(() => {
    for (let ID = 1; ID < 1000; ID++) receiver.message({ ID } as never);
  }, /too many requests/);
  call.isClosed = true;
  answers.shift()?.();
  assert.equal([answers.length, account.keptBytes], [0, 0]);
});

test.run();

/**
 * The loop that dials addresses, in virtual time: how often it dials, and what it remembers.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { QuorateError } from '../../../../../src/core/base/errors.ts';
import {
  AddressProber,
  type AddressProberDeps,
} from '../../../../../src/core/cluster/discovery/address-prober.ts';
import { HandshakeRejectedError } from '../../../../../src/core/transport/transport.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { handshake } from './strangers.ts';

/** A network in which the host of an address says what happens there. */
function stage(clusterId: string | null = null) {
  const clock = new FakeClock();
  const dials: string[] = [];
  const ownKeys: string[] = [];
  const probe = async (address: string, signal: AbortSignal) => {
    dials.push(address);
    const [host] = address.split(':');
    if (host === 'linked') return { peer: 'peer', handshake };
    if (host === 'rejects') throw new HandshakeRejectedError('rejected', 'peer', handshake);
    if (host === 'program') throw new QuorateError('WRONG_CLUSTER', 'no server');
    if (host === 'self') throw new QuorateError('BAD_REQUEST', 'itself');
    if (host === 'hangs') await new Promise((end) => signal.addEventListener('abort', end));
    throw new QuorateError('DISCONNECTED', 'no answer');
  };
  const prober = new AddressProber({
    clock,
    transport: { probe, isLinked: () => true },
    peers: { self: { clusterId }, peerHandshake: () => undefined },
    ownKeyAt: (address: string) => ownKeys.push(address),
  } as unknown as AddressProberDeps);
  const search = (addresses: string[]) => prober.add({ addresses: () => addresses });
  const count = (address: string): number => dials.filter((one) => one === address).length;
  return { clock, prober, dials, ownKeys, search, count };
}

test('each answer has its kind, and is forgotten when no search names the address', async () => {
  const { clock, prober, search, ownKeys } = stage();
  const all = ['linked:1', 'rejects:1', 'program:1', 'self:1', 'closed:1', 'hangs:1'];
  const named = [...all];
  search(named);
  await clock.elapse(50);
  const kinds = () => all.map((address) => prober.resultAt(address)?.kind);
  assert.equal(kinds(), ['accepted', 'rejected', 'foreign', 'ownKey', 'unreachable', undefined]);
  assert.equal(ownKeys, ['self:1']);
  named.length = 0;
  await clock.elapse(100);
  assert.not(kinds().some(Boolean));
});

for (const [who, clusterId, counts] of [
  ['a server without a cluster', null, [20, 4, 5]],
  ['a member', 'c1', [20, 5, 1]],
] as const) {
  test(`${who} dials an address once at a time, also for two searches`, async () => {
    const { clock, search, count } = stage(clusterId);
    const addresses = ['closed:1', 'hangs:1', 'linked:1'];
    search(addresses);
    search(addresses);
    await clock.elapse(9950);
    assert.equal(addresses.map(count), counts);
  });
}

test('a long list is dialled in turn at a limited rate, and delays no other search', async () => {
  const { clock, search, dials, count } = stage('c1');
  const many = Array.from({ length: 100 }, (_, port) => `closed:${port}`);
  search(many);
  search(['lost:1']);
  await clock.elapse(9950);
  assert.is(count('lost:1'), 20);
  assert.ok(many.every((address) => count(address) > 0));
  assert.ok(dials.length - 20 <= 116, `${dials.length} dials`);
});

test('after a stop nothing is dialled', async () => {
  const { clock, prober, search, dials } = stage();
  search(['closed:1']);
  await clock.elapse(50);
  prober.stop();
  await clock.elapse(5000);
  assert.is(dials.length, 1);
});

test.run();

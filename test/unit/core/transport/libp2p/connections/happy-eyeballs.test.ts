/**
 * Dialling several addresses of one server: what a wrong one costs, and who must answer.
 */

import type { Connection, Libp2p } from '@libp2p/interface';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
// biome-ignore format: on one line, this import would be too long.
import {
  dialHappyEyeballs,
} from '../../../../../../src/core/transport/libp2p/connections/happy-eyeballs.ts';
import { FakeClock } from '../../../../../support/fake-clock.ts';
import { within } from '../../../../../support/transport/transport-world.ts';

interface Dial {
  readonly address: string;
  readonly signal: AbortSignal;
  /** The machine accepts the connection; its server has not answered yet. */
  accept(): void;
  answer(peer: string): void;
  fail(reason: string): void;
}

function stage(addresses: readonly string[], peer: string | null, otherDials = 0) {
  const clock = new FakeClock();
  const dials: Dial[] = [];
  const unwanted: string[] = [];
  const dial = (target: Multiaddr, options: { signal: AbortSignal; onProgress: Progress }) =>
    new Promise<Connection>((resolve, reject) => {
      dials.push({
        address: target.toString(),
        signal: options.signal,
        accept: () => options.onProgress({ type: 'upgrader:encrypt-outbound-connection' }),
        answer: (who) => resolve({ remotePeer: { toString: () => who } } as Connection),
        fail: (reason) => reject(new Error(reason)),
      });
    });
  const found = dialHappyEyeballs(
    addresses.map((address) => multiaddr(address)),
    peer,
    new AbortController().signal,
    {
      node: { dial, getDialQueue: () => new Array(otherDials) } as unknown as Libp2p,
      clock,
      unwanted: ({ remotePeer }) => unwanted.push(remotePeer.toString()),
    },
  ).then((connection) => connection.remotePeer.toString());
  return { clock, dials, unwanted, found };
}

type Progress = (event: { readonly type: string }) => void;

const [a, b, c] = ['/ip4/10.0.0.1/tcp/1', '/ip4/10.0.0.2/tcp/1', '/ip4/10.0.0.3/tcp/1'] as const;
const soon = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test('an address that gives no answer costs a quarter of a second', async () => {
  const { clock, dials, found } = stage([a, b, c], null);
  assert.equal(
    dials.map(({ address }) => address),
    [a],
  );
  clock.pass(249);
  assert.is(dials.length, 1);
  clock.pass(1);
  assert.equal(
    dials.map(({ address }) => address),
    [a, b],
  );
  dials[1]?.answer('right');
  assert.is(await within(found, 'the second'), 'right');
  assert.ok(dials[0]?.signal.aborted, 'the first is given up');
  clock.pass(10_000);
  assert.is(dials.length, 2, 'nothing is dialled after that');
});

test('one that rejects costs nothing, and when all fail that is told', async () => {
  const { dials, found } = stage([a, b], null);
  dials[0]?.fail('rejected');
  await soon();
  assert.is(dials.length, 2);
  dials[1]?.fail('silent');
  const reported = await within(
    found.then(
      () => [],
      (error: AggregateError) => error.errors.map(({ message }: Error) => message),
    ),
    'the end',
  );
  assert.equal(reported, ['rejected', 'silent']);
});

test('a server that is slow to answer is not dialled twice', async () => {
  const { clock, dials, found } = stage([a, b], null);
  dials[0]?.accept();
  clock.pass(5000);
  assert.is(dials.length, 1);
  dials[0]?.answer('slow');
  assert.is(await within(found, 'the slow one'), 'slow');
});

test('whoever else answers at an address is not taken', async () => {
  const { dials, unwanted, found } = stage([a, b], 'right');
  dials[0]?.answer('wrong');
  await soon();
  dials[1]?.answer('right');
  assert.is(await within(found, 'the right one'), 'right');
  assert.equal(unwanted, ['wrong']);
});

test('a second connection that came too late is not wanted', async () => {
  const { clock, dials, unwanted, found } = stage([a, b], null);
  clock.pass(250);
  dials[1]?.answer('fast');
  dials[0]?.answer('late');
  assert.is(await within(found, 'the first answer'), 'fast');
  assert.equal(unwanted, ['late']);
});

test('in a flood of dials, each takes one socket', async () => {
  const { clock, dials, found } = stage([a, b, c], null, 256);
  clock.pass(3000);
  assert.is(dials.length, 1);
  dials[0]?.fail('timed out');
  await soon();
  dials[1]?.answer('right');
  assert.is(await within(found, 'the second'), 'right');
});

test.run();

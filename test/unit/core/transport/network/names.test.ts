/**
 * Addresses may be names, and a name may come to mean another machine: it is resolved at every dial
 * of a kept peer and at every probe, and only a slow answer is remembered. The two machines are
 * 127.0.0.1 and ::1, because macOS has no other loopback addresses.
 */

import resolver, { Resolver } from 'node:dns/promises';
import { syncBuiltinESMExports } from 'node:module';
import { isIP } from 'node:net';
import { mock } from 'node:test';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createTransport } from '../../../../../src/core/transport/libp2p/connections/libp2p-transport.ts';
import { generatePeerKey } from '../../../../../src/core/transport/libp2p/peer-key.ts';
import { resolveHost } from '../../../../../src/core/transport/network/addresses.ts';
import type { Transport } from '../../../../../src/core/transport/transport.ts';
import { ipv6, linux, testWith } from '../../../../requirements.ts';
import {
  CollectedLog,
  Owner,
  realClock,
  within,
} from '../../../../support/transport/transport-world.ts';

/** What each name means now. */
const names = new Map<string, readonly string[]>();
let asked = 0;

/** The lookups of the name `dead.test` that are pending. */
const hanging = new Map<Resolver, () => void>();

async function addressesOf(name: string): Promise<readonly string[]> {
  asked += 1;
  if (name === 'slow.test') await new Promise((resolve) => setTimeout(resolve, 1050));
  const addresses = names.get(name);
  if (addresses === undefined) throw Object.assign(new Error(name), { code: 'ENOTFOUND' });
  return addresses;
}

// Linux asks the name servers, and other systems their own resolver. No query leaves the process.
test.before(() => {
  mock.method(resolver, 'lookup', async (name: string) =>
    (await addressesOf(name)).map((address) => ({ address, family: isIP(address) })),
  );
  mock.method(Resolver.prototype, 'resolve4', async function (this: Resolver, name: string) {
    if (name === 'dead.test') await new Promise<void>((end) => hanging.set(this, end));
    return addressesOf(name);
  });
  mock.method(Resolver.prototype, 'resolve6', async () => []);
  mock.method(Resolver.prototype, 'cancel', function (this: Resolver) {
    hanging.get(this)?.();
    hanging.delete(this);
  });
  syncBuiltinESMExports();
});

test.after(() => {
  mock.restoreAll();
  syncBuiltinESMExports();
});

async function start(
  name: string,
  where: { host: string; port: number; privateKey?: Uint8Array },
): Promise<{ transport: Transport; owner: Owner; log: CollectedLog }> {
  const privateKey = where.privateKey ?? (await generatePeerKey());
  const log = new CollectedLog();
  const transport = createTransport(
    { mdns: false, clusterName: 'test', redialMillisMax: 200, ...where, privateKey },
    { clock: realClock, log, seed: 1 },
  );
  const owner = new Owner(name);
  await within(transport.start(owner), 'start');
  return { transport, owner, log };
}

const portOf = (transport: Transport): number =>
  Number(transport.addresses()[0]?.split(':').at(-1));

testWith(ipv6)('a kept peer is found again when its name means another address', async () => {
  const privateKey = await generatePeerKey();
  const a = await start('a', { host: '127.0.0.1', port: 0 });
  let b = await start('b', { host: '::1', port: 0, privateKey });
  const { self } = b.transport;
  const port = portOf(b.transport);
  try {
    // Unknown at first, then wrong, then right.
    a.transport.keep(self, [`moving.test:${port}`]);
    await new Promise((resolve) => setTimeout(resolve, 300));
    assert.ok(asked >= 2, `it was asked ${asked} times`);
    names.set('moving.test', ['127.0.0.1']);
    await new Promise((resolve) => setTimeout(resolve, 300));
    assert.not.ok(a.transport.isLinked(self));
    names.set('moving.test', ['127.0.0.1', '::1']);
    await a.owner.until(() => a.transport.isLinked(self), 'the link');

    await within(b.transport.stop(), 'stop');
    await a.owner.until(() => a.owner.count(`down ${self}`) === 1, 'link down');
    names.set('moving.test', ['::1']);
    b = await start('b again', { host: '127.0.0.1', port, privateKey });
    const before = asked;
    await new Promise((resolve) => setTimeout(resolve, 400));
    assert.not.ok(a.transport.isLinked(self), 'the old address led to it');
    names.set('moving.test', ['127.0.0.1']);
    await a.owner.until(() => a.owner.count(`up ${self}`) === 2, 'the second link');
    assert.ok(asked > before + 1, 'each dial asks');
  } finally {
    await within(Promise.all([a.transport.stop(), b.transport.stop()]), 'stop');
  }
});

test('a host name that means loopback, as on Debian, is warned of', async () => {
  names.set('debian.test', ['127.0.0.1']);
  names.set('right.test', ['127.0.0.1', '0.0.0.0']);
  // Where it listens, and whether that is probably not meant.
  const rows: [string, boolean][] = [
    ['debian.test', true],
    ['right.test', false],
    ['127.0.0.1', false],
    ['0.0.0.0', false],
  ];
  for (const [host, isWarned] of rows) {
    const { transport, log } = await start('a', { host, port: 0 });
    const address = transport.addresses()[0];
    assert.is(log.has(`it listens on ${address} only, and "${host}" means`), isWarned, host);
    await within(transport.stop(), 'stop');
  }
});

testWith(ipv6)('a probe asks each time', async () => {
  const a = await start('a', { host: '127.0.0.1', port: 0 });
  const b = await start('b', { host: '127.0.0.1', port: 0 });
  const c = await start('c', { host: '::1', port: portOf(b.transport) });
  const probe = async (): Promise<string> => {
    const address = `probed.test:${portOf(b.transport)}`;
    return (await a.transport.probe(address, AbortSignal.timeout(4000))).peer;
  };
  try {
    names.set('probed.test', ['127.0.0.1']);
    assert.is(await within(probe(), 'the first'), b.transport.self);
    names.set('probed.test', ['::1']);
    assert.is(await within(probe(), 'the second'), c.transport.self);
  } finally {
    await within(Promise.all([a, b, c].map((one) => one.transport.stop())), 'stop');
  }
});

test('an answer that comes after its probe has ended serves the next one', async () => {
  const a = await start('a', { host: '127.0.0.1', port: 0 });
  const b = await start('b', { host: '127.0.0.1', port: 0 });
  names.set('slow.test', ['127.0.0.1']);
  const probe = (millis: number) =>
    a.transport.probe(`slow.test:${portOf(b.transport)}`, AbortSignal.timeout(millis));
  try {
    const before = asked;
    assert.match(await probe(10).then(String, String), /no answer in time/);
    await within(resolveHost('slow.test', new AbortController().signal), 'the answer');
    assert.is((await within(probe(4000), 'the next probe')).peer, b.transport.self);
    assert.is(asked, before + 1);
  } finally {
    await within(Promise.all([a.transport.stop(), b.transport.stop()]), 'stop');
  }
});

testWith(linux)('a lookup that hangs ends when its last caller has given up', async () => {
  const [first, second] = [new AbortController(), new AbortController()];
  const ended = [first, second].map(({ signal }) => resolveHost('dead.test', signal).catch(String));
  first.abort();
  assert.is(hanging.size, 1);
  second.abort();
  assert.is(hanging.size, 0);
  assert.match(String(await within(Promise.all(ended), 'the end')), 'does not resolve');
});

testWith(linux)(
  'a name that hangs hides no other address of a peer, and ends at the stop',
  async () => {
    const a = await start('a', { host: '127.0.0.1', port: 0 });
    const b = await start('b', { host: '127.0.0.1', port: 0 });
    try {
      a.transport.keep(b.transport.self, ['dead.test:1', ...b.transport.addresses()]);
      await a.owner.until(() => a.transport.isLinked(b.transport.self), 'the link');
      assert.is(hanging.size, 1);
    } finally {
      await within(Promise.all([a.transport.stop(), b.transport.stop()]), 'stop');
    }
    assert.is(hanging.size, 0);
  },
);

test.run();

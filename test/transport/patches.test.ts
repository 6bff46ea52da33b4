/**
 * The versions of libp2p's packages that the workarounds of src/p2p were made for: they use
 * what their types do not promise. With another version look whether each workaround still finds
 * what it changes, measure again what docs/dev/libp2p.md says of it, and only then change the row
 * here.
 */

import { readFileSync } from 'node:fs';
import { yamux } from '@libp2p/yamux';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { quietLogger } from '../../src/p2p/patches/quiet-logger.js';
import { startServer } from './hostile-world.js';

const patched: readonly (readonly [name: string, version: string, patches: string])[] = [
  ['libp2p', '3.3.11', 'libp2p-node'],
  ['@libp2p/tcp', '11.0.28', 'patches/cork, patches/shared-port'],
  ['@libp2p/utils', '7.4.1', 'guards/private-network, guards/negotiation-guard'],
  ['@libp2p/noise', '17.0.3', 'patches/needless-work'],
  ['@libp2p/yamux', '8.0.3', 'patches/muxer-bounds, patches/window-updates'],
  ['@libp2p/mdns', '12.0.32', 'discovery/mdns'],
  ['@chainsafe/libp2p-gossipsub', '17.1.1', 'discovery/gossip-topic'],
];

for (const [name, version, patches] of patched) {
  test(`${name} is the version that its patches were made for: ${patches}`, () => {
    const { version: installed } = JSON.parse(
      readFileSync(`node_modules/${name}/package.json`, 'utf8'),
    );
    assert.is(installed, version);
    for (const patch of patches.split(', ')) {
      assert.ok(readFileSync(`src/p2p/${patch}.ts`, 'utf8').includes('as unknown as'));
    }
  });
}

test('a transport does not start if it cannot limit the frames of Yamux', async () => {
  const connection = Object.assign(new EventTarget(), { log: quietLogger.forComponent('test') });
  const muxer = yamux({ enableKeepAlive: false })().createStreamMuxer(connection as never);
  const prototype = Object.getPrototypeOf(muxer);
  const { onData } = prototype;
  prototype.onData = undefined;
  try {
    const outcome = await startServer('one').then(({ transport }) => transport.stop(), String);
    assert.match(outcome ?? 'it started', /cannot limit the frames of this version/);
  } finally {
    prototype.onData = onData;
  }
});

test.run();

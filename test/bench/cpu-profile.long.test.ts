/**
 * The sums of a CPU profile: which part a script counts for, and that only the time asked for does.
 */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { addProfile, partOf, type Spent } from './cpu-profile.ts';

const rows: readonly (readonly [url: string, name: string, part: string])[] = [
  ['file:///a/dist/core/raft/core.js', 'step', 'raft'],
  ['file:///a/dist/index.js', '', 'index'],
  ['file:///a/test/bench/load.ts', 'x', 'bench'],
  ['file:///a/node_modules/@libp2p/noise/dist/src/crypto.js', 'x', 'Noise: encryption'],
  ['file:///a/node_modules/@libp2p/yamux/dist/src/stream.js', 'x', 'Yamux: streams'],
  ['file:///a/node_modules/libp2p/dist/src/x.js', 'x', 'libp2p, other'],
  ['wasm://wasm/0123', 'wasm-function[3]', 'Noise: encryption'],
  ['file:///a/dist/core/transport/transport.js', 'x', 'transport'],
  ['node:internal/crypto/cipher', 'x', 'Noise: encryption'],
  ['node:net', 'x', 'Node: sockets'],
  ['node:internal/timers', 'x', 'Node: timers, events, other'],
  ['', '(idle)', 'idle'],
  ['', '(program)', 'native code'],
  ['', 'writev', 'built-in functions'],
];

for (const [url, name, part] of rows) {
  test(`${url || 'no script'} ${name} counts for ${part}`, () => {
    assert.is(partOf(url, name), part);
  });
}

/** What a profile with these nodes and samples spent between two moments. */
function spentIn(profile: object, from: number, to: number): Spent {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-profile-'));
  try {
    const file = join(directory, 'x.cpuprofile');
    writeFileSync(file, JSON.stringify({ startTime: 1000, ...profile }));
    const spent = { parts: new Map<string, number>(), functions: new Map<string, number>() };
    addProfile(spent, file, from, to);
    return spent;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

function frame(functionName: string, url: string): object {
  return { callFrame: { functionName, url, lineNumber: 0 } };
}

test('only samples between the two moments count, each until the next one', () => {
  const nodes = [
    { id: 1, ...frame('step', 'file:///a/dist/core/raft/core.js') },
    { id: 2, ...frame('put', 'file:///a/dist/service/state/machine.js') },
  ];
  const samples = { samples: [1, 1, 2, 1], timeDeltas: [0, 10, 20, 40] };
  const spent = spentIn({ nodes, ...samples }, 1005, 1060);
  assert.equal(
    [...spent.parts],
    [
      ['raft', 20],
      ['state', 40],
    ],
  );
  assert.is(spent.functions.get('step raft/core.js:1'), 20);
});

test('a native function counts for who called it, and keeps its own name', () => {
  const nodes = [
    { id: 1, ...frame('(root)', ''), children: [2, 5] },
    { id: 2, ...frame('flush', 'node:net'), children: [3] },
    { id: 3, ...frame('writev', ''), children: [4] },
    { id: 4, ...frame('call', '') },
    { id: 5, ...frame('(program)', '') },
  ];
  const samples = { samples: [3, 4, 5, 1], timeDeltas: [0, 10, 20, 40] };
  const spent = spentIn({ nodes, ...samples }, 1000, 2000);
  assert.equal(
    [...spent.parts],
    [
      ['Node: sockets', 30],
      ['native code', 40],
      ['built-in functions', 0],
    ],
  );
  assert.is(spent.functions.get('writev'), 10);
});

test.run();

/**
 * The outside test fails on builds with a planted bug, each time for the right reason. The bugs are
 * mutants. These runs are short, and have little data and only the fault that uncovers the bug.
 */

// Left to the soak, because it builds Quorate once for each bug.
// runs alone: six servers and six clients
// time limit: 1500 s

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { mutants } from '../../mutants/mutants.ts';
import { patched } from '../../mutants/source-patch.ts';
import { testWith } from '../../requirements.ts';
import { useShortTimeouts } from '../../support/server/election-timeouts.ts';
import { inLab } from '../lab.ts';
import type { FaultName } from './faults.ts';
import { outsideRequirements, outsideServers, runOutside } from './outside.ts';

useShortTimeouts();

const test = testWith(...outsideRequirements);

const bugs: readonly (readonly [mutant: string, fault: FaultName, violation: RegExp])[] = [
  ['read-before-applied', 'partition', /not linearizable: read of/],
  ['sync-does-not-wait', 'partition', /not linearizable: read of zookeeper/],
  ['etcd-watch-skips-a-revision', 'power-cut-of-all', /a watch is wrong .* event of etcd/],
  ['fence-left-at-home', 'paused-clients', /a lock had two holders: .* write of library/],
];

/** Builds a copy of the project with a mutant in a directory. @returns its `quorate.js` */
function buildWith(name: string, directory: string): string {
  const mutant = mutants.find((each) => each.name === name);
  assert.ok(mutant, `no mutant is named ${name}`);
  for (const part of ['package.json', 'tsconfig.json', 'bin', 'src']) {
    fs.cpSync(part, join(directory, part), { recursive: true });
  }
  fs.symlinkSync(resolve('node_modules'), join(directory, 'node_modules'));
  const source = patched(fs.readFileSync(mutant.file, 'utf8'), mutant);
  fs.writeFileSync(join(directory, mutant.file), `// @ts-nocheck\n${source}`);
  execFileSync(process.execPath, ['bin/build.js'], { cwd: directory, stdio: 'inherit' });
  return join(directory, 'bin/quorate.js');
}

for (const [name, fault, violation] of bugs) {
  test(
    `finds the bug ${name}`,
    inLab(outsideServers, async (lab) => {
      const program = buildWith(name, join(lab.directory, 'build'));
      const options = { seconds: 60, seed: 1, faults: [fault], dataMiB: 8, program };
      const failure = await runOutside(lab, options, console.log).catch((error: Error) => error);
      console.log(failure?.message);
      assert.match(String(failure), violation);
    }),
  );
}

test.run();

/**
 * Runs each fuzzer briefly, with a fixed seed. run.ts runs them for longer.
 */

// runs alone: it floods three servers

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../soak.ts';
import { Fuzzing, fuzzers, type Tally } from './fuzzers.ts';

const fuzzing = new Fuzzing();
test.after(() => fuzzing.stop());

for (const name of Object.keys(fuzzers)) {
  test(`${name}: no crash, no hang and limited memory, and some inputs reach deep`, async () => {
    // On a busy machine, a client may leave before its answer has come.
    const isDone = ({ inputs, deep }: Tally) => inputs >= (deep > 0 ? sample(64, 640) : 1000);
    const { deep } = await fuzzing.run(name, 1, isDone);
    assert.ok(deep > 0, 'every input was rejected early');
  });
}

test.run();

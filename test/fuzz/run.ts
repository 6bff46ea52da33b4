/**
 * Runs the named fuzzers, or all, one after the other for SECONDS (60) each. SEED is that of the
 * first input (random). It goes on after a failure, and then exits with 1.
 *
 * Usage: make build && node test/fuzz/run.ts [FUZZER …]
 */

import { randomInt } from 'node:crypto';
import { Fuzzing, fuzzers } from './fuzzers.ts';

const seconds = Number(process.env['SECONDS'] || 60);
const seed = Number(process.env['SEED'] || randomInt(2 ** 40));
const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(fuzzers);

/** The open server is replaced this often, milliseconds. Inputs fill it, and raise its alarms. Then
 * it would reject most of them early. The other servers stay, so that a leak shows. */
const openMillis = 30_000;

if (!names.every((name) => Object.hasOwn(fuzzers, name))) {
  console.error(`ONLY: use ${Object.keys(fuzzers).join(', ')}`);
  process.exit(2);
}

const fuzzing = new Fuzzing();
let isInterrupted = false;
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    isInterrupted = true;
  });
}
console.log(`seed ${seed}, ${seconds} s for each fuzzer`);
for (const name of names) {
  const end = Date.now() + 1000 * seconds;
  const total = { inputs: 0, deep: 0, peakMiB: 0 };
  try {
    while (Date.now() < end && !isInterrupted) {
      const until = Math.min(end, Date.now() + openMillis);
      const tally = await fuzzing.run(name, seed + total.inputs, () => Date.now() >= until);
      total.inputs += tally.inputs;
      total.deep += tally.deep;
      total.peakMiB = Math.max(total.peakMiB, tally.peakMiB);
      await fuzzing.stop('open');
      await new Promise(setImmediate);
    }
    const [share, memory] = [(100 * total.deep) / total.inputs, total.peakMiB].map(Math.round);
    if (isInterrupted) process.exitCode = 130;
    else console.log(`${name}: ${total.inputs} inputs, ${share} % deep, at most ${memory} MiB`);
  } catch (error) {
    console.log(
      `${name}: FAILED after ${total.inputs} or more inputs: ${(error as Error).message}`,
    );
    process.exitCode = 1;
  }
  await fuzzing.stop();
}

/**
 * The bank of the simulator's entity worlds, on real processes. Hosts of the last release store
 * accounts, alarms and idempotency keys. A deploy replaces them under load, and then the new hosts
 * are killed, paused and cut off. test/support/client/bank-ledger.ts has the promises.
 */

// time limit: 420 s

import { setTimeout as pause } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { buildOlderVersion, history } from '../support/process/older-version.ts';
import { BankPrograms, progress } from './bank-programs.ts';
import { inLab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';

const test = testWith(...labRequirements, history);

test(
  'the bank stays right through a deploy from the last release, and through faults of its hosts',
  inLab(3, async (lab) => {
    await lab.grow(1);
    await using programs = new BankPrograms(lab, [lab.server(1).address]);
    const oldBuild = buildOlderVersion();
    const older = await Promise.all([programs.host(2, oldBuild), programs.host(3, oldBuild)]);
    const callers = await Promise.all([programs.start(1, oldBuild), programs.start(1)]);
    const [oldCaller, caller] = callers;
    const first = await oldCaller.call('countOnce', 'before~');
    await Promise.all([oldCaller.call('beginCalls', 'old'), caller.call('beginCalls', 'new')]);
    await progress(caller, 'acknowledged', 15);

    const [kept] = [await programs.host(2), await older[0].call('close', undefined)];
    await progress(caller, 'acknowledged', 10);
    await older[1].kill();
    const killed = await programs.host(3);
    await progress(caller, 'payments', 3);
    assert.equal(await caller.call('countOnce', 'before~'), first);

    await killed.kill();
    const last = await programs.host(3);
    await progress(caller, 'payments', 3);
    process.kill(kept.pid, 'SIGSTOP');
    await pause(4000);
    process.kill(kept.pid, 'SIGCONT');
    await lab.network.isolate(3);
    await progress(caller, 'payments', 2);
    await lab.network.heal();
    await progress(oldCaller, 'payments', 3);

    await programs.check([caller, oldCaller], [kept, last]);
  }),
);

test.run();

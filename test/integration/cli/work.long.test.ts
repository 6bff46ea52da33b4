/**
 * `quorate work` and `group` against a cluster in memory, with real commands.
 */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { onEndSignals } from '../../../src/service/cli/common/signals.ts';
import { closeStages, runWith } from '../../support/cli/command-stage.ts';
import { ShellStage } from '../../support/cli/shell-stage.ts';
import { within } from '../../support/process/servers.ts';

const directory = mkdtempSync(join(tmpdir(), 'quorate-work-'));
const out = join(directory, 'out');
test.after(() => rmSync(directory, { recursive: true, force: true }));
test.after(closeStages);

/** What `work` has written to standard error. */
let errors = '';
const { write } = process.stderr;
test.before.each(() => {
  errors = '';
  process.stderr.write = (text) => {
    errors += text;
    return true;
  };
});
test.after.each(() => {
  process.stderr.write = write;
});

async function withJobs(...jobs: readonly string[]): Promise<ShellStage> {
  const stage = new ShellStage();
  for (const job of jobs) await stage.client.append(job, { stream: 'jobs' });
  return stage;
}

/** Runs `work jobs` with a shell script, whose output goes to `out`. @returns what it printed */
function workOn(stage: ShellStage, flags: string, script: string): Promise<readonly string[]> {
  const file = join(directory, 'job.sh');
  writeFileSync(out, '');
  writeFileSync(file, `exec >>${out}\n${script}\n`);
  return within(20_000, flags, stage.line(`work jobs ${flags} -- sh ${file}`));
}

/** The sequence number, delivery and exit code of each job in the output of --json. */
function outcomes(lines: readonly string[]): readonly unknown[] {
  return lines
    .map((line) => JSON.parse(line))
    .map((job) => [job.seq, job.deliveries, job.exitCode]);
}

/** A script waits with this, and ends with its process group. */
const forever = 'sleep 60 & wait';

/** Resolves when a script has run `kill -USR2 $PPID`. */
const begun = () => new Promise((resolve) => process.once('SIGUSR2', resolve));

test('a command gets the record and its variables, and exit code 0 acknowledges it', async () => {
  const stage = await withJobs('one');
  await stage.line('append two -s jobs --key ann');
  await stage.line('append three -s jobs');
  const script = 'echo "$QUORATE_STREAM $QUORATE_SEQ [$QUORATE_KEY] $QUORATE_DELIVERIES $(cat)"';
  assert.equal(await workOn(stage, '--limit 2 --concurrency 3', script), []);
  const lines = readFileSync(out, 'utf8').trim().split('\n').sort();
  assert.equal(lines, ['jobs 1 [] 1 one', 'jobs 2 [ann] 1 two']);
  assert.equal(await workOn(stage, '--limit 1 --json', script), [
    '{"seq":3,"deliveries":1,"exitCode":0,"stopped":false}',
  ]);
  await stage.line('append four -s jobs');
  await workOn(stage, '--limit 1', 'echo "$QUORATE_JOB"');
  assert.match(readFileSync(out, 'utf8'), /^job-\w{32}$/m);
  assert.is(errors, '');
});

test('a command does not have to read a large record', async () => {
  const stage = await withJobs('x'.repeat(1_000_000));
  assert.equal(outcomes(await workOn(stage, '--limit 1 --json', 'true')), [[1, 1, 0]]);
});

test('a record whose command fails is delivered again, and then given up', async () => {
  const stage = await withJobs('bad');
  const flags = '--json --retry 1ms --deliveries 2 --dead-letters failed --limit 3';
  const working = workOn(stage, flags, '[ "$(cat)" = good ] || exit 7');
  const dead = await within(
    20_000,
    'dead letter',
    stage.client.follow({ stream: 'failed' }).next(),
  );
  assert.is(Buffer.from(dead.value?.data ?? []).toString(), 'bad');
  await stage.client.append('good', { stream: 'jobs' });
  assert.equal(outcomes(await working), [
    [1, 1, 7],
    [1, 2, 7],
    [2, 1, 0],
  ]);
  assert.match(
    errors,
    'quorate: record 1 failed (delivery 2): the command exited with code 7; it goes',
  );
});

test('a command that takes too long gets SIGTERM, and then SIGKILL', async () => {
  const stage = await withJobs('slow');
  const script = `trap 'echo asked' TERM; ${forever}; ${forever}`;
  const lines = await workOn(stage, '--json --ack-timeout 500ms --ttl 3s --limit 1', script);
  assert.equal(lines, ['{"seq":1,"deliveries":1,"exitCode":137,"stopped":true}']);
  assert.is(readFileSync(out, 'utf8'), 'asked\n');
  assert.match(errors, 'record 1 was not acknowledged within 500 ms');
  assert.equal(outcomes(await workOn(stage, '--limit 1 --json', 'true')), [[1, 2, 0]]);
});

test('a record is delivered again only after its slow command has ended', async () => {
  const stage = await withJobs('slow');
  const first = `trap 'sleep 0.7; echo ended; exit' TERM; ${forever}`;
  const script = `[ $QUORATE_DELIVERIES = 2 ] && echo again && exit; ${first}`;
  await workOn(stage, '--ack-timeout 500ms --retry 1ms --ttl 9s --concurrency 2 --limit 2', script);
  assert.is(readFileSync(out, 'utf8'), 'ended\nagain\n');
});

test('a short --ack-timeout shortens the lease, and also the time before SIGKILL', async () => {
  const stage = await withJobs('slow');
  const script = `trap 'sleep 2; exit 0' TERM; ${forever}; ${forever}`;
  const lines = await workOn(stage, '--json --ack-timeout 1s --limit 1', script);
  assert.equal(lines, ['{"seq":1,"deliveries":1,"exitCode":137,"stopped":true}']);
});

test('the first signal lets the command finish, and the second is passed on', async () => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    const stage = await withJobs('one', 'two');
    const listeners = process.listeners('SIGINT');
    const hasBegun = begun();
    const script = `sleep 60 & trap "kill $!; exit 0" QUIT; kill -USR2 $PPID; wait`;
    const working = workOn(stage, '--json', script);
    await Promise.race([hasBegun, working]);
    process.emit(signal, signal);
    process.emit('SIGQUIT', 'SIGQUIT');
    assert.equal(outcomes(await working), [[1, 1, 0]]);
    assert.equal(process.listeners('SIGINT'), listeners);
    assert.equal(outcomes(await workOn(stage, '--limit 1 --json', 'true')), [[2, 1, 0]]);
  }
});

test('a signal that arrives twice counts once, and a later one counts again', async () => {
  let count = 0;
  const restore = onEndSignals(() => count++);
  const countAfterSignal = (): number => {
    process.emit('SIGINT', 'SIGINT');
    return count;
  };
  const counts = [countAfterSignal(), countAfterSignal()];
  await pause(300);
  counts.push(countAfterSignal());
  restore();
  assert.equal(counts, [1, 1, 2]);
});

test('a command that does not exist, or may not run, takes no record', async () => {
  const stage = await withJobs('one', 'two');
  const working = runWith(stage.client, 'work jobs -- no-such-command-here');
  assert.is(await within(20_000, 'work', working), 127);
  for (const file of ['./package.json', './src']) {
    const error = await runWith(stage.client, `work jobs -- ${file}`).catch(String);
    assert.match(String(error), /is not executable/);
  }
  assert.equal(await stage.client.groups({ stream: 'jobs' }), []);
});

test('groups have their own positions, and can be listed and deleted', async () => {
  const stage = await withJobs('one', 'two', 'three');
  assert.equal(await stage.line('group ls jobs'), ['no groups: the first worker creates one']);
  await workOn(stage, '--group mail --from 2 --limit 1', 'true');
  await workOn(stage, '--limit 1 --delete-acknowledged', 'true');
  assert.is((await stage.client.tail({ stream: 'jobs' })).firstSeq, 2);
  assert.equal(
    (await stage.line('group ls jobs')).map((line) => line.split(/ {2,}/).join()),
    [
      'NAME,WAITING,HELD,DELAYED,FIRST OPEN,TRIMMED,STATE',
      'mail,1,0,0,3,0,active',
      'workers,2,0,0,2,0,active',
    ],
  );
  assert.equal(await stage.line('group delete jobs mail'), ['deleted the group "mail"']);
  assert.match((await stage.line('group delete jobs mail')).join(), /^error: .*mail/);
  assert.equal(await stage.line('group pause jobs workers'), ['paused the group "workers"']);
  assert.match((await stage.line('group ls jobs')).join(), /workers .* paused$/);
  assert.equal(await stage.line('group resume jobs workers'), ['resumed the group "workers"']);
  assert.equal(
    (await stage.line('group ls jobs --json')).map((line) => JSON.parse(line)),
    [
      {
        name: 'workers',
        firstOpenSeq: 2,
        waiting: 2,
        held: 0,
        delayed: 0,
        trimmed: 0,
        isPaused: false,
      },
    ],
  );
});

test('a worker gets a delayed record after the later ones', async () => {
  const stage = await withJobs();
  await stage.line('append later -s jobs --delay 1h');
  await stage.line('append now -s jobs');
  assert.equal(outcomes(await workOn(stage, '--limit 1 --json', 'true')), [[2, 1, 0]]);
});

test.run();

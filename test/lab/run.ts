/**
 * The lab's command. Without a scenario it runs all tests; with a name, only that scenario.
 * `outside`, `storm`, `kills`, `powercuts`, `rot`, `calm` and `steady` run for a given time.
 * `zones`, `deploys`, `numbers` and `deaths` measure. If this machine does not support labs, it
 * prints why, and fails.
 *
 *   --scenario NAME
 *   --seconds N  --seed N                     `outside`, `storm`, `kills`, `powercuts`, `rot`
 *   --without KIND,…                          `outside`, `storm`: kinds of faults to leave out
 *   --without syncs                           `powercuts`: the control, which must fail
 *   --count N                                 `numbers`, `deaths`: number of repetitions
 *   --seconds N                               `calm`, `steady`: duration
 *   --count N                                 `zones`: clients, with 100 appends per second each
 */

import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { BadWord, runTool } from '../bad-word.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { calmDefaults, calmText, measureCalm } from './calm.ts';
import { type Death, measureDeaths } from './deaths.ts';
import { deployServers, deploysText, runDeploys, serverKinds } from './deploys.ts';
import { runKills } from './kills.ts';
import { Lab } from './lab.ts';
import { whyNoLab } from './network.ts';
import { type Assembly, measureAssembly, summary } from './numbers.ts';
import {
  type OutsideOptions,
  outsideDefaults,
  outsideRequirements,
  outsideServers,
  runOutside,
} from './outside/outside.ts';
import { powerCutDefaults, runPowerCuts } from './powercuts.ts';
import { rotDefaults, runRot } from './rot.ts';
import { measureSteady } from './steady.ts';
import { Storm, type StormOptions, stormDefaults } from './storm.ts';
import { faultKinds } from './storm-faults.ts';
import { steadyLoad, type TrialOptions, type TrialReport } from './trial.ts';
import { zoneServers } from './zone-cluster.ts';
import { Zones, zonesText } from './zones.ts';

useShortTimeouts();

const runner = fileURLToPath(new URL('../run.ts', import.meta.url));

function wholeNumber(name: string, text: string): number {
  const number = Number(text);
  if (!Number.isSafeInteger(number) || number < 1)
    throw new BadWord(`${name} wants a whole number`);
  return number;
}

/** Runs the tests of the lab, also those that `make test-long` leaves to the soak. */
function runTests(filter: string): number {
  // Two at a time, because each one runs up to six servers under load.
  const words = [runner, '--strict', '--jobs', '2', filter];
  const env = { ...process.env, SOAK: '1' };
  const { status } = spawnSync(process.execPath, words, { stdio: 'inherit', env });
  return status ?? 1;
}

/** All kinds of faults but those in `text`. */
function kindsWithout<Kind>(all: readonly Kind[], text: string): readonly Kind[] {
  const without = text.split(',').filter(Boolean);
  const unknown = without.filter((name) => !all.some((kind) => kind === name));
  const kinds = all.filter((kind) => !without.includes(`${kind}`));
  if (unknown.length > 0 || kinds.length === 0) {
    throw new BadWord(`WITHOUT wants some of: ${all.join(',')}`);
  }
  return kinds;
}

/**
 * Runs `work` in a new lab. @returns the exit code: 0 on success. After a failure the logs are
 * kept. An interrupt also ends everything that runs in the lab.
 */
async function inNewLab(
  what: string,
  servers: number,
  work: (lab: Lab) => Promise<boolean>,
): Promise<number> {
  const lab = await Lab.make(servers);
  const signals = ['SIGINT', 'SIGTERM'] as const;
  const interrupted = (): void => {
    const exit = (): never => process.exit(130);
    lab.remove(true).then(exit, exit);
  };
  // Not only once: a second signal would end the process with disks mounted, and perhaps frozen.
  for (const signal of signals) process.on(signal, interrupted);
  let isWell = false;
  try {
    isWell = await work(lab);
    return isWell ? 0 : 1;
  } catch (error) {
    console.log(lab.trouble());
    console.log(`\n${what} failed: ${error instanceof Error ? error.message : error}`);
    return 1;
  } finally {
    for (const signal of signals) process.removeListener(signal, interrupted);
    await lab.remove(!isWell);
  }
}

function runStorm(options: StormOptions): Promise<number> {
  const { seconds, seed } = options;
  console.log(`storm of ${seconds} s, seed ${seed}: a fault every 10 s, and what it hit`);
  return inNewLab('the storm', 6, async (lab) => {
    const storm = new Storm(lab, options, console.log);
    printTrial(await storm.run());
    return true;
  });
}

async function runFromOutside(options: OutsideOptions): Promise<number> {
  const missing = outsideRequirements.find(({ isMet }) => !isMet());
  if (missing !== undefined) throw new BadWord(`it needs ${missing.name}: ${missing.advice}`);
  console.log(`from outside for ${options.seconds} s, seed ${options.seed}`);
  return inNewLab('the test from outside', outsideServers, async (lab) => {
    await runOutside(lab, options, console.log);
    return true;
  });
}

function printTrial({ lines, judgement, availability, faults }: TrialReport): void {
  const percent = (availability.share * 100).toFixed(2);
  console.log('\n      at  outage  fault (outage: time without an acknowledged append)');
  for (const line of lines) console.log(line);
  console.log(
    `\n${faults} faults, ${judgement.acknowledged} appends acknowledged, ` +
      `${judgement.unknown} of unknown outcome, ${judgement.reads} reads; ` +
      'nothing lost, doubled or out of order, history linearizable, one leader a term',
  );
  console.log(`availability ${percent} % of ${availability.windows} windows of 100 ms`);
}

type Work = (lab: Lab, options: TrialOptions, say: (line: string) => void) => Promise<TrialReport>;

/** Trials of what servers keep on their disks. @param without `syncs`: the control. */
function diskTrials(without: string): Readonly<Record<string, Work>> {
  const syncs = without !== 'syncs';
  return {
    kills: runKills,
    powercuts: (lab, options, say) =>
      runPowerCuts(lab, { ...powerCutDefaults, ...options, syncs }, say),
    rot: (lab, options, say) => runRot(lab, { ...rotDefaults, ...options }, say),
  };
}

function runDiskTrial(name: string, work: Work, options: TrialOptions): Promise<number> {
  console.log(`${name} for ${options.seconds} s, seed ${options.seed}`);
  return inNewLab(name, 5, async (lab) => {
    printTrial(await work(lab, options, console.log));
    return true;
  });
}

/** Returns 1 when a living server was declared dead. */
function runCalm(seconds: number): Promise<number> {
  console.log(`calm of ${seconds} s: five servers, no fault, as much load as they take`);
  return inNewLab('the calm', 5, async (lab) => {
    const report = await measureCalm(lab, { ...calmDefaults, seconds });
    console.log(calmText(report));
    const isWell = report.calls.dead + report.calls.deadToLeader === 0;
    console.log(isWell ? '\nnobody was falsely declared dead' : '\nFALSELY declared dead');
    return isWell;
  });
}

/** Returns 1 when a goal was missed. */
function runZones(clients: number): Promise<number> {
  console.log(`zones: three voters and three standbys in three zones, ${clients} clients`);
  return inNewLab('zones', zoneServers, async (lab) => {
    const report = await new Zones(lab, clients, console.log).run();
    printTrial(report.trial);
    console.log(`\n${zonesText(report)}`);
    return report.misses.length === 0;
  });
}

/** Returns 1 when a vote or the leader has changed. */
function runSteady(seconds: number): Promise<number> {
  console.log(`steady for ${seconds} s: three zones, no fault, as much load as the servers take`);
  return inNewLab('steady', zoneServers, async (lab) => {
    const { calm, changes } = await measureSteady(lab, seconds, console.log);
    console.log(calmText(calm));
    const verdict = changes === null ? 'no vote and no leader changed' : `CHANGED:\n${changes}`;
    console.log(`\n${verdict}`);
    return changes === null;
  });
}

/** Returns 1 when a write has failed or is lost. */
async function runAllDeploys(): Promise<number> {
  for (const kind of serverKinds) {
    console.log(`\ndeploys under writes: ${kind}`);
    const code = await inNewLab('a deploy', deployServers, async (lab) => {
      console.log(deploysText(await runDeploys(lab, kind)));
      return true;
    });
    if (code !== 0) return code;
  }
  return 0;
}

async function runNumbers(count: number): Promise<number> {
  const runs: Assembly[] = [];
  while (runs.length < count) {
    const run = await measureAssembly();
    runs.push(run);
    console.log(`bootstrap ${run.bootstrap.toFixed(2)} s, joining ${run.joining.toFixed(2)} s`);
  }
  const bootstrap = runs.map((run) => run.bootstrap);
  const joining = runs.map((run) => run.joining);
  console.log(summary('\nthree servers found by mDNS, last start to leader', bootstrap));
  console.log(summary('two join one, start to vote', joining));
  return 0;
}

async function runDeaths(count: number): Promise<number> {
  const deaths: Death[] = [];
  await measureDeaths(count, (death) => {
    deaths.push(death);
    const who = `${death.victim}${death.led ? ', which led' : ''}`;
    console.log(
      `${who}: known dead ${death.known.toFixed(2)} s, swapped ${death.swapped.toFixed(2)} s`,
    );
  });
  const known = deaths.map((death) => death.known);
  const swapped = deaths.map((death) => death.swapped);
  console.log(summary('\nfrom kill -9 to dead for all others', known));
  console.log(summary('to a standby in its place (dead-after is 10 s)', swapped));
  return 0;
}

/** The names of the lab's tests. Each one is a scenario. */
function testNames(): readonly string[] {
  const files = readdirSync(new URL('.', import.meta.url)).sort();
  return files.flatMap((file) => /^([^.]*).*\.test\.ts$/.exec(file)?.[1] ?? []);
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      scenario: { type: 'string', default: '' },
      seconds: { type: 'string', default: '60' },
      seed: { type: 'string', default: String(Date.now() % 1_000_000) },
      without: { type: 'string', default: '' },
      count: { type: 'string' },
    },
  });
  const obstacle = await whyNoLab();
  if (obstacle !== null) {
    console.error(`the lab cannot run here: ${obstacle}`);
    return 1;
  }
  const { scenario } = values;
  const seconds = wholeNumber('SECONDS', values.seconds);
  const seed = wholeNumber('SEED', values.seed);
  if (scenario === 'outside') {
    const faults = kindsWithout(outsideDefaults.faults, values.without);
    return runFromOutside({ ...outsideDefaults, seconds, seed, faults });
  }
  if (scenario === 'storm') {
    return runStorm({
      ...stormDefaults,
      seconds,
      seed,
      kinds: kindsWithout(faultKinds, values.without),
    });
  }
  const work = diskTrials(values.without)[scenario];
  if (work !== undefined) return runDiskTrial(scenario, work, { ...steadyLoad, seconds, seed });
  if (scenario === 'calm') return runCalm(seconds);
  if (scenario === 'deploys') return runAllDeploys();
  if (scenario === 'steady') return runSteady(seconds);
  if (scenario === 'zones') {
    return runZones(wholeNumber('COUNT', values.count ?? String(steadyLoad.clients)));
  }
  const count = wholeNumber('COUNT', values.count ?? '20');
  if (scenario === 'numbers') return runNumbers(count);
  if (scenario === 'deaths') return runDeaths(count);
  const tests = testNames();
  if (scenario !== '' && !tests.includes(scenario)) {
    const names = new Set([
      'outside',
      'storm',
      ...Object.keys(diskTrials('')),
      'calm',
      'steady',
      'zones',
      'numbers',
      'deaths',
      ...tests,
    ]);
    throw new BadWord(`no scenario is named ${scenario}; there are ${[...names].join(', ')}`);
  }
  return runTests(`lab/${scenario}`);
}

await runTool('lab', async () => {
  process.exitCode = await main();
});

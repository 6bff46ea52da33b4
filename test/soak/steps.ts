/**
 * The steps of the soak. None may take more than an hour, so large suites are split.
 */

/** One command of the soak. */
export interface Step {
  readonly name: string;
  /** For `sh`, in the root of the clone. */
  readonly command: string;
  /** Takes the counts for the report from the output. If it finds none, the step fails.
   * @default the step has no counts */
  readonly counts?: (output: string) => string | undefined;
  /** The groups of bin/install-tools.sh that it needs; `podman` only where Docker does not run.
   * Without any, it needs neither root nor Debian. @default those of the usual suites */
  readonly tools?: readonly string[];
}

/** `full` runs all of each suite. `small` has every kind of step, and takes about five hours on two
 * cores. */
export type Size = 'full' | 'small';

/** The number of steps with simulated worlds, and the worlds in each. A slow machine with two cores
 * runs 20 in a minute. */
const worlds = { steps: { full: 20, small: 4 }, each: 500 };

/** The same for the worlds of entities, of which such a machine runs 17 in a minute. */
const entityWorlds = { steps: { full: 8, small: 1 }, each: 250 };

/** Lower seeds are for the CI and for runs by hand. */
const firstSeedMin = 10_000_000;

function lastLine(pattern: RegExp): (output: string) => string | undefined {
  return (output) => output.split('\n').findLast((line) => pattern.test(line));
}

const ofTests = lastLine(/^\d+ passed, \d+ failed/);
const ofWorlds = lastLine(/^\d+ runs /);
const ofMutants = lastLine(/^\d+ killed/);

/** Of a test file that runs without the runner. One that skips a test has none. */
function ofOneFile(output: string): string | undefined {
  const passed = /^ {2}Passed: +([1-9]\d*)\n {2}Skipped: +0$/m.exec(output)?.[1];
  return passed && `${passed} passed`;
}

function ofPrograms(output: string): string | undefined {
  return output.match(/^(?:ok {2}|FAIL) [\w-]+: .*/gm)?.join('; ');
}

function ofContainers(output: string): string | undefined {
  return /^counts: (.+)$/m.exec(output)?.[1];
}

function inShards(count: number, step: Step): readonly Step[] {
  return Array.from({ length: count }, (_, at) => ({
    ...step,
    name: `${step.name}-${at + 1}`,
    command: `SHARD=${at + 1}/${count} ${step.command}`,
  }));
}

/** Seeds follow from it, so that each commit gets new ones. */
function numberOf(commit: string): number {
  return Number.parseInt(commit.slice(0, 4), 16);
}

function worldsOf(commit: string, size: Size): readonly Step[] {
  const { steps, each } = worlds;
  const first = firstSeedMin + numberOf(commit) * steps.full * each;
  return Array.from({ length: steps[size] }, (_, at) => ({
    name: `worlds-${String(at).padStart(2, '0')}`,
    command: `make sim SEED=${first + at * each} COUNT=${each}`,
    counts: ofWorlds,
    tools: [],
  }));
}

function entityWorldsOf(commit: string, size: Size): readonly Step[] {
  const { steps, each } = entityWorlds;
  const first = firstSeedMin + numberOf(commit) * steps.full * each;
  const file = 'test/sim/scenarios/entity-worlds.long.test.ts';
  return Array.from({ length: steps[size] }, (_, at) => ({
    name: `sim-entities-${at + 1}`,
    command: `SEED=${first + at * each} COUNT=${each} node ${file}`,
    counts: (output) => ofOneFile(output) && `${each} worlds`,
    tools: [],
  }));
}

/** An hour of faults. As one step, it would take longer than that. */
function outsideOf(commit: string): readonly Step[] {
  return [1, 2].map((half) => ({
    name: `outside-${half}`,
    command: `make lab SCENARIO=outside SECONDS=1800 SEED=${2 * numberOf(commit) + half}`,
    counts: lastLine(/^no violation: /),
  }));
}

const strictly = 'STRICT=1 JOBS=2';

function testStep(name: string, command: string): Step {
  return { name, command, counts: ofTests };
}

function containerStep(name: string, test: string, tools: readonly string[]): Step {
  return { name, command: `sh test/containers/run.sh ${test}`, counts: ofContainers, tools };
}

/** The steps that run the test files. */
const testFiles: Readonly<Record<Size, readonly Step[]>> = {
  full: [
    testStep('short-tests', `SOAK=1 make test ${strictly}`),
    ...inShards(8, testStep('long-tests', `SOAK=1 make test-long ${strictly} EXCEPT=small-memory`)),
    // On a slow machine, each of these files takes most of an hour.
    ...inShards(2, testStep('small-memory', `SOAK=1 make test-long ${strictly} ONLY=small-memory`)),
  ],
  small: [
    testStep('short-tests', `make test ${strictly}`),
    testStep('long-tests', `make test-long ${strictly}`),
    // The two targets above leave out the files that follow, unless they are named.
    testStep('small-memory', `make test-long ${strictly} ONLY=small-memory`),
    testStep('formats', `make test-long ${strictly} ONLY=process/upgrade,samples/files`),
    testStep('lab-tests', 'make lab'),
    // `long-tests` runs these files with few seeds, and in the full soak with all.
    testStep(
      'sim-programs',
      `SOAK=1 make test-long ${strictly} ONLY=scenarios/programs,scenarios/fleet-worlds`,
    ),
  ],
};

/** The steps for a commit, by its hash. Those that find most for their time come first. */
export function stepsOf(commit: string, size: Size = 'full'): readonly Step[] {
  const [steadySeconds, comparedCalls] = size === 'full' ? [600, 100_000] : [120, 10_000];
  const faultRounds = size === 'full' ? 20 : 4;
  return [
    { name: 'code', command: 'make -k check-code site' },
    ...testFiles[size],
    ...outsideOf(commit),
    testStep(
      'lab-entities',
      `SOAK=1 ROUNDS=${faultRounds} make test-long ${strictly} ONLY=lab/entity-faults`,
    ),
    ...entityWorldsOf(commit, size),
    ...inShards(2, { name: 'mutants', command: 'make mutants', counts: ofMutants }),
    ...inShards(3, { name: 'compat', command: 'make compat', counts: ofPrograms }),
    { name: 'lab-zones', command: 'make lab SCENARIO=zones' },
    { name: 'lab-steady', command: `make lab SCENARIO=steady SECONDS=${steadySeconds}` },
    ...['etcd', 'zookeeper'].map((system) => ({
      name: `like-${system}`,
      command: `COUNT=${comparedCalls} node test/integration/${system}/reference.long.test.ts`,
      counts: ofOneFile,
    })),
    { name: 'packages', command: 'make check-package release' },
    { name: 'executable', command: 'make executable && dist/executable/quorate --version' },
    { name: 'chart', command: `node test/integration/deploy/kubernetes.ts` },
    { name: 'kubernetes', command: 'make bench-store ONLY=kubernetes SYSTEMS=quorate ROUNDS=1' },
    containerStep('containers', 'compose', ['podman']),
    containerStep('pods', 'pods', ['podman', 'kubelet']),
    ...worldsOf(commit, size),
  ];
}

/**
 * `make soak`: runs all suites as a whole on the commit that is checked out, and writes a report.
 * It continues where an earlier run on that commit was interrupted (docs/dev/testing.md).
 *
 * Usage: node --import tsx test/soak/run.ts [NAME-PART …]
 *   --report  runs nothing, and writes the report. Exit code 0 only if all steps have passed
 */

import { execFileSync, spawnSync } from 'node:child_process';
import { BadWord, runTool } from '../bad-word.js';
import { gitClone, type Requirement, root, succeeds } from '../requirements.js';
import { Results } from './results.js';
import { type Step, stepsOf } from './steps.js';

const stepMillisMax = 3_600_000;

function git(...words: readonly string[]): string {
  return execFileSync('git', words, { encoding: 'utf8' }).trim();
}

/** @throws BadWord if the files are not those of a commit */
function currentCommit(): string {
  if (git('status', '--porcelain') === '') return git('rev-parse', 'HEAD');
  throw new BadWord('a report is for one commit: commit your changes, or use another clone');
}

function choose(steps: readonly Step[], words: readonly string[]): readonly Step[] {
  const wrong = words.find((word) => !steps.some(({ name }) => name.includes(word)));
  if (wrong !== undefined) {
    throw new BadWord(`no step matches ${wrong}; there are ${steps.map(({ name }) => name)}`);
  }
  const chosen = steps
    .filter(({ name }) => words.length === 0 || words.some((word) => name.includes(word)))
    .filter(({ name }) => name !== 'containers' || process.env['DOCKER'] !== '0');
  if (chosen.length === 0) throw new BadWord('DOCKER=0 leaves out the only step that you chose');
  return chosen;
}

/** Installs what these steps need. @throws BadWord if this machine cannot run them */
function prepare(steps: readonly Step[]): void {
  if (steps.some(({ name }) => name === 'containers') && !succeeds('docker', 'info')) {
    throw new BadWord('the step "containers" needs Docker: start it, or add DOCKER=0');
  }
  if (steps.every(({ isPortable }) => isPortable)) return;
  demand(root);
  const groups = ['tests', 'outside', 'compat'];
  const tools = spawnSync('sh', ['bin/install-tools.sh', ...groups], { stdio: 'inherit' });
  if (tools.status !== 0) throw new BadWord('the tools are not installed');
}

function demand({ isMet, name, advice }: Requirement): void {
  if (!isMet()) throw new BadWord(`it needs ${name}: ${advice}`);
}

/** The variables that steps get: those that describe the machine. Suites take their sizes from
 * others, and no step must become smaller by accident. */
const ofMachine = [
  /^(?:PATH|HOME|USER|LANG|TMPDIR|TOOLS|JAVA_HOME|NODE_EXTRA_CA_CERTS)$/,
  /^(?:npm_config|DOCKER|MAMBA|CONDA|SSL_CERT)_|_proxy$/i,
];

function environmentOfSteps(): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => {
    return ofMachine.some((pattern) => pattern.test(name));
  });
  return { ...Object.fromEntries(kept), NO_COLOR: '1' };
}

/** Runs those of the chosen steps that have no result. @returns false if it was interrupted */
async function runSteps(commit: string, chosen: readonly Step[], results: Results) {
  prepare(chosen.filter((step) => results.of(step) === null));
  const interruption = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interruption.abort());
  const { signal } = interruption;
  const checkFiles = (): void => {
    if (currentCommit() !== commit) throw new BadWord('the commit has changed: run it anew');
  };
  const options = { env: environmentOfSteps(), limitMillis: stepMillisMax, signal, checkFiles };
  for (const [at, step] of chosen.entries()) {
    const title = `${at + 1}/${chosen.length} ${step.name}`;
    if (results.of(step) === null) console.log(`${title}: its output is in ${results.logOf(step)}`);
    const result = await results.run(step, options);
    if (result === null) break;
    results.report(commit, stepsOf(commit));
    const outcome = result.failure === null ? 'passed' : `FAILED, ${result.failure}`;
    console.log(`${title}: ${outcome} (${result.minutes.toFixed(1)} min) ${result.counts}`);
  }
  return !signal.aborted;
}

async function main(): Promise<void> {
  demand(gitClone);
  const commit = currentCommit();
  const steps = stepsOf(commit);
  const words = process.argv.slice(2);
  const isOnlyReport = words.includes('--report');
  const chosen = isOnlyReport ? steps : choose(steps, words);
  const results = new Results(`soak/${commit}`);
  const hasEnded = isOnlyReport || (await runSteps(commit, chosen, results));
  const { path, verdict } = results.report(commit, steps);
  if (!hasEnded) console.log('interrupted: the same command continues here');
  console.log(`soak ${verdict}; see ${path}`);
  const hasPassed = chosen.every((step) => results.of(step)?.failure === null);
  process.exitCode = !hasEnded ? 130 : hasPassed ? 0 : 1;
}

await runTool('soak', main);

/**
 * `make soak`: runs all suites as a whole on the commit that is checked out, and writes a report.
 * It continues where an earlier run on that commit was interrupted (docs/dev/testing.md).
 *
 * Usage: node test/soak/run.ts [NAME-PART …]
 *   --size small  runs the small soak, which also keeps the last result of each step on a page.
 *                 Unless steps are named, it leaves out those that have passed on any commit
 *   --report      runs nothing, and writes the report. Exit code 0 only if all steps have passed
 */

import { execFileSync, spawnSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { BadWord, runTool } from '../bad-word.ts';
import { gitClone, type Requirement, root, succeeds } from '../requirements.ts';
import { Results } from './results.ts';
import { ResultsPage, resultsPagePath } from './results-page.ts';
import { type Size, type Step, stepsOf } from './steps.ts';

const stepMillisMax = 3_600_000;

function git(...words: readonly string[]): string {
  return execFileSync('git', words, { encoding: 'utf8' }).trim();
}

/**
 * The commit that is tested. Changes to the page of results do not count: otherwise committing a
 * failure would let its step run again.
 * @throws BadWord if the files are not those of a commit
 */
function currentCommit(): string {
  const tested = ['--', '.', `:(exclude)${resultsPagePath}`];
  if (git('status', '--porcelain', ...tested) !== '') {
    throw new BadWord('a result is for one commit: commit your changes, or use another clone');
  }
  return git('log', '-1', '--format=%H', ...tested);
}

function choose(steps: readonly Step[], words: readonly string[]): readonly Step[] {
  const wrong = words.find((word) => !steps.some(({ name }) => name.includes(word)));
  if (wrong !== undefined) {
    throw new BadWord(`no step matches ${wrong}; there are ${steps.map(({ name }) => name)}`);
  }
  if (words.length === 0) return steps;
  return steps.filter(({ name }) => words.some((word) => name.includes(word)));
}

/** Installs what these steps need. @throws BadWord if this machine cannot run them */
function prepare(steps: readonly Step[]): void {
  const needed = new Set(steps.flatMap(({ tools = ['tests', 'outside', 'compat'] }) => tools));
  if (needed.has('podman') && succeeds('docker', 'info')) needed.delete('podman');
  if (needed.size === 0) return;
  demand(root);
  const tools = spawnSync('sh', ['bin/install-tools.sh', ...needed], { stdio: 'inherit' });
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

/** The soak of one commit. */
interface Soak {
  readonly commit: string;
  readonly steps: readonly Step[];
  readonly results: Results;
  /** Null in the full soak, whose steps must all pass on this commit. */
  readonly page: ResultsPage | null;
}

function soakOf(commit: string, size: Size): Soak {
  const isFull = size === 'full';
  return {
    commit,
    steps: stepsOf(commit, size),
    results: new Results(isFull ? `soak/${commit}` : `soak/small/${commit}`),
    page: isFull ? null : new ResultsPage(resultsPagePath),
  };
}

function hasPassed({ results, page }: Soak, step: Step): boolean {
  return page === null ? results.of(step)?.failure === null : page.hasPassed(step);
}

/** Runs those of the chosen steps that have no result. @returns false if it was interrupted */
async function runSteps({ commit, steps, results, page }: Soak, chosen: readonly Step[]) {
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
    if (page === null) results.report(commit, steps);
    else page.record(step, commit, result);
    const outcome = result.failure === null ? 'passed' : `FAILED, ${result.failure}`;
    console.log(`${title}: ${outcome} (${result.minutes.toFixed(1)} min) ${result.counts}`);
  }
  return !signal.aborted;
}

/** Writes the report of a full soak. @returns the last line of the output, for either size */
function summarize({ commit, steps, results, page }: Soak): string {
  if (page === null) {
    const { path, verdict } = results.report(commit, steps);
    return `soak ${verdict}; see ${path}`;
  }
  const open = steps.filter((step) => !page.hasPassed(step)).map(({ name }) => name);
  const verdict = open.length === 0 ? 'passed' : `incomplete: ${open.join(', ')} not passed`;
  return `small soak ${verdict}; see ${resultsPagePath}`;
}

async function main(): Promise<void> {
  const { values, positionals: words } = parseArgs({
    options: { size: { type: 'string', default: 'full' }, report: { type: 'boolean' } },
    allowPositionals: true,
  });
  const { size, report: isOnlyReport } = values;
  if (size !== 'full' && size !== 'small') throw new BadWord(`SIZE is full or small, not ${size}`);
  demand(gitClone);
  const soak = soakOf(currentCommit(), size);
  const chosen = isOnlyReport ? soak.steps : choose(soak.steps, words);
  // A step that is named runs on this commit too, because a fix may concern it.
  const due = chosen.filter((step) => words.length > 0 || !hasPassed(soak, step));
  const hasEnded = isOnlyReport || (await runSteps(soak, due));
  if (!hasEnded) console.log('interrupted: the same command continues here');
  console.log(summarize(soak));
  process.exitCode = !hasEnded ? 130 : chosen.every((step) => hasPassed(soak, step)) ? 0 : 1;
}

await runTool('soak', main);

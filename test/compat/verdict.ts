/**
 * Judges the results of someone else's tests. A failure is ours, unless both the name of the test
 * and its whole message are listed as flaky. No test runs twice.
 */

/** How one test has ended. */
export interface Result {
  readonly name: string;
  readonly outcome: 'passed' | 'skipped' | 'failed';
  /** Why it has failed. */
  readonly message: string;
}

/** One race, which is not Quorate's fault. */
export interface Flaky {
  readonly names: readonly string[];
  /** It must match the whole message, so that a second fault cannot hide behind the race. */
  readonly message: RegExp;
  /** The race in the source of the test, or the same failure on etcd or ZooKeeper. */
  readonly evidence: string;
}

/** What `judge` needs besides the results. */
export interface Judging {
  readonly flaky: readonly Flaky[];
  /** Whether the whole suite has run. @default unless `TESTS` is set */
  readonly isWhole?: boolean;
  /** @default console.log */
  readonly print?: (text: string) => void;
}

function explains({ names, message }: Flaky, result: Result): boolean {
  const whole = new RegExp(`^(?:${message.source})$`);
  return names.includes(result.name) && whole.test(result.message.trim());
}

/**
 * Prints the flaky failures.
 * @returns the counts, in one line
 * @throws if another test has failed, if none has run, or if a whole suite lacks a listed test
 */
export function judge(results: readonly Result[], judging: Judging): string {
  const { flaky, isWhole = !process.env['TESTS'], print = console.log } = judging;
  const count = (outcome: Result['outcome']): number =>
    results.filter((result) => result.outcome === outcome).length;
  const faults: string[] = [];
  const excused: string[] = [];
  for (const result of results.filter(({ outcome }) => outcome === 'failed')) {
    const race = flaky.find((each) => explains(each, result));
    const text = `${result.name}\n${result.message.trim()}`;
    if (race === undefined) {
      faults.push(`── failed: ${text}`);
      continue;
    }
    excused.push(result.name);
    print(`── flaky: ${text}\n${race.evidence.replace(/\s+/g, ' ')}`);
  }
  const counts =
    `${count('passed')} passed, ${faults.length} failed, ${excused.length} flaky` +
    `${excused.length > 0 ? ` (${excused.join(', ')})` : ''}, ${count('skipped')} skipped`;
  if (count('skipped') === results.length) faults.push('no test has run');
  for (const listed of new Set(isWhole ? flaky.flatMap(({ names }) => names) : [])) {
    if (results.some(({ name }) => name === listed)) continue;
    faults.push(`${listed} is listed as flaky, but is not among the tests`);
  }
  if (faults.length > 0) throw new Error([counts, ...faults].join('\n'));
  return counts;
}

/**
 * `quorate members plan`, `why`, `history`, `leave` and `quorate policy`: the next change of
 * members and its reason, the state of one server, past configurations, and the settings of the
 * membership policy.
 */

import { memberReference } from '../../base/member-reference.js';
import type { Client } from '../../client/client.js';
import { type CommandContext, print, printJson } from '../base/context.js';
import { CommandError } from '../base/error-text.js';
import { printable } from '../text/printable.js';
import { table } from '../text/table.js';
import { failures } from './cluster-commands.js';

type Plan = Awaited<ReturnType<Client['plan']>>;
type Quorum = Plan['now'];
type Why = Awaited<ReturnType<Client['why']>>;
type HistoryRow = Awaited<ReturnType<Client['history']>>[number];
type Policy = Awaited<ReturnType<Client['policy']>>;

/** What a state means, for people. */
const states: Readonly<Record<Why['state'], string>> = {
  voter: 'is a voter',
  standby: 'is a standby',
  learner: 'is a learner',
  leaving: 'is leaving',
  joining: 'is joining',
  removed: 'was removed',
  unknown: 'is not a member',
};

/** Shows what the leader would change now. */
export async function showPlan(context: CommandContext): Promise<void> {
  const plan = await context.client.plan({ timeoutMillis: context.timeoutMillis });
  if (context.json) printJson(plan);
  else print(planText(plan));
}

/** Shows the state of one server. */
export async function showWhy(context: CommandContext, name: string): Promise<void> {
  const why = await context.client.why(name, { timeoutMillis: context.timeoutMillis });
  if (why.state === 'unknown') throw unknownServer(why);
  if (context.json) printJson(why);
  else print(whyText(why));
}

/** The error for a server that is not known; the exit code is the same as for `members remove`. */
export function unknownServer({ name, lines }: Why): CommandError {
  const [reported = `no member is named "${name}"`] = lines;
  return new CommandError(`${printable(reported)}: use one of these names or a member id`);
}

/** Shows the configurations of the past; as JSON, one object a line. */
export async function showHistory(context: CommandContext): Promise<void> {
  const rows = await context.client.history({ timeoutMillis: context.timeoutMillis });
  if (context.json) for (const row of rows) printJson({ ...row, time: timeOf(row) });
  else print(await historyText(rows));
}

/** Makes a member leave; without a name, the connected server. */
export async function leave(context: CommandContext, name: string): Promise<void> {
  const { client, timeoutMillis, timeoutMillisEach } = context;
  const who = name === '' ? await askedServer(context) : { name, id: name };
  const limit = name === '' ? timeoutMillisEach : timeoutMillis;
  const message = await client.leave(who.id, { timeoutMillis: limit });
  if (context.json) printJson({ left: who.name, message });
  else print(printable(message));
}

/** The connected server. Its member id identifies it on whichever server handles the request. */
async function askedServer({ client, timeoutMillis }: CommandContext): Promise<{
  readonly name: string;
  readonly id: string;
}> {
  const { address } = client;
  const { self } = await client.status({ timeoutMillis });
  if (client.address !== address) {
    throw new CommandError(
      `${address} did not answer: repeat the command with the name of the server`,
    );
  }
  if (self.memberId === null) throw new CommandError(`${self.name} has not joined a cluster yet`);
  return { name: self.name, id: memberReference(self.memberId) };
}

/** Shows the policy; as JSON, one object. */
export async function showPolicy(context: CommandContext): Promise<void> {
  const policy = await context.client.policy({ timeoutMillis: context.timeoutMillis });
  if (context.json) printJson(policy);
  else print(await policyText(policy));
}

/** Changes settings of the policy. */
export async function setPolicy(context: CommandContext, words: readonly string[]): Promise<void> {
  const { timeoutMillis } = context;
  const message = await context.client.setPolicy(words.join(' '), { timeoutMillis });
  if (context.json) printJson({ set: words, message });
  else print(printable(message));
}

/** What `members plan` prints. */
export function planText(plan: Plan): string {
  const { leader, term, configurationIndex, changes, evidence } = plan;
  const lines = [
    `leader       ${printable(leader)}, term ${term}, configuration ${configurationIndex}`,
    `now          ${quorumText(plan.now)}`,
  ];
  if (plan.outcome === 'rest') lines.push(`change       none: ${printable(plan.reason)}`);
  else lines.push(...labelled('change', changes), `because      ${printable(plan.reason)}`);
  if (plan.during !== null) {
    lines.push(
      `during, old  ${quorumText(plan.during.old)}`,
      `during, new  ${quorumText(plan.during.next)}`,
    );
  }
  if (plan.after !== null) lines.push(`after        ${quorumText(plan.after)}`);
  lines.push(...labelled('evidence', evidence));
  return lines.join('\n');
}

/** What `members why` prints. */
export function whyText({ name, memberId, state, lines }: Why): string {
  const who = memberId === null ? printable(name) : `${printable(name)} (member ${memberId})`;
  return [`${who} ${states[state]}`, ...lines.map((line) => `  ${printable(line)}`)].join('\n');
}

/** What `members history` prints. */
export async function historyText(rows: readonly HistoryRow[]): Promise<string> {
  const cells = rows.map((row) => [
    String(row.index),
    String(row.term),
    timeOf(row) ?? '-',
    `${row.voters.map(printable).join(' ')}${row.joint ? ' (joint)' : ''}`,
    row.learners.map(printable).join(' ') || '-',
    printable(row.reason),
  ]);
  return table(['INDEX', 'TERM', 'TIME', 'VOTERS', 'LEARNERS', 'REASON'], cells);
}

/** What `policy` prints. */
export async function policyText({ index, words }: Policy): Promise<string> {
  const from = {
    default: 'default',
    log: 'policy',
    ignored: 'policy (ignored by this server)',
  } as const;
  const cells = words.map((word) => [printable(word.name), printable(word.value), from[word.from]]);
  const set = index === 0 ? 'no policy was set' : `last changed by log entry ${index}`;
  return `${await table(['SETTING', 'VALUE', 'FROM'], cells)}\n\n${set}`;
}

/** One line: the voters, how many are alive, and how many more failures are tolerated. */
function quorumText({ voters, alive, majority, tolerates }: Quorum): string {
  const isAlive = new Set(alive);
  const names = voters.map((name) => `${printable(name)}${isAlive.has(name) ? '' : ' (silent)'}`);
  const count = `${alive.length} of ${voters.length} alive`;
  const left = tolerates < 0 ? `${-tolerates} too few` : `tolerates ${failures(tolerates)}`;
  return `${names.join(', ')}: ${count}, majority ${majority}, ${left}`;
}

/** Lines with a label before the first. */
function labelled(label: string, lines: readonly string[]): readonly string[] {
  return lines.map((line, at) => `${(at === 0 ? label : '').padEnd(13)}${printable(line)}`);
}

/** When the leader proposed it, ISO 8601; null for a bootstrap, which has no time. */
function timeOf(row: HistoryRow): string | null {
  return row.timeMillis === 0 ? null : new Date(row.timeMillis).toISOString();
}

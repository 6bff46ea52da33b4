/**
 * `quorate members plan`, `why`, `history` and `quorate policy`: the next change of members and its
 * reason, the state of one server, past configurations, and the settings of the membership policy.
 */

import { CommandError } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import type {
  HistoryRow,
  PlanReport,
  PolicyReport,
  QuorumReport,
  WhyReport,
} from '../../proto/client/client-messages.ts';
import { kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { type CommandContext, print, printJson } from '../common/context.ts';
import { UsageError } from '../common/error-text.ts';
import { labelled } from '../text/folded.ts';
import { table } from '../text/table.ts';
import { failures } from './status-text.ts';

/** How `members why` words each state of a server. */
const states: Readonly<Record<WhyReport['state'], string>> = {
  voter: 'is a voter',
  standby: 'is a standby',
  learner: 'is a learner',
  replica: 'is a read replica',
  leaving: 'is leaving',
  joining: 'is joining',
  removed: 'was removed',
  unknown: 'is not a member',
};

/** The argument that names a member. */
export const memberName = { '<name>': kind.name('name or member id') };

/** The command `members plan`: shows which change of members the leader would make now. */
export const plan = command({
  description: 'show the next change of members, or why there is none',
  examples: ['members plan', 'members plan --json'],
  async run(_given, { connect, limits, report }) {
    const client = await connect();
    const plan = await client.plan(limits());
    report(plan, planText(plan));
  },
});

/** The command `members why`: explains the state of one server. */
export const why = command({
  description: 'explain the state of one server',
  parameters: memberName,
  examples: ['members why server4'],
  async run({ name }, { connect, limits, report }) {
    const client = await connect();
    const why = await client.why(name, limits());
    if (why.state === 'unknown') throw unknownServer(why);
    report(why, whyText(why));
  },
});

/** The error for a server that is not known; the exit code is the same as for `members remove`. */
export function unknownServer({ name, lines }: WhyReport): CommandError {
  const [reported = `no member is named "${name}"`] = lines;
  return new CommandError(`${printable(reported)}: use one of these names or a member id`);
}

/**
 * The command `members history`: lists past membership configurations; as JSON, one on each line.
 */
export const history = command({
  description: 'list past changes of members, with reasons',
  examples: ['members history', 'members history --json'],
  async run(_given, { connect, limits, json }) {
    const client = await connect();
    const rows = await client.history(limits());
    if (json) for (const row of rows) printJson({ ...row, time: timeOf(row) });
    else print(await historyText(rows));
  },
});

async function showPolicy(_given: object, { connect, limits, report }: CommandContext) {
  const client = await connect();
  const policy = await client.policy(limits());
  report(policy, await policyText(policy));
}

const show = command({
  description: 'show all settings of the policy',
  examples: ['policy show', 'policy show --json'],
  run: showPolicy,
});

const set = command({
  description: 'change settings of the policy, for all servers',
  parameters: { '<settings...>': kind.text('such as voters=5; voters=default resets it') },
  examples: [
    'policy set voters=5 dead-after=10s',
    'policy set leader-zones=a,b',
    'policy set voters=default',
  ],
  async run({ settings }, { connect, limits, report }) {
    const odd = settings.find((setting) => !/^[^=]+=./.test(setting) || !setting.isWellFormed());
    if (odd !== undefined) {
      throw new UsageError(`"${odd}" is not NAME=VALUE, such as voters=5 or dead-after=10s`);
    }
    const client = await connect();
    const message = await client.setPolicy(settings.join(' '), limits());
    report({ set: settings, message }, printable(message));
  },
});

/** The commands for the membership policy. */
export const policy = command({
  description: 'show or change the membership policy',
  examples: ['policy', 'policy set voters=5 dead-after=10s'],
  subcommands: { show, set },
  run: showPolicy,
});

/** What `members plan` prints. */
export function planText(plan: PlanReport): string {
  const { leader, term, configurationIndex } = plan;
  const [changes, evidence] = [plan.changes.map(printable), plan.evidence.map(printable)];
  const lines = [
    `leader       ${printable(leader)}, term ${term}, configuration ${configurationIndex}`,
    `now          ${quorumText(plan.now)}`,
    `survives     ${printable(plan.now.survives)}`,
  ];
  if (plan.outcome === 'rest') lines.push(`change       none: ${printable(plan.reason)}`);
  else lines.push(...labelled('change', changes), `because      ${printable(plan.reason)}`);
  if (plan.during !== null) {
    lines.push(
      `during, old  ${quorumText(plan.during.old)}`,
      `during, new  ${quorumText(plan.during.next)}`,
    );
  }
  if (plan.after !== null) {
    lines.push(
      `after        ${quorumText(plan.after)}`,
      `survives     ${printable(plan.after.survives)}`,
    );
  }
  lines.push(...labelled('evidence', evidence));
  return lines.join('\n');
}

/** What `members why` prints. */
export function whyText({ name, memberId, state, lines }: WhyReport): string {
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
export async function policyText({ index, words }: PolicyReport): Promise<string> {
  const from = {
    default: 'default',
    log: 'policy',
    ignored: 'policy (ignored by this server)',
  } as const;
  const cells = words.map((setting) => [
    printable(setting.name),
    printable(setting.value),
    from[setting.from],
  ]);
  const set = index === 0 ? 'no policy was set' : `last changed by log entry ${index}`;
  return `${await table(['SETTING', 'VALUE', 'FROM'], cells)}\n\n${set}`;
}

/** One line: the voters, how many are alive, and how many more failures are tolerated. */
function quorumText({ voters, alive, majority, tolerates }: QuorumReport): string {
  const isAlive = new Set(alive);
  const names = voters.map((name) => `${printable(name)}${isAlive.has(name) ? '' : ' (silent)'}`);
  const count = `${alive.length} of ${voters.length} alive`;
  const left = tolerates < 0 ? `${-tolerates} too few` : `tolerates ${failures(tolerates)}`;
  return `${names.join(', ')}: ${count}, majority ${majority}, ${left}`;
}

/** When the leader proposed a configuration, in ISO 8601; null for the bootstrap configuration. */
function timeOf(row: HistoryRow): string | null {
  return row.timeMillis === 0 ? null : new Date(row.timeMillis).toISOString();
}

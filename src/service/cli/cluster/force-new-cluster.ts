/**
 * `quorate members force-new-cluster`: rebuilds a cluster that has permanently lost its majority,
 * from the data directory of a stopped voter. It asks all servers that answer, and shows what may
 * be lost. It changes nothing without confirmation: `--yes`, or the cluster's name typed on a
 * terminal.
 */

import { CommandError, QuorateError } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import type {
  AnsweredStatus,
  RebuildReport,
  RebuiltCluster,
  SurvivorDirectory,
} from '../../tools/backup/force-new-cluster.ts';
import { kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { type CommandContext, credentialsOf, namedTargets, print } from '../common/context.ts';
import type { GlobalOptions } from '../common/global-options.ts';
import { withProgress } from '../common/progress.ts';
import { labelled } from '../text/folded.ts';

/** Time limit for each server when --timeout is not set, milliseconds. */
const askMillisDefault = 3000;

const rejections: readonly string[] = ['UNAUTHENTICATED', 'LOGIN_EXPIRED', 'PERMISSION_DENIED'];

export const forceNewCluster = command({
  description: 'rebuild a cluster that has permanently lost its majority',
  parameters: {
    '--data <dir>': kind.name('data directory of a stopped voter', { required: true }),
    '--yes': kind.flag('do not ask for confirmation'),
  },
  notes: `
The command first asks the other servers, at the addresses in the data directory and those given by
-t. It fails if there is a leader, if a majority is available, or if another server has a more
advanced log. It then takes a backup of the directory and restores it in place, which needs free
space of up to three times the data. The old data is kept in a subdirectory.`,
  examples: [
    'members force-new-cluster --data data/server3',
    'members force-new-cluster --data data/server3 -t 10.0.0.4:5555 --yes',
  ],
  async run({ data, yes }, context) {
    const { openSurvivor } = await import('../../tools/backup/force-new-cluster.ts');
    using survivor = await withProgress('verified', (update) => {
      let done = 0;
      const onProgress = (bytes: number): void => {
        done += bytes;
        update(done, 0);
      };
      return openSurvivor(data, { onProgress });
    });
    const answers = await askOthers(context.options, survivor);
    const report = survivor.report(answers.filter((answer) => answer !== null));
    const silent = answers.filter((answer) => answer === null).length;
    if (!context.json) print(reportText(report, silent));
    if (report.error !== null) throw new CommandError(printable(report.error));
    if (!yes) await confirm(context, report);
    // The other servers are asked again, because they may have come back while the user was typing.
    const latest = yes ? answers : await askOthers(context.options, survivor);
    const answered = latest.filter((answer) => answer !== null);
    const rebuilt = await withProgress('copied', (update) => survivor.rebuild(answered, update));
    context.report({ ...report, rescued: rebuilt }, doneText(data, report, rebuilt));
  },
});

/** Asks each address for its status; null: no answer.
 * @throws CommandError if a server rejects the credentials: its cluster may well be working */
async function askOthers(
  options: GlobalOptions,
  survivor: SurvivorDirectory,
): Promise<readonly (AnsweredStatus | null)[]> {
  const { connect } = await import('../../client/connect.ts');
  const targets = await namedTargets(options);
  const credentials = await credentialsOf(options);
  const timeoutMillis = options.timeout ?? askMillisDefault;
  const ask = async (target: string): Promise<AnsweredStatus | null> => {
    try {
      await using client = await connect({
        targets: [target],
        timeoutMillis,
        preferLeader: false,
        ...credentials,
        // A server that answers without a secret is still a server that runs.
        open: true,
      });
      return await client.status({ timeoutMillis });
    } catch (error) {
      if (!(error instanceof QuorateError && rejections.includes(error.code))) return null;
      throw new CommandError(`a server runs, so nothing was changed: ${printable(error.message)}`);
    }
  };
  return Promise.all([...new Set([...targets, ...survivor.addresses])].map(ask));
}

async function confirm({ json, shell }: CommandContext, { cluster }: RebuildReport): Promise<void> {
  const isTerminal = process.stdin.isTTY === true && process.stdout.isTTY === true;
  // Only a terminal can confirm. In `quorate shell` it cannot, because typed lines are commands.
  if (!isTerminal || json || shell !== undefined) {
    throw new CommandError(
      'nothing was changed; repeat the command with --yes to rebuild the cluster',
    );
  }
  const { createInterface } = await import('node:readline/promises');
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  terminal.once('SIGINT', () => terminal.close());
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')));
  const question = 'To rebuild the cluster, type its name: ';
  const typed = await Promise.race([terminal.question(question), closed]);
  terminal.close();
  if (typed.trim() !== cluster) throw new CommandError('nothing was changed');
}

function reportText(report: RebuildReport, silent: number): string {
  const { asked, voters, joint } = report;
  const majority = joint
    ? 'a majority of the old and of the new voters is needed'
    : `${Math.floor(voters.length / 2) + 1} of ${voters.length} are needed`;
  const addresses = silent === 1 ? '1 address' : `${silent} addresses`;
  return [
    `cluster     ${printable(report.cluster)} (${report.clusterId})`,
    `directory   ${printable(report.name)}, member ${report.memberId}, ${report.role}, term ${report.term}`,
    `log         up to entry ${report.lastIndex} of term ${report.lastTerm}`,
    `voters      ${printable(voters.join(', '))}: ${majority} (configuration ${report.configurationIndex})`,
    ...asked.map((each) => `answered    ${answerText(each)}`),
    ...(silent > 0 ? [`silent      no answer from ${addresses}`] : []),
    ...(report.error === null ? labelled('may be lost', report.losses.map(printable), 12) : []),
  ].join('\n');
}

function answerText({
  name,
  cluster,
  lastTerm,
  lastIndex,
}: RebuildReport['asked'][number]): string {
  const where = {
    same: `log up to entry ${lastIndex} of term ${lastTerm}`,
    other: 'in another cluster',
    none: 'not in a cluster yet',
  };
  return `${printable(name)}: ${where[cluster]}`;
}

function doneText(
  data: string,
  report: RebuildReport,
  { clusterId, index, aside }: RebuiltCluster,
): string {
  const name = printable(report.name);
  return [
    `${name} is now the only voter of the new cluster ${clusterId}, which begins at log entry ${index}`,
    `start it with the data directory ${data}, as before; the old data is kept in ${aside}`,
    'to add the other servers, move their data directories away and start them with --peers set to',
    `the address of ${name}; never start them with their old data directories`,
  ].join('\n');
}

/**
 * Options of `quorate status`, `members`, `transfer-leader` and `policy`. What they do is in
 * cluster-commands.ts and operator-commands.ts, which are loaded when one of them is called.
 */

import type { Command } from 'commander';
import { examples, readName } from '../base/arguments.js';
import {
  type CommandContext,
  type GlobalOptions,
  targetsOf,
  withClient,
  withPatientClient,
  withReadOnlyClient,
} from '../base/context.js';
import { UsageError } from '../base/error-text.js';
import { addRescue } from './force-new-cluster.js';

type ClusterCommands = typeof import('./cluster-commands.js');
type OperatorCommands = typeof import('./operator-commands.js');

/** Runs one of the commands about the cluster. */
async function onCluster(
  command: Command,
  run: (commands: ClusterCommands, context: CommandContext) => Promise<void>,
  connected = withClient,
): Promise<void> {
  const commands = await import('./cluster-commands.js');
  await connected(command.optsWithGlobals(), (context) => run(commands, context));
}

/** Runs `status` or `members` once, or repeatedly with `--watch`. */
async function onceOrWatched(
  command: Command,
  what: 'status' | 'members',
  once: (commands: ClusterCommands, context: CommandContext) => Promise<void>,
): Promise<void> {
  const options = command.optsWithGlobals<GlobalOptions & { watch?: true }>();
  if (options.watch !== true) return onCluster(command, once, withReadOnlyClient);
  const { watch, watchedMembers, watchedStatus } = await import('./watch.js');
  const watched = what === 'status' ? watchedStatus : watchedMembers;
  await withReadOnlyClient(options, (context) => watch(context, watched));
}

/** Runs one of the commands about plans, history and policy. */
async function onMembership(
  command: Command,
  run: (operator: OperatorCommands, context: CommandContext) => Promise<void>,
  connected = withClient,
): Promise<void> {
  if (command.optsWithGlobals<{ watch?: true }>().watch === true) {
    const name = `${command.parent?.name()} ${command.name()}`;
    throw new UsageError(`${name} does not support --watch`);
  }
  const operator = await import('./operator-commands.js');
  await connected(command.optsWithGlobals(), (context) => run(operator, context));
}

/** Adds `status`, `members` with its subcommands, and `transfer-leader`. */
export function addCluster(program: Command): void {
  program
    .command('status')
    .description('show the state of the cluster')
    .option('-w, --watch', 'show changes until Ctrl-C')
    .addHelpText('after', examples('status', 'status --watch', 'status -t 10.0.0.4:5555 --json'))
    .action((_options: unknown, command: Command) =>
      onceOrWatched(command, 'status', (commands, context) => commands.showStatus(context)),
    );
  const members = program
    .command('members')
    .description('list the members of the cluster')
    .option('-w, --watch', 'show changes until Ctrl-C')
    .addHelpText(
      'after',
      examples('members', 'members --watch', 'members plan', 'members why server3'),
    )
    .action((_options: unknown, command: Command) =>
      onceOrWatched(command, 'members', (commands, context) => commands.showMembers(context)),
    );
  addMembership(members);
  addRescue(members);
  members
    .command('remove')
    .argument('<name>', 'name or member id', readName)
    .description('remove a member from the cluster')
    .option('--force', 'even if fewer than three voters are left')
    .addHelpText('after', examples('members remove server3', 'members remove server3 --force'))
    .action((name: string, options: { force?: true }, command: Command) => {
      const run = (commands: ClusterCommands, context: CommandContext): Promise<void> =>
        commands.removeMember(context, name, options.force === true);
      return onCluster(command, run, withPatientClient);
    });
  program
    .command('transfer-leader')
    .argument('[name]', 'name or member id (default: the voter with the most recent log)', readName)
    .description('make another voter the leader')
    .addHelpText('after', examples('transfer-leader server2', 'transfer-leader'))
    .action((name: string | undefined, _options: unknown, command: Command) =>
      onCluster(command, (commands, context) => commands.transferLeader(context, name ?? '')),
    );
}

/** Adds the subcommands of `members` that the leader answers. */
function addMembership(members: Command): void {
  members
    .command('plan')
    .description('show the next change of members, or why there is none')
    .addHelpText('after', examples('members plan', 'members plan --json'))
    .action((_options: unknown, command: Command) =>
      onMembership(command, (operator, context) => operator.showPlan(context)),
    );
  members
    .command('why')
    .argument('<name>', 'name or member id', readName)
    .description('explain the state of one server')
    .addHelpText('after', examples('members why server4'))
    .action((name: string, _options: unknown, command: Command) =>
      onMembership(command, (operator, context) => operator.showWhy(context, name)),
    );
  members
    .command('history')
    .description('list past changes of members, with reasons')
    .addHelpText('after', examples('members history', 'members history --json'))
    .action((_options: unknown, command: Command) =>
      onMembership(command, (operator, context) => operator.showHistory(context)),
    );
  members
    .command('leave')
    .argument('[name]', 'name or member id (default: the server given by -t)', readName)
    .description('remove a running member gracefully, then stop it')
    .addHelpText('after', examples('members leave server3', 'members leave -t localhost:5557'))
    .action((name: string | undefined, _options: unknown, command: Command) => {
      if (name === undefined && targetsOf(command.optsWithGlobals()).length > 1) {
        throw new UsageError('which member? Give a NAME, or exactly one server with -t HOST:PORT');
      }
      const run = (operator: OperatorCommands, context: CommandContext): Promise<void> =>
        operator.leave(context, name ?? '');
      return onMembership(command, run, withPatientClient);
    });
}

/** Adds `policy`. */
export function addPolicy(program: Command): void {
  const policy = program
    .command('policy')
    .description('show or change the membership policy')
    .addHelpText('after', examples('policy', 'policy set voters=5 dead-after=10s'))
    .action((_options: unknown, command: Command) =>
      onMembership(command, (operator, context) => operator.showPolicy(context)),
    );
  policy
    .command('show')
    .description('show all settings of the policy')
    .addHelpText('after', examples('policy show', 'policy show --json'))
    .action((_options: unknown, command: Command) =>
      onMembership(command, (operator, context) => operator.showPolicy(context)),
    );
  policy
    .command('set')
    .argument('<words...>', 'such as voters=5; voters=default resets it')
    .description('change settings of the policy, for all servers')
    .addHelpText(
      'after',
      examples('policy set voters=5 dead-after=10s', 'policy set voters=default'),
    )
    .action((words: readonly string[], _options: unknown, command: Command) => {
      const odd = words.find((word) => !/^[^=]+=./.test(word) || !word.isWellFormed());
      if (odd !== undefined) {
        throw new UsageError(`"${odd}" is not NAME=VALUE, such as voters=5 or dead-after=10s`);
      }
      return onMembership(command, (operator, context) => operator.setPolicy(context, words));
    });
}

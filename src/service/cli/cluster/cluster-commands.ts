/**
 * `quorate status`, `members` and `transfer-leader`: show the state of the cluster, remove or drain
 * a member, or change the leader.
 */

import { CommandError } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { memberReference } from '../../../core/wire/status/member-reference.ts';
import { kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { anyCluster, type CommandContext, print, printJson, targetsOf } from '../common/context.ts';
import { exitCodes, UsageError } from '../common/error-text.ts';
import { askedStatus } from './asked-status.ts';
import { forceNewCluster } from './force-new-cluster.ts';
import { history, memberName, plan, why } from './operator-commands.ts';
import { askedPrograms, programJson } from './program-lines.ts';
import { statusText } from './status-text.ts';
import { watchCluster, watchedMembers, watchedStatus } from './watch.ts';

/**
 * Default time limit for removing or draining a member. A new leader waits for the stabilisation
 * time (5 s) before it changes members. After 20 s the leader gives up and reports the reason.
 */
const changeMillisDefault = 30_000;

const watchOption = { '-w, --watch': kind.flag('show changes until Ctrl-C') };

/** The command `status`: shows the state of the cluster as the connected server sees it. */
const status = command({
  description: 'show the state of the cluster',
  parameters: watchOption,
  examples: ['status', 'status --watch', 'status -t 10.0.0.4:5555 --json'],
  async run({ watch }, context) {
    if (watch) return watchCluster(context, watchedStatus);
    const status = await askedStatus(context);
    if (context.json) printJson(status);
    else print(await statusText(status));
  },
});

const leave = command({
  description: 'remove a running member gracefully, then stop it',
  parameters: { '[name]': kind.name('name or member id (default: the server given by -t)') },
  examples: ['members leave server3', 'members leave -t localhost:5557'],
  async run({ name }, context) {
    const who = name === undefined ? await askedServer(context) : { name, id: name };
    const client = await context.connect();
    const message = await client.leave(who.id, context.limits(changeMillisDefault));
    context.report({ left: who.name, message }, printable(message));
  },
});

/**
 * The name and member id of the one server that -t names. The id identifies that member on
 * whichever server handles the request.
 */
async function askedServer({ options, connect, limits }: CommandContext) {
  if (targetsOf(options).length > 1) {
    throw new UsageError('which member? Give a NAME, or exactly one server with -t HOST:PORT');
  }
  const client = await connect();
  const { address } = client;
  const { self } = await client.status(limits(changeMillisDefault));
  if (client.address !== address) {
    throw new CommandError(
      `${address} did not answer: repeat the command with the name of the server`,
    );
  }
  if (self.memberId === null) throw new CommandError(`${self.name} has not joined a cluster yet`);
  return { name: self.name, id: memberReference(self.memberId) };
}

const remove = command({
  description: 'remove a member from the cluster',
  parameters: { ...memberName, '--force': kind.flag('even if fewer than three voters are left') },
  notes: 'This does not lock the machine out: it still has the secret, and can join again.',
  examples: ['members remove server3', 'members remove server3 --force'],
  async run({ name, force }, { connect, limits, report }) {
    const client = await connect();
    const message = await client.removeMember(name, { force, ...limits(changeMillisDefault) });
    const caveat = 'this locks nobody out: if its machine was stolen, change the secret';
    report({ removed: name, message }, `${printable(message)}\n${caveat}`);
  },
});

const drain = command({
  description: 'prepare a member for maintenance, and wait until it may stop',
  parameters: memberName,
  notes:
    'The member hands over its leadership, its vote and its clients. If there is no\n' +
    'standby, it keeps its vote, and the other voters must form a majority. It stays\n' +
    'drained until "members undrain", even after a restart.',
  examples: ['members drain server3'],
  async run({ name }, { connect, limits, report }) {
    const client = await connect();
    const message = await client.drain(name, limits(changeMillisDefault));
    report({ drained: name, message }, printable(message));
  },
});

const undrain = command({
  description: 'put a drained member back into service',
  parameters: memberName,
  examples: ['members undrain server3'],
  async run({ name }, { connect, limits, report }) {
    const client = await connect();
    const message = await client.undrain(name, limits(changeMillisDefault));
    report({ undrained: name, message }, printable(message));
  },
});

const canStop = command({
  description: 'tell whether a majority remains without some members',
  parameters: {
    '[names...]': kind.name('names or member ids'),
    '--zone <zone>': kind.name('all members in this zone'),
  },
  notes:
    'The exit code is 0 only if they can stop.\nDrained and unhealthy voters count as stopped.',
  examples: ['members can-stop server2 server3', 'members can-stop --zone b'],
  async run({ names, zone }, { connect, limits, report }) {
    if (names.length === 0 && zone === undefined) {
      throw new UsageError('which members? Give their names, or --zone ZONE');
    }
    const client = await connect();
    const answer = await client.canStop(names, { zone, ...limits() });
    report(answer, printable(answer.message));
    return answer.canStop ? exitCodes.done : exitCodes.rejected;
  },
});

const members = command({
  description: 'list the servers of the cluster, and the programs that have joined it',
  parameters: watchOption,
  examples: ['members', 'members --watch', 'members plan', 'members why server3'],
  subcommands: {
    plan,
    why,
    history,
    drain,
    undrain,
    'can-stop': canStop,
    leave,
    'force-new-cluster': forceNewCluster,
    remove,
  },
  async run({ watch }, context) {
    if (watch) return watchCluster(context, watchedMembers);
    const status = await askedStatus(context);
    const programs = await askedPrograms(await context.connect(anyCluster), context.limits());
    if (!context.json) return print(await watchedMembers.draw({ ...status, programs }));
    for (const member of [...status.members, ...programs.map(programJson)]) printJson(member);
  },
});

const transferLeader = command({
  description: 'make another voter the leader',
  parameters: {
    '[name]': kind.name('name or member id (default: the voter with the most recent log)'),
  },
  examples: ['transfer-leader server2', 'transfer-leader'],
  async run({ name }, { connect, limits, report }) {
    const client = await connect();
    const message = await client.transferLeader(name, limits());
    report({ leader: name ?? null, message }, printable(message));
  },
});

/** The commands for the cluster and its members. */
export const clusterCommands = { status, members, 'transfer-leader': transferLeader };

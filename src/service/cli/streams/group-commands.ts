/**
 * `quorate group` lists, pauses, resumes and deletes consumer groups, and lists and retries their
 * dead letters.
 */

import { printable } from '../../../core/base/text/one-line.ts';
import { consistencyOf, freshness, kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { print, printJson } from '../common/context.ts';
import { table } from '../text/table.ts';

const streamName = { '<stream>': kind.name('name of the stream') };
const groupName = { ...streamName, '<group>': kind.name('name of the group') };

const ls = command({
  description: 'list the groups of a stream, and how many records they have left',
  parameters: { ...streamName, ...freshness },
  examples: ['group ls jobs', 'group ls jobs --json'],
  async run({ stream, ...given }, { connect, limits, json }) {
    const client = await connect();
    const groups = await client.groups({ stream, consistency: consistencyOf(given), ...limits() });
    const head = ['NAME', 'WAITING', 'HELD', 'DELAYED', 'FIRST OPEN', 'TRIMMED', 'STATE'];
    const rows = groups.map(({ name, waiting, held, delayed, firstOpenSeq, trimmed, isPaused }) => [
      printable(name),
      ...[waiting, held, delayed, firstOpenSeq, trimmed].map(String),
      isPaused ? 'paused' : 'active',
    ]);
    if (json) for (const group of groups) printJson(group);
    else if (rows.length === 0) print('no groups: the first worker creates one');
    else print(await table(head, rows));
  },
});

/** The command that pauses, resumes or deletes a group. */
function groupChange(verb: 'pause' | 'resume' | 'delete', description: string) {
  return command({
    description,
    parameters: groupName,
    examples: [`group ${verb} jobs workers`],
    async run({ stream, group }, { connect, limits, report }) {
      const client = await connect();
      await client[`${verb}Group`](group, { stream, ...limits() });
      report({ stream, [`${verb}d`]: group }, `${verb}d the group "${printable(group)}"`);
    },
  });
}

const pause = groupChange(
  'pause',
  'deliver no more records to a group; its workers finish theirs, and wait',
);
const resume = groupChange('resume', 'deliver records to a paused group again');
const deleteGroup = groupChange('delete', 'delete a group, but no record');

const deadLetterSource = {
  ...groupName,
  '--dead-letters <name>': kind.name('the stream that has them (default: dead/STREAM/GROUP)'),
};

const dead = command({
  description: 'list the records that a group has given up, with their last errors',
  parameters: deadLetterSource,
  examples: ['group dead jobs workers', 'group dead jobs workers --json'],
  async run({ stream, group, deadLetters: deadLetterStream }, { connect, limits, json }) {
    const client = await connect();
    const letters = client.deadLetters({ stream, group, deadLetterStream, ...limits() });
    const rows: string[][] = [];
    for await (const { seq, key, timeMillis, failure } of letters) {
      const time = new Date(timeMillis).toISOString();
      const about = [failure?.seq ?? '-', failure?.deliveries ?? '-'].map(String);
      if (json) printJson({ seq, key, time, failure });
      else rows.push([String(seq), time, ...about, printable(failure?.error ?? '-')]);
    }
    if (json) return;
    const head = ['LETTER', 'TIME', 'RECORD', 'DELIVERIES', 'ERROR'];
    print(rows.length === 0 ? 'no dead letters' : await table(head, rows));
  },
});

const retry = command({
  description: 'append the dead letters of a group to its stream again, and delete them',
  parameters: {
    ...deadLetterSource,
    '--limit <n>': kind.count('retry only this many, the oldest first'),
    '--to-all-groups': kind.flag('confirm that other groups get these records a second time'),
  },
  examples: ['group retry jobs workers', 'group retry jobs workers --limit 1'],
  async run({ deadLetters: deadLetterStream, ...given }, { connect, limits, report }) {
    const { stream, group, limit, toAllGroups } = given;
    const client = await connect();
    const options = { stream, group, deadLetterStream, limit, toAllGroups, ...limits() };
    const retried = await client.retryDeadLetters(options);
    report({ stream, group, retried }, `dead letters that are back in the queue: ${retried}`);
  },
});

/** The commands for consumer groups. */
export const group = command({
  description: 'manage consumer groups and their dead letters',
  subcommands: { ls, pause, resume, dead, retry, delete: deleteGroup },
});

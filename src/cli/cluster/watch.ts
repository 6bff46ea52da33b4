/**
 * `quorate status --watch` and `members --watch`: poll the cluster and show changes. A terminal
 * shows the whole state, updated in place. Elsewhere each change is one line, for pipes and files.
 * While no server answers, they report that and continue.
 *
 * Invariant: output is written only when it differs from the previous output.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { Client } from '../../client/client.js';
import { type CommandContext, print, printJson, taken } from '../base/context.js';
import { describeError } from '../base/error-text.js';
import { printable } from '../text/printable.js';
import { diskTrouble, failures, membersText, statusText } from './cluster-commands.js';

type Status = Awaited<ReturnType<Client['status']>>;
type Member = Status['members'][number];

/** Interval of the polls, milliseconds. */
const askMillis = 500;

/** What to show of each status. */
export interface Watched {
  /** The whole state, for a terminal. */
  draw(status: Status): Promise<string>;
  /** One line of text for each change since `before` (null: this is the first status). */
  changes(before: Status | null, now: Status): readonly string[];
  /** The same as objects, for `--json`. */
  objects(before: Status | null, now: Status): readonly object[];
}

/** `status --watch`. */
export const watchedStatus: Watched = {
  draw: statusText,
  changes: (before, now) => {
    const line = statusLine(now);
    return before !== null && statusLine(before) === line ? [] : [line];
  },
  objects: (before, now) => {
    return before !== null && statusLine(before) === statusLine(now) ? [] : [now];
  },
};

/** `members --watch`. */
export const watchedMembers: Watched = {
  draw: membersText,
  changes: (before, now) =>
    changedMembers(before, now).map(({ member, isGone }) =>
      isGone ? goneLine(member) : memberLine(member, now),
    ),
  objects: (before, now) =>
    changedMembers(before, now).map(({ member, isGone }) => ({ ...member, gone: isGone })),
};

/** Watches until Ctrl-C. @throws the error of the first request, as any command does. */
export async function watch(context: CommandContext, watched: Watched): Promise<void> {
  const screen = new Screen(context.json || !process.stdout.isTTY);
  let before: Status | null = null;
  let trouble = '';
  for (let first = true; ; first = false) {
    try {
      const { timeoutMillis, timeoutMillisEach } = context;
      const limit = first ? timeoutMillis : timeoutMillisEach;
      const status: Status = await context.client.status({ timeoutMillis: limit });
      trouble = '';
      if (context.json) for (const each of watched.objects(before, status)) printJson(each);
      else if (screen.isPlain) screen.lines(watched.changes(before, status));
      else screen.draw(await watched.draw(status));
      before = status;
    } catch (error) {
      if (first || context.interrupt?.signal.aborted) throw error;
      const reported = describeError(error);
      if (context.json || screen.isPlain) {
        if (reported !== trouble) process.stderr.write(`quorate: ${reported}\n`);
      } else screen.draw(reported);
      trouble = reported;
    }
    await taken();
    await pause(askMillis, undefined, context.interrupt);
  }
}

/** Writes to a terminal, or plain lines elsewhere. */
class Screen {
  readonly isPlain: boolean;
  #shown = '';

  constructor(isPlain: boolean) {
    this.isPlain = isPlain;
  }

  lines(lines: readonly string[]): void {
    for (const line of lines) print(`${new Date().toISOString()}  ${line}`);
  }

  /** Replaces the text on the terminal, unless it is the same. */
  draw(text: string): void {
    if (text === this.#shown) return;
    const clear = this.#shown === '' ? '\u001b[2J' : '';
    this.#shown = text;
    // Cursor to the top, each line with the rest of the old one cleared, then all below cleared.
    const lines = text.split('\n').map((line) => `${line}\u001b[K\n`);
    process.stdout.write(`${clear}\u001b[H${lines.join('')}\u001b[J`);
  }
}

/** Members that were added, were removed, or have a different line. */
function changedMembers(
  before: Status | null,
  now: Status,
): readonly { readonly member: Member; readonly isGone: boolean }[] {
  const old = new Map((before?.members ?? []).map((member) => [member.memberId, member]));
  const changed = now.members.filter((member) => {
    const was = old.get(member.memberId);
    const isSame = was !== undefined && before !== null;
    return !isSame || memberLine(was, before) !== memberLine(member, now);
  });
  const present = new Set(now.members.map(({ memberId }) => memberId));
  const gone = (before?.members ?? []).filter(({ memberId }) => !present.has(memberId));
  return [
    ...changed.map((member) => ({ member, isGone: false })),
    ...gone.map((member) => ({ member, isGone: true })),
  ];
}

/** Includes the id: a server that returns with an empty directory is a new member of the same
 * name. */
function goneLine({ name, memberId }: Member): string {
  return printable(`${name} (member ${memberId}) is no longer a member`);
}

/** One line, without values that change with every log entry. */
function memberLine(member: Member, status: Status): string {
  const { name, memberId, role, health, zone, addresses } = member;
  const leads = status.leader?.memberId === memberId ? ', leader' : '';
  const where = addresses.length === 0 ? '' : `, at ${addresses.join(' ')}`;
  const stands = zone === null ? '' : `, zone ${zone}`;
  const how = `${health}${diskTrouble(member)}${stands}`;
  return printable(`${name} (member ${memberId}): ${role}${leads}, ${how}${where}`);
}

function statusLine({ leader, term, members, faultTolerance, joint, self }: Status): string {
  const voters = members.filter(({ role }) => role === 'voter');
  const alive = voters.filter(({ health }) => health === 'alive').length;
  const others = members.length - voters.length;
  const parts = [
    leader === null ? 'no leader' : `leader ${leader.name}`,
    `term ${term}`,
    `${alive} of ${voters.length} voters alive`,
    `${others} non-voting`,
    `tolerates ${failures(faultTolerance)}`,
  ];
  if (joint) parts.push('a change of voters is in progress');
  if (leader === null && members.length === 0) parts.push(`${self.name} is ${self.role}`);
  return printable(parts.join(', '));
}

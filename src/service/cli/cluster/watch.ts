/**
 * `quorate status`, `members` and `top` with `--watch`: poll the cluster and show changes. A
 * terminal shows the whole state, updated in place. Pipes and files get one entry for each change.
 * While no server answers, they report that and continue.
 *
 * Invariant: output is written only when it differs from the previous output.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { printable } from '../../../core/base/text/one-line.ts';
import { tagsText } from '../../../core/wire/status/tags.ts';
import type { Client } from '../../client/client.ts';
import type { CallOptions } from '../../client/types/calls.ts';
import type { ClusterStatus, MemberStatus } from '../../proto/client/client-messages.ts';
import type { ClusterMember } from '../../proto/client/member-events.ts';
import { anyCluster, type CommandContext, outputFlushed, warn } from '../common/context.ts';
import { describeError } from '../common/error-text.ts';
import { askedPrograms, programJson, programLine, programsText } from './program-lines.ts';
import { failures, healthText, membersText, statusText } from './status-text.ts';

/** What a command with `--watch` polls, and what it shows of each answer. */
export interface Watched<State = ClusterStatus> {
  /** Interval of the polls, milliseconds. */
  readonly askMillis: number;
  ask(client: Client, limits: CallOptions): Promise<State>;
  /** Returns the whole state as text, for a terminal. */
  draw(state: State): Promise<string>;
  /**
   * The changes between two answers, for a pipe or a file. `before` is null for the first answer.
   */
  changes(before: State | null, now: State): readonly Change[];
}

const statusPolls = {
  askMillis: 500,
  ask: (client: Client, limits: CallOptions) => client.status(limits),
};

/** A change as a line of text, and as an object for `--json`. */
interface Change {
  readonly line: string;
  readonly value: object;
}

/** What `status --watch` polls and prints. */
export const watchedStatus: Watched = {
  ...statusPolls,
  draw: statusText,
  changes: (before, now) => {
    const line = statusLine(now);
    return before !== null && statusLine(before) === line ? [] : [{ line, value: now }];
  },
};

/** The servers, and the programs if they are known. */
type Members = ClusterStatus & { readonly programs?: readonly ClusterMember[] };

/** What `members --watch` polls and prints. */
export const watchedMembers: Watched<Members> = {
  ...statusPolls,
  ask: async (client, limits) => ({
    ...(await client.status(limits)),
    programs: await askedPrograms(client, limits),
  }),
  async draw({ programs = [], ...status }) {
    const servers = await membersText(status);
    return programs.length === 0 ? servers : `${servers}\n\n${await programsText(programs)}`;
  },
  changes: (before, now) => [
    ...changedMembers(before, now),
    ...changedPrograms(before?.programs ?? [], now.programs ?? []),
  ],
};

/**
 * Polls the cluster and prints its changes, until Ctrl-C.
 * @throws the error of the first request, as any command does.
 */
export async function watchCluster<State>(
  context: CommandContext,
  watched: Watched<State>,
): Promise<void> {
  const { connect, limits, report, json, signal } = context;
  const client = await connect(anyCluster);
  const screen = process.stdout.isTTY && !json ? new Screen() : null;
  let before: State | null = null;
  let trouble = '';
  for (;;) {
    try {
      const status = await watched.ask(client, limits());
      trouble = '';
      if (screen !== null) screen.draw(await watched.draw(status));
      else {
        const time = new Date().toISOString();
        for (const { line, value } of watched.changes(before, status))
          report(value, `${time}  ${line}`);
      }
      before = status;
    } catch (error) {
      if (before === null || signal?.aborted) throw error;
      const text = describeError(error);
      if (screen !== null) screen.draw(text);
      else if (text !== trouble) warn(text);
      trouble = text;
    }
    await outputFlushed();
    await pause(watched.askMillis, undefined, { signal });
  }
}

/** Shows a text on the terminal, and updates it in place. */
class Screen {
  #shown = '';

  /** Replaces the text on the terminal, unless it is the same. */
  draw(text: string): void {
    if (text === this.#shown) return;
    const clear = this.#shown === '' ? '\u001b[2J' : '';
    this.#shown = text;
    // The escape codes move the cursor to the top, clear the rest of each old line, and then clear
    // everything below the new text.
    const lines = text.split('\n').map((line) => `${printable(line)}\u001b[K\n`);
    process.stdout.write(`${clear}\u001b[H${lines.join('')}\u001b[J`);
  }
}

/** The changes for `members --watch`: members that were added or removed, or whose line differs. */
function changedMembers(before: ClusterStatus | null, now: ClusterStatus): readonly Change[] {
  const old = new Map(before?.members.map((each) => [each.memberId, memberLine(each, before)]));
  const present = new Set(now.members.map(({ memberId }) => memberId));
  const changed = now.members.filter((each) => old.get(each.memberId) !== memberLine(each, now));
  const gone = (before?.members ?? []).filter(({ memberId }) => !present.has(memberId));
  return [
    ...changed.map((each) => ({ line: memberLine(each, now), value: { ...each, gone: false } })),
    ...gone.map((each) => ({ line: goneLine(each), value: { ...each, gone: true } })),
  ];
}

function changedPrograms(before: readonly ClusterMember[], now: readonly ClusterMember[]) {
  const old = new Set(before.map(programLine));
  const present = new Set(now.map(({ name }) => name));
  const changed = now.filter((each) => !old.has(programLine(each)));
  const gone = before.filter(({ name }) => !present.has(name));
  return [...changed, ...gone.map((each) => ({ ...each, health: 'left' }) as const)].map(
    (each) => ({
      line: programLine(each),
      value: { ...programJson(each), gone: each.health === 'left' },
    }),
  );
}

/**
 * The line for a removed member. It includes the member id, because a server that returns with an
 * empty directory is a new member of the same name.
 */
function goneLine({ name, memberId }: MemberStatus): string {
  return printable(`${name} (member ${memberId}) is no longer a member`);
}

/**
 * The line for a member in `members --watch`. It leaves out values that change with every log
 * entry.
 */
function memberLine(member: MemberStatus, status: ClusterStatus): string {
  const { name, memberId, role, zone, addresses } = member;
  const leads = status.leader?.memberId === memberId ? ', leader' : '';
  const where = addresses.length === 0 ? '' : `, at ${addresses.join(' ')}`;
  const stands = zone === null ? '' : `, zone ${zone}`;
  const how = `${healthText(member)}${stands}`;
  const tags = tagsText(member.tags).replace(/^./, ', tags $&');
  return printable(`${name} (member ${memberId}): ${role}${leads}, ${how}${where}${tags}`);
}

function statusLine(status: ClusterStatus): string {
  const { leader, term, members, faultTolerance, joint, verdict } = status;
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
  const outage = verdict.findings.find(({ severity }) => severity === 'outage');
  if (outage) return printable(`${parts.join(', ')}; ${verdict.level}: ${outage.message}`);
  const fault = verdict.level === 'healthy' ? '' : `; ${verdict.summary}`;
  return printable(parts.join(', ') + fault);
}

/**
 * The programs in the output of `quorate members`.
 */

import { hasCode } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { tagsText } from '../../../core/wire/status/tags.ts';
import type { Client } from '../../client/client.ts';
import type { CallOptions } from '../../client/types/calls.ts';
import type { ClusterMember } from '../../proto/client/member-events.ts';
import { table } from '../text/table.ts';

/** The programs that a client may see. One without a login may still see the servers. */
export function askedPrograms(client: Client, limits: CallOptions) {
  return client.programs(limits).catch((error) => {
    if (hasCode(error, 'UNAUTHENTICATED')) return [];
    throw error;
  });
}

/** A table of programs. */
export function programsText(programs: readonly ClusterMember[]): Promise<string> {
  const rows = programs.map(({ name, health, user, server, tags }) =>
    [name, health, user ?? '-', server, tagsText(tags) || '-'].map(printable),
  );
  return table(['PROGRAM', 'HEALTH', 'USER', 'SERVER', 'TAGS'], rows);
}

/** One program as a line of `members --watch`. */
export function programLine({ name, health, user, server, tags }: ClusterMember): string {
  const who = user === null ? '' : `, user ${user}`;
  const tagged = tagsText(tags).replace(/^./, ', tags $&');
  return printable(`${name} (program): ${health}${who}, at ${server}${tagged}`);
}

/** One program for `--json`, without the fields that only servers have. */
export function programJson({ name, kind, health, user, server, tags, startedAt }: ClusterMember) {
  return { name, kind, health, user, server, tags, startedAt };
}

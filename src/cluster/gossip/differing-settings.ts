/**
 * Compares the settings that members report about themselves. A difference may stay unnoticed until
 * another server leads, or a client uses another server.
 */

import type { MemberStatus } from '../../proto/client/client-messages.js';
import type { RecordSource } from '../../transport/messages/member-record.js';

/** One line that names the settings and the servers, but no values; undefined: nothing differs.
 * Members that do not run, or have not reported yet, are left out. */
export function differingSettings(
  members: readonly Pick<MemberStatus, 'name' | 'peerId' | 'health'>[],
  gossip: RecordSource,
): string | undefined {
  const reports = members.flatMap(({ name, peerId, health }) => {
    const summary = gossip.record(peerId)?.settings;
    if (summary === undefined || health === 'dead' || health === 'left') return [];
    return { name, words: summary.match(/\S+/g) ?? ([] as string[]) };
  });
  const settingOf = (word: string): string => word.split('=')[0] as string;
  const all = new Set(reports.flatMap(({ words }) => words.map(settingOf)));
  const differences = [...all].sort().flatMap((setting) => {
    const servers = new Map<string | undefined, readonly string[]>();
    for (const { name, words } of reports) {
      const value = words.find((word) => settingOf(word) === setting);
      servers.set(value, [...(servers.get(value) ?? []), name]);
    }
    if (servers.size < 2) return [];
    const unset = servers.get(undefined);
    servers.delete(undefined);
    const groups = [...servers.values()].map((names, at) => {
      const label = servers.size === 1 ? 'set' : at === 0 ? 'one value' : 'another';
      return `${label} on ${names.join(', ')}`;
    });
    if (unset) groups.push(`not set on ${unset.join(', ')}`);
    return `${setting} (${groups.join('; ')})`;
  });
  if (differences.length === 0) return undefined;
  return `servers should have the same settings, but differ in ${differences.join(', ')}`;
}

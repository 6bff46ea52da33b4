/**
 * The directory of members according to the applied log: present members, former members, and the
 * history of configurations. The directory informs people and removed servers, and decides nothing:
 * the Raft core uses each configuration as soon as it is in the log, before it is committed.
 */

import type {
  Configuration,
  ConfigurationAt,
  LogBase,
  MemberId,
  MemberInfo,
} from '../raft/types.ts';
import type { HistoryRow, MemberRow, Tombstone } from './core-rows.ts';
import type { EntryMeta } from './entry-meta.ts';
import { mayRejoin } from './may-rejoin.ts';
import { StateRowError } from './row-chunks.ts';

/** Most configurations in the history. The oldest are deleted first. */
export const historyRowsMax = 256;

/** The present members, the removed members (tombstones) and the history of configurations. */
export class Members {
  #newest: ConfigurationAt | null = null;
  readonly #tombstones: Tombstone[] = [];
  #history: HistoryRow[] = [];

  /** Members of the newest applied configuration, by ascending id. */
  get members(): readonly MemberInfo[] {
    return this.#newest?.configuration.members ?? [];
  }

  /** All removed members, in the order of removal; within one configuration by ascending id. */
  get tombstones(): readonly Tombstone[] {
    return this.#tombstones;
  }

  /** The latest configurations, the oldest first. */
  get history(): readonly HistoryRow[] {
    return this.#history;
  }

  /** The newest applied configuration with its log index; null before the first. */
  get newest(): ConfigurationAt | null {
    return this.#newest;
  }

  /** Applies the configuration of the entry that `meta` describes. */
  configure({ index, term, timeMillis }: EntryMeta, configuration: Configuration): void {
    const present = new Set<MemberId>();
    for (const member of configuration.members) present.add(member.id);
    for (const { id, peerId, name } of this.members) {
      if (present.has(id)) continue;
      const isEvicted = mayRejoin(configuration.reason);
      this.#tombstones.push({ id, peerId, name, removedAtIndex: index, mayRejoin: isEvicted });
    }
    this.#newest = { index, configuration };
    const { reason, voters, votersOutgoing, learners, learnersNext } = configuration;
    this.#history.push({
      index,
      term,
      timeMillis,
      reason,
      voters,
      votersOutgoing,
      learners,
      learnersNext,
    });
    if (this.#history.length > historyRowsMax) this.#history = this.#history.slice(1);
  }

  /** The names of all present and former members, by id. */
  names(): ReadonlyMap<MemberId, string> {
    return new Map([...this.#tombstones, ...this.members].map(({ id, name }) => [id, name]));
  }

  /** Returns the rows for a snapshot. Only the short history is copied: tombstones are only ever
   * appended, so their count is enough. The newest configuration is in the snapshot's header. */
  freeze(): { readonly rows: Iterable<MemberRow> } {
    return { rows: rowsOf(this.#tombstones, this.#tombstones.length, [...this.#history]) };
  }

  restore({ kind, ...row }: MemberRow): void {
    if (kind === 'tombstone') {
      this.#tombstones.push(row as Tombstone);
      return;
    }
    const { index } = row as HistoryRow;
    const last = this.#history.at(-1)?.index ?? -1;
    if (this.#history.length >= historyRowsMax || last >= index) {
      throw new StateRowError('a row of history too many, or out of order');
    }
    this.#history.push(row as HistoryRow);
  }

  restored({ index, configurationIndex, configuration }: LogBase): void {
    if (configurationIndex > index) throw new StateRowError('a configuration from behind the end');
    if (this.#history.at(-1)?.index !== configurationIndex) {
      throw new StateRowError('a history that does not end with the newest configuration');
    }
    this.#newest = { index: configurationIndex, configuration };
  }
}

function* rowsOf(
  tombstones: readonly Tombstone[],
  count: number,
  history: readonly HistoryRow[],
): Generator<MemberRow> {
  for (let i = 0; i < count; i++) yield { kind: 'tombstone', ...(tombstones[i] as Tombstone) };
  for (const row of history) yield { kind: 'history', ...row };
}

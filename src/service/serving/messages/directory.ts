/**
 * Which programs run at which servers, as this server was told. A program that moves is listed at
 * two servers for a moment, and one that has lost its server stays listed there for a while.
 *
 * Invariant: a program is shown as its newest connection has it, unless that has failed while an
 * older one works. A move may break off, and the program then stays where it was.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import type { PeerId } from '../../../core/transport/transport.ts';
import type { ClusterMember, MemberChanges } from '../../proto/client/member-events.ts';
import type { MemberFeed } from '../programs.ts';
import type { ProgramEntry } from './program-notices.ts';
import type { ServerList } from './server-list.ts';

/** How long the programs of a server that has failed have to show up at another, milliseconds. They
 * notice a silent server about when gossip does, and may then dial it once more in vain. */
const moveMillis = 3000;

/** How long a program that has failed or left stays listed, milliseconds. */
export const listedMillis = 60_000;

/** The names that have changed since a reader took the last changes; null: it needs all. */
interface Reader {
  changed: Set<string> | null;
  readonly wake: () => void;
}

export class Directory {
  /** Called when a member may have changed. */
  onChanged: (name: string) => void = () => {};
  readonly #clock: Clock;
  readonly #roster: Pick<ServerList, 'members'>;
  readonly #homes = new Map<string, Map<PeerId, ProgramEntry>>();
  readonly #byServer = new Map<PeerId, Map<string, ProgramEntry>>();
  readonly #absences = new Map<PeerId, Timer>();
  readonly #readers = new Set<Reader>();
  #willWake = false;

  constructor(clock: Clock, roster: Pick<ServerList, 'members'>) {
    this.#clock = clock;
    this.#roster = roster;
  }

  /** The entries of one server, by name. */
  at(server: PeerId): ReadonlyMap<string, ProgramEntry> {
    return this.#byServer.get(server) ?? new Map();
  }

  /** The entries of one program, by server. */
  homesOf(name: string): ReadonlyMap<PeerId, ProgramEntry> {
    return this.#homes.get(name) ?? new Map();
  }

  set(server: PeerId, entry: ProgramEntry): void {
    this.#byServer.getOrInsertComputed(server, () => new Map()).set(entry.name, entry);
    this.#homes.getOrInsertComputed(entry.name, () => new Map()).set(server, entry);
    this.#changed(entry.name);
  }

  delete(server: PeerId, name: string): void {
    const [entries, homes] = [this.#byServer.get(server), this.#homes.get(name)];
    if (entries?.delete(name) && entries.size === 0) this.#byServer.delete(server);
    if (homes?.delete(server) && homes.size === 0) this.#homes.delete(name);
    this.#changed(name);
  }

  /** Notes that a server does not run. Its programs fail soon, and are forgotten later. */
  serverLost(server: PeerId): void {
    const entries = () => [...this.at(server).values()];
    const forget = (): void => {
      this.#absences.delete(server);
      for (const { name } of entries()) this.delete(server, name);
    };
    const fail = (): void => {
      const alive = entries().filter(({ health }) => health === 'alive');
      for (const entry of alive) this.set(server, { ...entry, health: 'dead' });
      this.#absences.set(server, this.#clock.after(listedMillis, forget));
    };
    this.#absences.getOrInsertComputed(server, () => this.#clock.after(moveMillis, fail));
  }

  serverBack(server: PeerId): void {
    this.#absences.get(server)?.cancel();
    this.#absences.delete(server);
  }

  /** The servers. One whose own program hangs or has ended is shown as that program. */
  get servers(): readonly ClusterMember[] {
    const { members } = this.#roster;
    return members.ok ? members.value.map((server) => this.#withProgram(server)) : [];
  }

  /** A server or a program, also one that has not joined. */
  find(name: string): Pick<ClusterMember, 'kind' | 'health' | 'peerId'> | undefined {
    const { members } = this.#roster;
    const server = members.ok ? members.value.find((one) => one.name === name) : undefined;
    if (server !== undefined) return this.#withProgram(server);
    const [peerId = '', entry] = this.#newest(name) ?? [];
    return entry && { kind: 'program', health: entry.health, peerId };
  }

  /** Follows the members. @param wake called in a later turn when `take` has something */
  watch(wake: () => void): MemberFeed {
    const reader: Reader = { changed: null, wake };
    this.#readers.add(reader);
    let told = '';
    let sawPrograms = false;
    const take = (seesPrograms: boolean): MemberChanges | null => {
      if (!this.#roster.members.ok) return null;
      // A reader that does not see programs must not learn either that many have changed.
      const isFirst = told === '';
      const isWhole = isFirst || seesPrograms !== sawPrograms || (seesPrograms && !reader.changed);
      const changed = isWhole ? null : reader.changed;
      const names = seesPrograms ? [...(changed ?? this.#homes.keys())] : [];
      sawPrograms = seesPrograms;
      const members = this.servers;
      // The entry of a server's own program is forgotten too, and must not make the server leave.
      const ofServers = new Set(members.map(({ name }) => name));
      const programs = names.flatMap(
        (name) => (!ofServers.has(name) && this.#programOf(name)) || [],
      );
      const text = JSON.stringify(members);
      const isNew = isWhole || programs.length > 0 || text !== told;
      [reader.changed, told] = [new Set(), text];
      return isNew ? { members, programs, isWhole } : null;
    };
    return { take, stop: () => void this.#readers.delete(reader) };
  }

  /** Tells the readers that something may have changed. */
  wake(): void {
    if (this.#willWake || this.#readers.size === 0) return;
    this.#willWake = true;
    this.#clock.afterTurn(() => {
      this.#willWake = false;
      for (const { wake } of [...this.#readers]) wake();
    });
  }

  #changed(name: string): void {
    for (const reader of this.#readers) {
      // Names come and go, so a reader that does not read would collect them without end.
      if ((reader.changed?.add(name).size ?? 0) > 2 * this.#homes.size + 100) reader.changed = null;
    }
    this.wake();
    this.onChanged(name);
  }

  #withProgram(server: ClusterMember): ClusterMember {
    const own = this.#homes.get(server.name)?.get(server.peerId);
    const counts = server.health === 'alive' && own?.startedAt === server.startedAt;
    return counts && own.health !== 'alive' ? { ...server, health: own.health } : server;
  }

  #newest(name: string): readonly [PeerId, ProgramEntry] | undefined {
    let newest: readonly [PeerId, ProgramEntry] | undefined;
    let working = newest;
    for (const home of this.#homes.get(name) ?? []) {
      const { epoch, health } = home[1];
      if (epoch > (newest?.[1].epoch ?? -1)) newest = home;
      if (health === 'alive' && epoch > (working?.[1].epoch ?? -1)) working = home;
    }
    return newest?.[1].health === 'dead' ? (working ?? newest) : newest;
  }

  /** A program that has joined, as readers see it. One that is forgotten has left. */
  #programOf(name: string): ClusterMember | null {
    const [home, entry] = this.#newest(name) ?? [];
    if (entry !== undefined && entry.kind !== 'program') return null;
    const { members } = this.#roster;
    const server = members.ok ? members.value.find(({ peerId }) => peerId === home) : undefined;
    const { startedAt = 0, health = 'left', tags: pairs = [], user = null } = entry ?? {};
    const tags = Object.fromEntries(pairs.map(({ name, value }) => [name, value]));
    const noServer = { memberId: 0, peerId: '', addresses: [], zone: null };
    return {
      name,
      kind: 'program',
      server: server?.name ?? '',
      user,
      ...noServer,
      tags,
      startedAt,
      health,
    };
  }
}

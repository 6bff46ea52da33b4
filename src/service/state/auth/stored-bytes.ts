/**
 * The stored bytes of the users who have a limit for them: the size of all keys, streams, groups
 * and znodes that the user may write, whoever wrote them. Source: docs/adr/0029.
 *
 * Invariants: the result depends only on the present state, so snapshots contain nothing of this.
 * Without such users, nothing is counted.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { utf8Text } from '../../../core/base/text/byte-text.ts';
import { type AuthState, type Permission, root, type User } from '../commands/auth-commands.ts';
import { type Command, operationsOf } from '../commands/commands.ts';
import type { WriteOp } from '../commands/key-commands.ts';
import { addsData } from '../commands/op-traits.ts';
import { weightOf } from '../formats.ts';
import type { Idempotency } from '../idempotency/idempotency.ts';
import { storedBytesOf } from '../keys/key-sections.ts';
import { isWithin, type KeySpan, SpanSet, spanOf } from '../keys/key-span.ts';
import type { KeyValues } from '../keys/key-values.ts';
import { bytesOf } from '../keys/key-version.ts';
import type { Groups } from '../queues/groups.ts';
import type { Streams } from '../streams/streams.ts';
import { totalsOf, type Znode } from '../zookeeper/znode.ts';
import type { Znodes } from '../zookeeper/znodes.ts';
import { inboxesOf, withImplied } from './entity-grants.ts';
import type { LeaseHolders } from './lease-holders.ts';
import { type Sized, SpanTotals } from './span-totals.ts';

/** The parts of the state machine whose data counts towards users' limits, and the users. */
interface Parts {
  readonly auth: { readonly state: AuthState };
  readonly store: KeyValues;
  readonly streams: Streams;
  readonly groups: Groups;
  readonly znodes: Znodes;
  readonly idempotency: Idempotency;
  readonly holders: LeaseHolders;
}

const spaces = ['keys', 'streams', 'groups', 'znodes'] as const;
type Space = (typeof spaces)[number];

/** The ranges of names that a user may write, and what they were derived from. */
interface Measured {
  readonly user: User;
  readonly permissions: readonly (readonly Permission[] | undefined)[];
  readonly spans: readonly (readonly [Space, KeySpan])[];
}

/** Counts the stored bytes of each user who has a limit for them. */
export class StoredBytes {
  readonly #parts: Parts;
  readonly #totals: Readonly<Record<Space, SpanTotals>>;
  /** The users whose bytes were asked for. An entry is renewed only when its user is asked for
   * again, so that a change of one user or role costs nothing for the others. */
  readonly #measured = new Map<string, Measured>();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#totals = {
      keys: new SpanTotals(keysOf(parts)),
      streams: new SpanTotals(streamsOf(parts)),
      groups: new SpanTotals(groupsOf(parts)),
      znodes: new SpanTotals(znodesOf(parts)),
    };
  }

  /** The stored bytes of a user; null: the user has no limit for them. */
  of(name: string): number | null {
    if (!this.#parts.auth.state.limits.get(name)?.storedBytes) return null;
    const spans = this.#spansOf(name);
    // Idempotency keys and leases have no names that a permission could cover, so they count for
    // the user who created them.
    const own = this.#parts.idempotency.bytesOf(name) + this.#parts.holders.bytesOf(name);
    return spans.reduce((sum, [space, span]) => sum + this.#totals[space].of(span), own);
  }

  /** Whether a user has reached the limit of stored bytes. */
  isFull(name: string): boolean {
    const limit = this.#parts.auth.state.limits.get(name)?.storedBytes ?? 0;
    return limit > 0 && (this.of(name) as number) >= limit;
  }

  /** Returns STATE_FULL if a user's limit of stored bytes forbids a command; otherwise null. */
  validate(name: string, command: Command | WriteOp): ErrorInfo | null {
    const { holders, idempotency } = this.#parts;
    const error = holders.validate(name, command) ?? this.#validateBytes(name, command);
    // A repeated idempotent write is let through: it stores nothing, and its client must learn that
    // the first write was applied.
    return error && command.op === 'writeOnce' && !idempotency.isNew(command, name) ? null : error;
  }

  #validateBytes(name: string, command: Command | WriteOp): ErrorInfo | null {
    const { limits } = this.#parts.auth.state;
    if (limits.size === 0 || !this.#storesData(command) || !this.isFull(name)) return null;
    const used = `${this.of(name)} bytes, and the limit is ${limits.get(name)?.storedBytes}`;
    const todo = 'delete some, or raise it with quorate user limit';
    return { code: 'STATE_FULL', message: `this user stores ${used}: ${todo}` };
  }

  /** Adds recent changes to the users' totals. Call this between commands, or the list of changed
   * names would grow without limit. */
  flush(): void {
    if (this.#measured.size === 0) return;
    for (const space of spaces) this.#totals[space].flush();
  }

  /** Stops counting for a user, because the user was deleted or may have no limit any more. */
  forget(name: string): void {
    this.#replace(name, null);
  }

  #storesData(command: Command | WriteOp): boolean {
    if (command.op !== 'changeStream' && command.op !== 'editZnodes') return storesData(command);
    return weightOf(command, (name) => this.#parts.streams.find(name) !== undefined) === 'adds';
  }

  /** The ranges of names that a user may write, all with totals. */
  #spansOf(name: string): Measured['spans'] {
    const { state } = this.#parts.auth;
    const user = state.users.get(name) as User;
    const permissions = user.roles.map((role) => state.roles.get(role));
    const known = this.#measured.get(name);
    const isSame =
      known?.user === user && known.permissions.every((one, at) => one === permissions[at]);
    if (isSame) return known.spans;
    const spans = writable(state, user);
    this.#replace(name, { user, permissions, spans });
    return spans;
  }

  #replace(name: string, measured: Measured | null): void {
    // The new ranges are added first, so that a range that stays keeps its total.
    for (const [space, span] of measured?.spans ?? []) this.#totals[space].add(span);
    for (const [space, span] of this.#measured.get(name)?.spans ?? [])
      this.#totals[space].delete(span);
    if (measured === null) this.#measured.delete(name);
    else this.#measured.set(name, measured);
    const { store: keys, streams, groups, znodes } = this.#parts;
    const sources = { keys, streams, groups, znodes };
    for (const space of spaces) {
      const totals = this.#totals[space];
      sources[space].beforeChange = totals.isEmpty ? null : totals.touch;
    }
  }
}

function storesData(command: Command | WriteOp): boolean {
  // Every idempotent write stores its reply. Even a deletion's reply can be large, because it may
  // contain the deleted values.
  if (command.op === 'writeOnce') return true;
  return operationsOf(command).some(addsData);
}

function writable({ roles }: AuthState, user: User): readonly (readonly [Space, KeySpan])[] {
  if (user.roles.includes(root)) return spaces.map((space) => [space, { from: '', end: null }]);
  const granted = user.roles.flatMap((role) => roles.get(role) ?? []);
  const all = [...withImplied(granted), ...inboxesOf(granted)];
  return spaces.flatMap((space) => {
    const own = all.filter((one) => one.access !== 'read' && (one.space ?? 'keys') === space);
    return new SpanSet(own.map(spanOf)).spans.map((span) => [space, span] as const);
  });
}

function keysOf({ store }: Parts): Sized {
  return {
    textOf: (key) => key,
    sizeOf: (key) => {
      const version = store.get(key);
      return version === null ? 0 : storedBytesOf({ count: 1, bytes: bytesOf(version) });
    },
    measure: (span) => storedBytesOf(store.measure(span)),
  };
}

function streamsOf({ streams }: Parts): Sized {
  const sizeOf = (name: string): number => streams.find(name)?.storedBytes ?? 0;
  return {
    textOf: utf8Text,
    sizeOf,
    measure: (span) => {
      let bytes = 0;
      // Streams are sorted by UTF-16 units, but ranges by UTF-8 bytes, and the orders differ beyond
      // ASCII. So all streams with the range's common ASCII prefix are tested.
      for (const name of streams.names(commonAsciiOf(span))) {
        if (isWithin(utf8Text(name), span)) bytes += sizeOf(name);
      }
      return bytes;
    },
  };
}

/** Measures consumer groups by their own names, because a permission names a group without its
 * stream. */
function groupsOf({ groups }: Parts): Sized {
  return {
    textOf: (id) => utf8Text(id.slice(0, id.indexOf('\n'))),
    sizeOf: (id) => groups.bytesOf(id),
    measure: (span) => groups.bytesOfAll((name) => isWithin(utf8Text(name), span)),
  };
}

function znodesOf({ znodes }: Parts): Sized {
  const sizeOf = (node?: Znode): number => (node ? totalsOf(node).bytes : 0);
  return {
    textOf: utf8Text,
    sizeOf: (path) => sizeOf(znodes.tree.find(path)),
    measure: (span) => znodes.tree.bytesIn(span),
  };
}

/** The longest ASCII prefix that the start and the end of a range have in common. */
function commonAsciiOf({ from, end }: KeySpan): string {
  let length = 0;
  while (from.charCodeAt(length) < 0x80 && from[length] === end?.[length]) length += 1;
  return from.slice(0, length);
}

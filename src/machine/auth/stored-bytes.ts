/**
 * The stored bytes of the users who have a limit for them: the size of all keys, streams and znodes
 * that the user may write, whoever wrote them. Source: docs/adr/0096.
 *
 * Invariants: the result depends only on the present state, so snapshots contain nothing of this.
 * Without such users, nothing is counted.
 */

import type { ErrorInfo } from '../../base/errors.js';
import { utf8Bytes } from '../../base/utf8.js';
import { type AuthState, root, type User } from '../commands/auth-commands.js';
import { byteText } from '../commands/byte-text.js';
import type { Command } from '../commands/commands.js';
import { leavesOf, type WriteOp } from '../commands/key-commands.js';
import { storedBytesOf } from '../keys/key-sections.js';
import { type KeySpan, SpanSet, spanOf } from '../keys/key-span.js';
import type { KeyValues } from '../keys/key-values.js';
import { bytesOf } from '../keys/key-version.js';
import type { Streams } from '../streams/streams.js';
import type { Znode } from '../znodes/znode-tree.js';
import type { Znodes } from '../znodes/znodes.js';
import { type Sized, SpanTotals } from './span-totals.js';

/** The parts of the machine that are measured, and the users. */
interface Parts {
  readonly auth: { readonly state: AuthState };
  readonly store: KeyValues;
  readonly streams: Streams;
  readonly znodes: Znodes;
}

const spaces = ['keys', 'streams', 'znodes'] as const;
type Space = (typeof spaces)[number];

/** See the head of the file. */
export class StoredBytes {
  readonly #parts: Parts;
  readonly #totals: Readonly<Record<Space, SpanTotals>>;
  /** What each user with a limit may write, by `#known`. */
  #spans = new Map<string, readonly (readonly [Space, KeySpan])[]>();
  #known: AuthState | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#totals = {
      keys: new SpanTotals(keysOf(parts)),
      streams: new SpanTotals(streamsOf(parts)),
      znodes: new SpanTotals(znodesOf(parts)),
    };
  }

  /** The stored bytes of a user; null: the user has no limit for them. */
  of(name: string): number | null {
    if (!this.#parts.auth.state.limits.get(name)?.storedBytes) return null;
    this.#follow();
    const spans = this.#spans.get(name) ?? [];
    return spans.reduce((sum, [space, span]) => sum + this.#totals[space].of(span), 0);
  }

  /** Whether a user has reached the limit. */
  isFull(name: string): boolean {
    const limit = this.#parts.auth.state.limits.get(name)?.storedBytes ?? 0;
    return limit > 0 && (this.of(name) as number) >= limit;
  }

  /** Why the limit of a user forbids a command, or null. */
  fault(name: string, command: Command | WriteOp): ErrorInfo | null {
    const { limits } = this.#parts.auth.state;
    if (limits.size === 0 || !storesData(command) || !this.isFull(name)) return null;
    const used = `${this.of(name)} bytes, and the limit is ${limits.get(name)?.storedBytes}`;
    const todo = 'delete some, or raise it with quorate user limit';
    return { code: 'STATE_FULL', message: `this user stores ${used}: ${todo}` };
  }

  /** Call it between two commands, so that the memory for changes stays small. */
  settle(): void {
    if (this.#spans.size === 0) return;
    this.#follow();
    for (const space of spaces) this.#totals[space].settle();
  }

  /** Tracks the spans of the present users and roles. */
  #follow(): void {
    const { auth, store, streams, znodes } = this.#parts;
    const { state } = auth;
    if (state === this.#known) return;
    this.#known = state;
    const limited = [...state.limits.entries()].filter(([, { storedBytes }]) => storedBytes > 0);
    this.#spans = new Map(
      limited.map(([name]) => [name, writable(state, state.users.get(name) as User)]),
    );
    const all = [...this.#spans.values()].flat();
    const sources = { keys: store, streams, znodes };
    for (const space of spaces) {
      const spans = all.filter(([of]) => of === space).map(([, span]) => span);
      this.#totals[space].track(spans);
      sources[space].beforeChange = spans.length > 0 ? this.#totals[space].touch : null;
    }
  }
}

function storesData(command: Command | WriteOp): boolean {
  const write = command.op === 'writeOnce' ? command.write : command;
  const stores = ({ op }: { readonly op: string }) =>
    op === 'put' || op === 'add' || op === 'append';
  return write.op === 'txn' ? leavesOf(write).some(stores) : stores(write);
}

function writable({ roles }: AuthState, user: User): readonly (readonly [Space, KeySpan])[] {
  if (user.roles.includes(root)) return spaces.map((space) => [space, { from: '', end: null }]);
  const all = user.roles.flatMap((role) => roles.get(role) ?? []);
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
  const sizeOf = (name: string): number => {
    const stream = streams.find(name);
    return stream === undefined ? 0 : name.length + stream.recordBytes;
  };
  return {
    textOf,
    sizeOf,
    each: (_, take) => {
      for (const name of streams.names('')) take(name, sizeOf(name));
    },
  };
}

function znodesOf({ znodes }: Parts): Sized {
  const sizeOf = (node?: Znode): number => (node ? node.path.length + node.dataBytes : 0);
  return {
    textOf,
    sizeOf: (path) => sizeOf(znodes.tree.find(path)),
    each: (_, take) =>
      znodes.tree.ascend('', (node) => {
        take(node.path, sizeOf(node));
        return true;
      }),
  };
}

function textOf(name: string): string {
  return /^[\0-\x7f]*$/.test(name) ? name : byteText(utf8Bytes(name));
}

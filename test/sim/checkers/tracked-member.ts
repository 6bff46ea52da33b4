/**
 * What the checkers know about one member over all its runs: its log in the core, its log on disk,
 * and its hard state. Each entry is represented by the hash of the prefix that it ends. The data
 * comes from the output of the core and the completed writes of the store.
 */

import type { Effect, Role } from '../../../src/core/raft/effects.ts';
import type {
  Configuration,
  Entry,
  HardState,
  Index,
  MemberId,
  Term,
} from '../../../src/core/raft/types.ts';
import { noMember } from '../../../src/core/raft/types.ts';
import { mix } from '../trace.ts';

/** A persist effect of the core. */
export type Persist = Extract<Effect, { type: 'persist' }>;

/** The hash and the term of every prefix of a log after its base. */
export class PrefixLog {
  lastIndex: Index;
  readonly #hashes: number[] = [];
  readonly #terms: Term[] = [];
  readonly baseIndex: Index;

  constructor(baseIndex: Index) {
    this.baseIndex = baseIndex;
    this.lastIndex = baseIndex;
  }

  /** The hash of the prefix up to `index`. All logs agree up to the base. */
  hash(index: Index): number {
    return index <= this.baseIndex ? 0 : (this.#hashes[index - this.baseIndex] as number);
  }

  term(index: Index): Term {
    return index <= this.baseIndex ? 0 : (this.#terms[index - this.baseIndex] as number);
  }

  cut(from: Index): void {
    this.lastIndex = Math.min(this.lastIndex, from - 1);
  }

  add(index: Index, term: Term, hash: number): void {
    this.#hashes[index - this.baseIndex] = hash;
    this.#terms[index - this.baseIndex] = term;
    this.lastIndex = index;
  }

  /** Replaces the log by the committed one up to `index`, as a snapshot does. */
  replace(index: Index, term: Term, hash: (index: Index) => number): void {
    for (let i = this.baseIndex + 1; i <= index; i++) this.add(i, i === index ? term : 0, hash(i));
    this.lastIndex = index;
  }

  /** Makes this log equal to `other`. */
  copy(other: PrefixLog): void {
    this.lastIndex = other.lastIndex;
    for (let i = 1; i <= other.lastIndex - other.baseIndex; i++) {
      this.#hashes[i] = other.#hashes[i] as number;
      this.#terms[i] = other.#terms[i] as number;
    }
  }
}

/** A persist effect that is not on disk yet, with the prefix hashes of its entries. */
export interface Pending {
  readonly persist: Persist;
  readonly hashes: readonly number[];
}

/** What the checkers know about one member. */
export class TrackedMember {
  readonly id: MemberId;
  /** Name of the host, for messages. */
  readonly name: string;
  readonly memory: PrefixLog;
  readonly disk: PrefixLog;
  /** The hard state on disk. */
  hardState: HardState = { term: 0, vote: noMember };
  pending: Pending[] = [];
  role: Role = 'follower';
  term: Term = 0;
  commit: Index;
  configuration: Configuration;
  configurationIndex: Index;
  /** Indexes of the configurations after the base in its log in the core. */
  configurationIndexes: Index[] = [];
  /** The commit index at the start of each read, by its reference. */
  readonly reads = new Map<number, Index>();
  /** Base of its log when it was last opened. */
  logBase: Index = 0;
  /** A snapshot was to replace the beginning of its log. The next opening shows whether it did. */
  mayBeReplaced = false;
  /** The machine of its current run. */
  machine: object | null = null;
  machineIndex = 0;
  /** The store of that machine. After damage, nobody can read it. */
  store: { readonly isDamaged: boolean } | null = null;
  /** Index of the last frozen state, corrupted or not. Its snapshot may still be being written. */
  frozenAt: Index = 0;
  /** Indexes whose snapshot may be corrupted: it was written while or after the state was. The disk
   * may also still have an intact one of the same index. */
  readonly doubtfulSnapshots = new Set<Index>();

  constructor(id: MemberId, name: string, base: { index: Index; configuration: Configuration }) {
    this.id = id;
    this.name = name;
    this.memory = new PrefixLog(base.index);
    this.disk = new PrefixLog(base.index);
    this.commit = base.index;
    this.configuration = base.configuration;
    this.configurationIndex = base.index;
  }

  get leads(): boolean {
    return this.role === 'leader';
  }
}

/** The hash of the prefix that ends with `entry`. */
export function prefixHash(before: number, entry: Entry): number {
  let hash = mix(before, entry.index);
  hash = mix(hash, entry.term);
  hash = mix(hash, entry.timeMillis);
  hash = mix(hash, entry.kind === 'noop' ? 1 : entry.kind === 'command' ? 2 : 3);
  const { data, configuration } = entry;
  for (let i = 0; i < data.length; i++) hash = mix(hash, data[i] as number);
  if (configuration !== null) {
    for (const id of configuration.voters) hash = mix(hash, id);
    for (const id of configuration.votersOutgoing) hash = mix(hash, id + 7);
    for (const id of configuration.learners) hash = mix(hash, id + 13);
    for (const { id, incarnation } of configuration.members) {
      hash = mix(hash, id);
      for (let i = 0; i < incarnation.length; i++) hash = mix(hash, incarnation.charCodeAt(i));
    }
  }
  return hash;
}

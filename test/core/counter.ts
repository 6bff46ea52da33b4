/**
 * The smallest state machine that the core can replicate: a number, and the command `add`. The rest
 * of its state is the core's own, and is kept by the core's classes.
 */

import {
  decode,
  encode,
  record,
  type UnionOf,
  u64,
  union,
} from '../../src/core/base/encoding/format.ts';
import { coreCommands, coreReplies } from '../../src/core/machine/core-commands.ts';
import { memberRows, policyRows } from '../../src/core/machine/core-rows.ts';
import type { EntryMeta } from '../../src/core/machine/entry-meta.ts';
import { Members } from '../../src/core/machine/members.ts';
import { PolicySettings } from '../../src/core/machine/policy-settings.ts';
import { rejected } from '../../src/core/machine/rejected.ts';
import type { NeededEntries } from '../../src/core/machine/retention.ts';
import { decodeChunk, RowChunks } from '../../src/core/machine/row-chunks.ts';
import type { StateDigest } from '../../src/core/machine/state-digest.ts';
import type {
  MachineFactory,
  StateHeader,
  StateMachine,
} from '../../src/core/machine/state-machine.ts';
import { firstVersion, VersionActive } from '../../src/core/machine/versions.ts';
import type { Configuration, ConfigurationAt } from '../../src/core/raft/types.ts';

const commands = { ...coreCommands, add: { code: 1, body: record({ amount: u64 }) } };
const count = { code: 100, body: record({ count: u64 }) };
const replies = { ...coreReplies, count };
const rows = { ...policyRows, ...memberRows, count };

type Command = UnionOf<'op', typeof commands>;
type Reply = UnionOf<'kind', typeof replies>;
type Row = UnionOf<'kind', typeof rows>;

const commandFormat = union<Command, 'op'>('op', commands, 'a command');

/** How the counter's commands, replies and rows are written. */
export const counterFormats = {
  encode: (command: Command) => encode(commandFormat, command),
  decode: (bytes: Uint8Array) => decode(commandFormat, bytes),
  isUrgent: () => false,
  reply: union<Reply, 'kind'>('kind', replies, 'a reply'),
  row: union<Row, 'kind'>('kind', rows, 'a row'),
};

export class Counter implements StateMachine<Command, Reply> {
  count = 0;
  readonly formats = counterFormats;
  readonly members = new Members();
  /** It never gives its cluster up for another. */
  readonly stage = 'used';
  /** It has no rows in the store, and no records in the log. */
  readonly rows = { overlayBytes: 0, overlayCount: 0, unwrittenBytes: 0, unwrittenCount: 0 };
  readonly recordBytes = 0;
  readonly weight = { total: 8 };
  readonly #policy = new PolicySettings();
  readonly #active = new VersionActive();
  #last: EntryMeta;

  constructor({ base: { index, term }, timeMillis, version }: StateHeader) {
    this.#last = { index, term, timeMillis };
    this.#active.version = version;
  }

  // ---- applying entries ----

  apply(meta: EntryMeta, command: Command): Reply {
    this.#last = meta;
    switch (command.op) {
      case 'add':
        this.count += command.amount;
        return { kind: 'count', count: this.count };
      case 'setPolicy':
        return this.#policy.apply(meta, command);
      case 'giveUp':
        return rejected(meta, 'CONFLICT', 'the cluster is in use');
      default:
        return this.#active.apply(meta, command);
    }
  }

  applyConfiguration(meta: EntryMeta, configuration: Configuration): void {
    this.#last = meta;
    this.members.configure(meta, configuration);
  }

  applyNoop(meta: EntryMeta): void {
    this.#last = meta;
  }

  get appliedIndex(): number {
    return this.#last.index;
  }

  get timeMillis(): number {
    return this.#last.timeMillis;
  }

  get version(): number {
    return this.#active.version;
  }

  readonly configuration = () => this.members.newest as ConfigurationAt;
  readonly policy = () => this.#policy.state;

  // ---- giving and taking rows ----

  freeze() {
    const { index, term, timeMillis } = this.#last;
    const { index: configurationIndex, configuration } = this.configuration();
    const all: Row[] = [...this.#policy.freeze().rows, ...this.members.freeze().rows];
    all.push({ kind: 'count', count: this.count });
    const base = { index, term, configuration, configurationIndex };
    return { base, timeMillis, version: this.version, rows: all.values(), done: () => {} };
  }

  takeCheckpoint() {
    return { ...this.freeze(), batch: { changes: [], bytes: 0, written: () => {} } };
  }

  freezeForHash() {
    const frozen = this.freeze();
    function* addTo(digest: StateDigest): Generator<number> {
      const chunks = new RowChunks(counterFormats.row, frozen.rows);
      for (let chunk = chunks.next(); chunk !== null; chunk = chunks.next()) {
        digest.bytes(chunk);
        yield chunk.length;
      }
    }
    return { ...frozen, addTo, isLost: () => false };
  }

  readonly restore = (row: Row): void => {
    if (row.kind === 'count') this.count = row.count;
    else if (row.kind === 'policy') this.#policy.restore(row);
    else this.members.restore(row);
  };

  // ---- a counter has no slow commands, frees no space, and needs no old entries ----

  readonly prepare = () => null;
  readonly sweep = () => false;
  readonly reliefOf = () => 'none' as const;
  readonly countRecords = () => ({ look: () => true, holdsRecords: () => () => false });

  retainedRecords(): NeededEntries {
    return {
      index: this.appliedIndex,
      *entries() {},
      *measure(ranges) {
        yield null;
        return ranges.map(() => 0);
      },
      reduce: (_entry, data) => data,
      release: () => {},
    };
  }
}

/** Makes counters for the core. */
export const counters: MachineFactory<Counter> = {
  create: (base) => {
    const counter = new Counter({ base, timeMillis: 0, version: firstVersion });
    const meta = { index: base.configurationIndex, term: base.term, timeMillis: 0 };
    counter.members.configure(meta, base.configuration);
    return counter;
  },
  restore: (header) => {
    const counter = new Counter(header);
    return {
      takeChunk: (chunk) => decodeChunk(counterFormats.row, chunk, counter.restore),
      finish: () => {
        counter.members.restored(header.base);
        return counter;
      },
    };
  },
};

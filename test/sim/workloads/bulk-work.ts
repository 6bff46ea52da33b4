/**
 * Works on many keys at once. A client writes a dozen keys, often on one lease, deletes ranges of
 * them, and lists them slowly in pages while it compacts. In these worlds the store's structures
 * are tiny, so this reaches tombstones, the sweeper and held revisions (docs/adr/0018).
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { Writable } from '../../../src/core/wire/protobuf.ts';
import type { GetRequest } from '../../../src/proto/generated/quorate/v1/quorate.ts';
import { Caller } from '../../../src/service/client/calls/caller.ts';
import type { ClientCore } from '../../../src/service/client/core.ts';
import { keyValueOf } from '../../../src/service/client/support/messages.ts';
import type { RangeRead } from '../../../src/service/client/types/key-shapes.ts';
import { methods } from '../../../src/service/proto/client/api.ts';
import { restOf, wholeRange } from '../../../src/service/state/commands/built-commands.ts';
import type { KeyOp, RangeOp, TxnOp } from '../../../src/service/state/commands/key-commands.ts';
import { inlineBytesMax } from '../../../src/service/state/keys/key-version.ts';
import { transactionOf } from '../../support/client/transaction-words.ts';
import { text } from '../../support/state/fixtures.ts';
import type { KeyWorkParts } from './key-work.ts';
import type { KindOfRead } from './workload.ts';

/** They lie among the keys of key-work.ts, so its transactions and reads meet them. */
const keys = [...'abcdefghijklmnopqrst'].map((letter) => text(`c${letter}`));

const pageKeys = 3;
const usualLimits = { timeoutMillis: undefined, signal: undefined };

/** Reads single pages of a list. The library's own lists have pages of megabytes. */
class PageReader extends Caller {
  async read(
    request: Writable<GetRequest>,
    consistency: KindOfRead['consistency'],
  ): Promise<RangeRead> {
    const page = await this.ask(methods.get, request, { ...usualLimits, consistency });
    return { ...page, keys: page.keys.map(keyValueOf), revision: page.currentRevision };
  }
}

/** The operations of a client on many keys. */
export class BulkWork {
  readonly #rng: Rng;
  readonly #parts: KeyWorkParts;
  readonly #pages: PageReader;
  /** The next page of its list; null: it reads none, or waits for a page. */
  #nextPage: { readonly op: RangeOp; readonly after: Uint8Array } | null = null;
  /** The last revision that it has written. */
  #revision = 1;

  constructor(rng: Rng, parts: KeyWorkParts, core: ClientCore) {
    this.#rng = rng;
    this.#parts = parts;
    this.#pages = new PageReader(core);
  }

  /** Starts a random operation, or none. */
  ask(): void {
    const { client, calls } = this.#parts;
    const choice = this.#rng.below(10);
    if (choice < 2) this.#transact(this.#puts());
    else if (choice === 2) this.#transact([this.#deletion()]);
    else if (choice === 3) calls.when(client.compact(this.#revision), () => {});
    else if (choice < 8) this.#readPage();
  }

  #puts(): readonly KeyOp[] {
    const rng = this.#rng;
    const leases = [...this.#parts.leases(), 0];
    const lease = leases[rng.below(leases.length)] as number;
    return keys
      .filter(() => rng.below(2) === 0)
      .map((key) => {
        // A long value has a row of its own.
        const value = text(`${rng.below(100)}`.padEnd(rng.below(8) === 0 ? inlineBytesMax + 1 : 0));
        return { op: 'put', key, value, lease, prevKv: false };
      });
  }

  #deletion(): KeyOp {
    const first = this.#rng.below(keys.length);
    const end = keys[first + this.#rng.between(2, keys.length)] ?? text('d');
    const prevKv = this.#rng.below(2) === 0;
    return { op: 'deleteRange', key: keys[first] as Uint8Array, end, prevKv };
  }

  #transact(success: readonly KeyOp[]): void {
    const { client, calls, validate, commitMax } = this.#parts;
    const op: TxnOp = { op: 'txn', compares: [], success, failure: [] };
    const since = { index: commitMax(), isStale: false };
    calls.when(client.txn(transactionOf(op)), (reported) => {
      validate.transacted(op, reported, since);
      this.#revision = reported.revision;
    });
  }

  /** Each page must show the revision of the first one, even if that is compacted. */
  #readPage(): void {
    const { calls, validate, marks, kind } = this.#parts;
    const range = { key: text('c'), end: text('d') };
    const descending = this.#rng.below(2) === 0;
    const first = { ...wholeRange(range), limit: pageKeys, descending };
    const { op, after } = this.#nextPage ?? { op: first, after: undefined };
    this.#nextPage = null;
    const { consistency, since } = kind();
    const isCompacted = op.revision > 0 && op.revision < validate.store.compacted;
    calls.when(
      this.#pages.read({ ...op, ...range, after }, consistency),
      (page) => {
        validate.ranged(op, page, since);
        if (isCompacted && !since.isStale) marks.hit('list went on at a compacted revision');
        const rest = restOf({ ...op, revision: op.revision || page.revision, limit: 0 }, page);
        const last = page.keys.at(-1)?.key;
        if (page.more && rest && last)
          this.#nextPage = { op: { ...rest, limit: pageKeys }, after: last };
      },
      (_isSure, { code, hints }) => {
        if (code === 'COMPACTED') validate.compacted(op.revision, hints.expected);
      },
    );
  }
}

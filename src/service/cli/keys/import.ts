/**
 * `quorate import`: writes the keys of an export, one transaction after the other.
 *
 * Invariants: unless the operator asks for it, no existing key changes, and no key that had a lease
 * comes back. An error names the lines that failed: all earlier lines are imported, and no later
 * line is. The one line of etcdctl may take several transactions.
 */

import { createReadStream, statSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { hasCode } from '../../../core/base/errors.ts';
import type { Client } from '../../client/client.ts';
import type { KeyAction, Transaction } from '../../client/types/key-shapes.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import { batchesOf } from '../../proto/client/key-batches.ts';
import { type FileKey, KeyFileError, readKeyFile } from '../../proto/client/key-file.ts';
import type { KeyLine } from '../../proto/client/key-lines.ts';
import { heldFence, kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import type { CommandContext } from '../common/context.ts';
import { oneOf, type Values } from '../common/parameters.ts';
import { withProgress } from '../common/progress.ts';
import { counted } from '../text/folded.ts';
import { redirectedInput } from '../text/input.ts';

/**
 * Time limit of a transaction without --timeout, milliseconds: a failover must not end an import.
 */
const batchMillisMax = 30_000;

/** How much of a file is read at once, bytes: a whole batch. */
const readBytes = 1024 * 1024;

const parameters = {
  '[file]': kind.name('file of an export, or of etcdctl get -w json; "-" is standard input', {
    default: '-',
  }),
  '--overwrite': kind.flag('replace the keys that exist, instead of skipping them'),
  '--leases <how>': oneOf(['skip', 'keep', 'drop'])(
    'keys that had a lease: skip them, keep the lease if it still exists, or drop the lease',
    { default: 'skip' },
  ),
};

type Options = Omit<Values<typeof parameters>, 'file'>;

type Put = Extract<KeyAction, { readonly put: unknown }>;

/** The command `import`. */
export const importKeys = command({
  description: 'write the keys of an export, except those that already exist',
  parameters,
  examples: ['import config.jsonl', 'import --overwrite < config.jsonl'],
  async run({ file, ...options }, context) {
    const totalBytes = file === '-' ? 0 : statSync(file).size;
    const open = () =>
      file === '-'
        ? redirectedInput(context)
        : createReadStream(file, { highWaterMark: readBytes });
    const writer = new KeyWriter(await context.connect(), options, context);
    await withProgress('imported', async (update) => {
      const input = open();
      try {
        for await (const batch of oneAhead(batchesOf(readKeyFile(input)))) {
          await writer.write(batch);
          update(input.bytesRead, totalBytes, counted(writer.counts.imported, 'key'));
        }
      } catch (error) {
        throw error instanceof KeyFileError ? writer.stoppedAt(`line ${error.line}`, error) : error;
      }
    });
    context.report(writer.counts, writer.summary());
  },
});

/** Reads each batch while the cluster writes the one before. An error still comes in its turn. */
async function* oneAhead<Batch>(batches: AsyncGenerator<Batch, void>): AsyncGenerator<Batch> {
  const read = async () => {
    // The client sends at the end of a turn of the event loop, which reading would delay.
    await setImmediate();
    await setImmediate();
    return batches.next();
  };
  let next = batches.next();
  try {
    for (let step = await next; !step.done; step = await next) {
      next = read();
      next.catch(() => {});
      yield step.value;
    }
  } finally {
    // This closes the file. It is not awaited, because standard input may stay silent.
    next.finally(() => batches.return()).catch(() => {});
  }
}

/** Writes batches, and counts what happens to their keys. */
class KeyWriter {
  /**
   * How many keys were imported, skipped because they exist, and skipped because they had a lease.
   */
  readonly counts = { imported: 0, existing: 0, leased: 0 };
  readonly #client: Client;
  readonly #options: Options;
  readonly #context: CommandContext;
  /** Whether keys of the last batch existed, so that keys of the next probably do too. */
  #hasMetKeys = false;

  constructor(client: Client, options: Options, context: CommandContext) {
    this.#client = client;
    this.#options = options;
    this.#context = context;
  }

  /** Writes all of a batch, or nothing. @throws an error that names its lines */
  async write(pairs: readonly FileKey[]): Promise<void> {
    try {
      await this.#write(pairs);
    } catch (error) {
      const [firstLine, lastLine] = [pairs[0]?.line ?? 0, pairs.at(-1)?.line ?? 0];
      const where = firstLine < lastLine ? `lines ${firstLine} to ${lastLine}` : `line ${lastLine}`;
      throw this.stoppedAt(where, error as Error);
    }
  }

  /** Adds to an error where it happened, and what was written before. */
  stoppedAt(where: string, error: Error): Error {
    // In `quorate shell`, Ctrl-C gives an abort error, whose message is read-only.
    if (this.#context.signal?.aborted) return error;
    error.message = `${where} (before that: ${this.summary()}): ${error.message}`;
    return error;
  }

  summary(): string {
    const { imported, existing, leased } = this.counts;
    return [
      `imported ${counted(imported, 'key')}`,
      ...(existing > 0 ? [`skipped ${counted(existing, 'existing key')} (see --overwrite)`] : []),
      ...(leased > 0 ? [`skipped ${counted(leased, 'key')} with a lease (see --leases)`] : []),
    ].join(', ');
  }

  async #write(pairs: readonly KeyLine[]): Promise<void> {
    const { overwrite, leases } = this.#options;
    const kept = leases === 'keep' ? await this.#existingLeases(pairs) : new Set<LeaseId>();
    const wanted = pairs.filter(({ lease }) => lease === 0 || leases === 'drop' || kept.has(lease));
    const puts = wanted.map(({ key, value, lease }): Put => {
      return kept.has(lease) ? { put: key, value, lease } : { put: key, value };
    });
    const existing = overwrite ? await this.#putAll(puts) : await this.#putMissing(puts);
    this.counts.imported += wanted.length - existing;
    this.counts.existing += existing;
    this.counts.leased += pairs.length - wanted.length;
  }

  async #putAll(puts: readonly Put[]): Promise<0> {
    await this.#txn({ do: puts });
    return 0;
  }

  /** Writes the keys that do not exist. @returns the number of the others */
  async #putMissing(puts: readonly Put[]): Promise<number> {
    const isMissing = ({ put }: Put) => ({ keys: put, version: 0 });
    // Mostly no key exists. A transaction inside for each key would then double the servers' work.
    if (!this.#hasMetKeys) {
      if ((await this.#txn({ if: puts.map(isMissing), do: puts })).succeeded) return 0;
    }
    const each = puts.map((put) => ({ txn: { if: [isMissing(put)], do: [put] } }));
    const { results } = await this.#txn({ do: each });
    const existing = results.filter((result) => result.kind === 'txn' && !result.succeeded).length;
    this.#hasMetKeys = existing > 0;
    return existing;
  }

  #txn(transaction: Transaction): ReturnType<Client['txn']> {
    const limits = this.#context.limits(batchMillisMax);
    return this.#client.txn(transaction, { ...heldFence(), ...limits });
  }

  async #existingLeases(pairs: readonly KeyLine[]): Promise<ReadonlySet<LeaseId>> {
    const ids = new Set(pairs.map(({ lease }) => lease).filter((lease) => lease !== 0));
    const checks = [...ids].map((id) =>
      this.#client.leaseStatus(id, this.#context.limits(batchMillisMax)).catch((error: unknown) => {
        if (!hasCode(error, 'LEASE_NOT_FOUND')) throw error;
        ids.delete(id);
      }),
    );
    await Promise.all(checks);
    return ids;
  }
}

/**
 * Mutants of checkpoints, of the installation of a snapshot, and of the reaction to damage.
 */

import type { Mutant } from './mutant.js';

const checkpointer = 'src/replica/checkpoints/checkpointer.ts';
const guardedStore = 'src/replica/checkpoints/guarded-store.ts';
const openState = 'src/replica/checkpoints/open-state.ts';
const unit = 'replica/checkpointer.test.ts';
const worlds = {
  file: 'sim/scenarios/store-worlds.test.ts',
  test: 'whatever happens to the stores',
};

/** The rules of docs/adr/0097, each broken. */
export const checkpointMutants: readonly Mutant[] = [
  {
    name: 'log-compacted-before-the-checkpoint',
    traps: [],
    file: checkpointer,
    from: "    this.#phase = 'writing';\n",
    to: "    this.#phase = 'writing';\n    this.#deps.written(checkpoint.header.base);\n",
    killer: { file: unit, test: 'only behind a checkpoint' },
    why: 'after a power cut neither the store nor the log has some entries',
  },
  {
    name: 'checkpoint-lacks-the-rows',
    traps: [],
    file: 'src/replica/checkpoints/checkpoint.ts',
    from: '        yield* rows;\n',
    to: '',
    killer: { file: unit, test: 'gives the same machine' },
    why: 'a restart loses keys',
  },
  {
    name: 'checkpoint-chunks-unchecked',
    traps: [],
    file: 'src/replica/checkpoints/checkpoint.ts',
    from: 'decodeUtf8(store.get(digestKey) ?? new Uint8Array()) !== digest.hex()',
    to: 'false',
    killer: { file: unit, test: 'lacks a chunk' },
    why: 'a server starts without some leases or users',
  },
  {
    name: 'checkpoint-dropped-on-a-full-disk',
    traps: [],
    file: checkpointer,
    from: "    this.#phase = 'waiting';\n    this.#retryAt",
    to: '    this.#pending?.written();\n    this.#pending = null;\n    this.#retryAt',
    killer: worlds,
    why: 'the next checkpoint lacks rows',
  },
  {
    name: 'unwritten-rows-unlimited',
    traps: [],
    file: checkpointer,
    from: '< (this.#retryAt === null ? 1 : 2)',
    to: '< Infinity',
    killer: { file: unit, test: 'unwritten rows have a limit' },
    why: 'a slow or full disk exhausts the memory',
  },
  {
    name: 'damaged-store-read-again',
    traps: [],
    file: guardedStore,
    from: '    if (this.#damage !== null) throw this.#damage;\n',
    to: '',
    killer: { file: unit, test: 'damage is reported once' },
    why: 'a machine that stopped in the middle of an entry answers',
  },
  {
    name: 'damage-of-a-read-unreported',
    traps: [],
    file: guardedStore,
    from: 'if (error instanceof StoreDamageError) this.#report(error);',
    to: '',
    killer: { file: unit, test: 'damage is reported once' },
    why: 'a member fails requests for ever, and is never repaired',
  },
  {
    name: 'damage-of-a-batch-unreported',
    traps: [],
    file: guardedStore,
    from: "error?.code === 'DAMAGED'",
    to: 'false',
    killer: { file: unit, test: 'damage that a batch meets' },
    why: 'the server exits at each checkpoint, and is never repaired',
  },
  {
    name: 'damage-of-a-scrub-unreported',
    traps: [],
    file: guardedStore,
    from: 'if (!this.#isClosed) this.#report(new StoreDamageError(message));',
    to: '',
    killer: { file: 'server/store-scrub.test.ts', test: 'a damaged row that nobody reads' },
    why: 'damage stays until a majority has some',
  },
  {
    name: 'damaged-member-cannot-stop',
    traps: [],
    file: checkpointer,
    from: 'if (isAhead || isEarly || store.isDamaged) return this.#stopped?.();',
    to: 'if (store.isDamaged) return;\n    if (isAhead || isEarly) return this.#stopped?.();',
    killer: worlds,
    why: 'the repair never begins',
  },
  {
    name: 'lost-store-taken-for-empty',
    traps: [],
    file: openState,
    from: 'recovered.base.index === recovered.origin.index',
    to: 'true',
    killer: worlds,
    why: 'a member with a compacted log goes on without its keys',
  },
  {
    name: 'lost-store-not-rebuilt',
    traps: [],
    file: openState,
    from: "if (error?.code === 'DAMAGED') return rebuild(sources, error, opened);",
    to: '',
    killer: { file: worlds.file, test: 'builds a new store from its log' },
    why: 'a single server needs a backup although its log has everything',
  },
  {
    name: 'store-from-before-the-snapshot-used',
    traps: [],
    file: openState,
    from: 'const message = misfit(header, sources);',
    to: 'const message = null;',
    killer: worlds,
    why: 'after an installation the machine lacks entries that the log does not have',
  },
  {
    name: 'snapshot-loaded-over-old-rows',
    traps: [],
    file: openState,
    from: '  directory.remove((error) => {',
    to: '  ((then: Done) => then(null))((error) => {',
    killer: worlds,
    why: 'keys that were deleted meanwhile come back',
  },
  {
    name: 'store-is-rebuilt-from-truncated-log',
    traps: [],
    file: 'src/replica/checkpoints/open-state.ts',
    from: "found.code !== 'LOG_TRUNCATED'",
    to: 'true',
    killer: {
      file: 'server/truncated-log.test.ts',
      test: 'a log that ends before the checkpoint is damaged, and the store is kept',
    },
    why: 'acknowledged writes are lost without a warning',
  },
];

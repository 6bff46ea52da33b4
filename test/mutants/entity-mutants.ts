/**
 * Mutants of entities: each call counts once and in order, and no answer is stale.
 */

import type { Mutant } from './mutant.ts';

const checker = { file: 'unit/client/entities/faults.long.test.ts', test: 'calls count once' };
const file = 'src/client/entities/activation.ts';

export const entityMutants: readonly Mutant[] = [
  {
    name: 'entity-forgets-its-results',
    file,
    from: 'if (once === null && !isInDoubt) return null;',
    to: 'if (once === null) return null;',
    killer: checker,
    why: 'a call that is repeated after a crash counts twice',
  },
  {
    name: 'entity-writes-without-a-fence',
    file,
    from: 'await this.#asOwner(actions);',
    to: 'await this.#deps.keys.txn({ do: actions }, { signal: this.#home.lock.signal });',
    killer: checker,
    why: 'a former owner overwrites the calls that the new one has acknowledged',
  },
  {
    name: 'entity-read-by-a-former-owner',
    file,
    from: 'if (!end.isConfirmed) await this.#asOwner([]);',
    to: '',
    killer: checker,
    why: 'a read goes back behind an acknowledged call',
  },
  {
    name: 'entity-keeps-a-failed-change',
    file,
    from: 'if (hasFailed || storage.wasCleared) this.#unload();',
    to: 'if (storage.wasCleared) this.#unload();',
    killer: checker,
    why: 'the next call stores what a method has changed before it threw',
  },
  {
    name: 'entity-runs-an-overtaken-request',
    file: 'src/client/entities/host.ts',
    from: ' || !this.#isLatest(given)',
    to: '',
    killer: checker,
    why: 'a delayed request counts a second time, or after its caller got an error',
  },
];

/**
 * Writes batches and shrinks the store, until it is killed. Batch N sets all rows to N, and prints
 * N when it is done. With "exit" as its second argument, it exits by itself during a batch.
 */

import { openStore } from '../../../src/core/storage/store/lmdb-store.ts';
import { numbered, write } from '../../support/storage/store-fixture.ts';

const store = await openStore(process.argv[2] ?? '');
for (let batch = 1; ; batch++) {
  if (batch % 2 === 0) void store.shrink();
  if (batch === 3 && process.argv[3] === 'exit') setTimeout(() => process.exit(0), 20);
  await write(store, numbered('k', 5000, 200, batch));
  console.log(batch);
}

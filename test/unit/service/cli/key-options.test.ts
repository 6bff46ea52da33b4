/**
 * The options of the commands about keys, and how fresh answers must be, from the words to what the
 * library is asked: as lines of the shell, over a cluster in memory.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { closeStages } from '../../../support/cli/command-stage.ts';
import { ShellStage } from '../../../support/cli/shell-stage.ts';

test.after(closeStages);

/** The keys a to d, written at the revisions 2 to 5; then b once more, at 6. */
async function withKeys(): Promise<ShellStage> {
  const stage = new ShellStage();
  for (const key of ['a', 'b', 'c', 'd']) await stage.client.put(key, `${key}1`);
  await stage.client.put('b', 'b2');
  return stage;
}

test('delete takes a range, a revision that the key must have, and tells what went', async () => {
  const stage = await withKeys();
  const rows: readonly (readonly [string, readonly string[]])[] = [
    [
      'delete b --if-revision 3',
      [
        'error: the key is at revision 6: the condition does not hold; read the current state and try again',
      ],
    ],
    ['delete b --if-revision 6 --previous', ['b = b2', 'deleted, revision 7']],
    ['delete --from b --to d --previous', ['c = c1', 'deleted 1 key, revision 8']],
    ['delete --to d', ['deleted 1 key, revision 9']],
    ['delete --from x', ['error: there is no key from "x" on; nothing was deleted']],
    ['delete --from a --to c', ['error: there is no key from "a" up to "c"; nothing was deleted']],
  ];
  for (const [line, said] of rows) assert.equal(await stage.line(line), said, line);
  const [json] = await stage.line('delete --from d --json --previous');
  assert.equal(JSON.parse(json ?? ''), {
    from: 'd',
    count: 1,
    revision: 10,
    previous: [
      { key: 'd', value: 'd1', createRevision: 5, modRevision: 5, version: 1, lease: null },
    ],
  });
});

test('what rejects a command about keys or leases says what to do', async () => {
  const stage = await withKeys();
  for (const digit of '12345') await stage.client.put(`x${digit}`, Buffer.alloc(1_000_000));
  const rows: readonly (readonly [string, RegExp])[] = [
    ['get a --revision 99', /; use an earlier revision$/],
    ['lease info 8', /; quorate lease ls lists all leases$/],
    ['delete --from x --previous', /too large for one reply: request fewer of them$/],
  ];
  for (const [line, said] of rows) assert.match((await stage.line(line))[0] ?? '', said, line);
});

test('range takes only keys that were written last, or made, at some revisions', async () => {
  const stage = await withKeys();
  const rows: readonly (readonly [string, string])[] = [
    ['--min-mod-revision 5', 'bd'],
    ['--max-mod-revision 4', 'ac'],
    ['--min-create-revision 3', 'bcd'],
    ['--max-create-revision 3', 'ab'],
    ['--min-create-revision 3 --max-mod-revision 5', 'cd'],
    ['--min-mod-revision 5 --limit 2', 'bd'],
  ];
  for (const [words, keys] of rows) {
    const lines = await stage.line(`range ${words} --json`);
    const found = lines.map((line) => (JSON.parse(line) as { key: string }).key);
    assert.is(found.join(''), keys, words);
  }
});

test('watch takes a range, one kind of change, and tells how far it is', async () => {
  const stage = await withKeys();
  await stage.client.delete('c');
  const range = await stage.lineUntil(/delete/, 'watch --from b --to d --revision 3');
  assert.equal(range, ['3  put  b = b1', '4  put  c = c1', '6  put  b = b2', '7  delete  c']);
  const words = 'watch --from a --revision 2 --only delete --previous';
  assert.equal(await stage.lineUntil(/delete/, words), ['7  delete  c  (before: c1)']);
  const quiet = await stage.lineUntil(/up to this/, 'watch x --progress 50ms');
  assert.equal(quiet, ['7  no other changes up to this revision']);
  const [json] = await stage.lineUntil(/\}/, 'watch x --progress 50ms --json');
  assert.equal(JSON.parse(json ?? ''), { revision: 7, events: [] });
});

test('every read may say how old its answer may be', async () => {
  const stage = await withKeys();
  const { client } = stage;
  await client.append('one');
  await client.grantLease({ id: 7 });
  const asked: unknown[] = [];
  const spied = ['get', 'range', 'read', 'tail', 'streams', 'leases', 'leaseStatus'] as const;
  for (const name of spied) {
    const real = client[name].bind(client) as (...words: unknown[]) => unknown;
    const spy = (...words: unknown[]): unknown => {
      asked.push((words.at(-1) as { consistency?: unknown }).consistency);
      return real(...words);
    };
    Object.assign(client, { [name]: spy });
  }
  const lines = ['get a', 'range --count', 'query --limit 1', 'read --limit 1', 'stream info log'];
  for (const line of [...lines, 'stream ls', 'lease ls', 'lease info 7']) {
    for (const words of ['--json', '--stale', '--max-staleness 200ms']) {
      const said = await stage.line(`${line} ${words}`);
      assert.not.match(said.join('\n'), /error/, line);
    }
    const wanted = ['linearizable', 'stale', { maxStalenessMillis: 200 }];
    assert.equal(asked.splice(0), wanted, line);
  }
});

test('put --keep-lease keeps the lease of a key', async () => {
  const stage = new ShellStage();
  await stage.client.put('a', '1', { lease: await stage.client.grantLease({ id: 7 }) });
  await stage.line('put a 2 --keep-lease');
  const pair = await stage.client.get('a');
  assert.equal([pair?.version, pair?.lease], [2, 7]);
});

test.run();

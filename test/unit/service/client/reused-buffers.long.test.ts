/**
 * A call takes its arguments as they are when it is made. A program may fill its buffers again at
 * once, make calls that are wrong in between, and lose its server: what is stored is what it gave.
 */

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../../src/service/client/client.ts';
import { three, world } from '../../../support/client/world.ts';
import { calls, method, neverRight, places } from './wrong-arguments.ts';

/** Buffers that are lent to one call, and written over as soon as it has returned. */
class Lender {
  readonly #lent: (readonly [Buffer, string])[] = [];

  lend(text: string): Uint8Array {
    // Small ones are parts of one pool, as those of most programs are.
    const buffer = Buffer.from(text);
    this.#lent.push([buffer, text]);
    return buffer;
  }

  takeBack(): void {
    for (const [buffer, text] of this.#lent.splice(0)) {
      assert.is(buffer.toString(), text, 'a call has written to its arguments');
      buffer.fill('!');
    }
  }
}

/** What the store must hold in the end. */
interface Model {
  readonly records: string[];
  readonly keys: Map<string, string>;
}

type Step = (client: Client, lender: Lender, model: Model) => Promise<unknown>;

const word = fc.constantFrom('a', 'b', 'a/1', 'a/2', 'b/1', 'ä', 'x'.repeat(100));
const data = fc.oneof(word, fc.constant('y'.repeat(5000)));

const append = fc.tuple(data, fc.boolean()).map(
  ([text, isText]): Step =>
    (client, lender, model) => {
      model.records.push(text);
      return client.append(isText ? text : lender.lend(text));
    },
);
const conditional = data.map(
  (text): Step =>
    (client, lender, model) => {
      const expectSeq = model.records.push(text);
      return client.append(lender.lend(text), { expectSeq });
    },
);
const batch = fc.array(data, { minLength: 1, maxLength: 5 }).map((texts): Step => {
  return (client, lender, model) => {
    model.records.push(...texts);
    return client.appendBatch(texts.map((text) => lender.lend(text)));
  };
});
const put = fc.tuple(word, data).map(
  ([key, value]): Step =>
    (client, lender, model) => {
      model.keys.set(key, value);
      return client.put(lender.lend(key), lender.lend(value));
    },
);
const deletion = word.map(
  (prefix): Step =>
    (client, lender, model) => {
      for (const key of model.keys.keys()) if (key.startsWith(prefix)) model.keys.delete(key);
      return client.delete({ prefix: lender.lend(prefix) });
    },
);
const txn = fc.tuple(word, word, data).map(([asked, key, value]): Step => {
  return (client, lender, model) => {
    const held = model.keys.get(asked);
    model.keys.set(key, held === undefined ? 'new' : value);
    const condition = { keys: lender.lend(asked), value: lender.lend(held ?? 'none') };
    return client.txn({
      if: [condition],
      do: [{ put: lender.lend(key), value: lender.lend(value) }],
      else: [{ put: lender.lend(key), value: lender.lend('new') }],
    });
  };
});
const oddities = Object.keys(neverRight);
const wrong = fc.tuple(fc.constantFrom(...calls), fc.constantFrom(...oddities), fc.nat()).map(
  ([[name, call], oddity, at]): Step =>
    async (client) => {
      const all = [...places(call, neverRight[oddity])];
      const [, given] = all[at % all.length] as (typeof all)[number];
      try {
        await method(client, name)(...given);
      } catch {
        return;
      }
      assert.unreachable(`${name} took something wrong`);
    },
);

const steps = fc.array(fc.oneof(append, conditional, batch, put, deletion, txn, wrong), {
  minLength: 1,
  maxLength: 40,
});

test('whatever is called wrongly in between, what is stored is what was given', async () => {
  await fc.assert(
    fc.property(steps, fc.nat(40), async (list, cutAt) => {
      const { clock, cluster } = world();
      const client = cluster.client();
      const [lender, model] = [new Lender(), { records: [], keys: new Map() }];
      const results: Promise<unknown>[] = [];
      for (const [at, step] of list.entries()) {
        results.push(step(client, lender, model));
        lender.takeBack();
        if (at !== cutAt) continue;
        await clock.elapse(1);
        for (const address of three) cluster.cut(address);
      }
      await clock.until(Promise.all(results));
      assert.equal(cluster.texts(), model.records);
      const { keys } = await clock.until(client.range({ prefix: '' }));
      const found = keys.map(({ key, value }) => [text(key), text(value)]);
      assert.equal(new Map(found as [string, string][]), new Map([...model.keys].sort()));
    }),
    { numRuns: 150 },
  );
});

type Question = (client: Client, lend: (text: string) => Uint8Array) => () => Promise<unknown>;

/** Calls that need their bytes for longer than a turn. They give what they find. */
const questions: readonly (readonly [string, Question, unknown])[] = [
  ['get', (client, lend) => answered(client.get(lend('a/1')), (pair) => text(pair?.value)), '1'],
  ['range', (client, lend) => answered(client.range({ prefix: lend('a/') }), countOf), 2],
  [
    'range from a key to another',
    (client, lend) => answered(client.range({ from: lend('a/1'), to: lend('a/2') }), countOf),
    1,
  ],
  [
    'a transaction that only reads',
    (client, lend) => {
      const condition = { keys: lend('a/1'), value: { above: lend('0') } };
      return answered(client.txn({ if: [condition] }), ({ succeeded }) => succeeded);
    },
    true,
  ],
  [
    'rangeAll',
    (client, lend) => {
      const all = client.rangeAll({ prefix: lend('a/') });
      return async () => {
        const found: string[] = [];
        for await (const { value } of all) found.push(text(value));
        return found.join();
      };
    },
    '1,2',
  ],
  [
    'watch',
    (client, lend) => {
      const watch = client.watch({ key: lend('a/2'), revision: 1 });
      return () => watch.next().then(({ value }) => text(value?.events[0]?.value));
    },
    '2',
  ],
  [
    'putSequential',
    (client, lend) => answered(client.putSequential(lend('s/'), lend('x')), ({ key }) => text(key)),
    's/0000000000000004',
  ],
  [
    'lock',
    (client, lend) => {
      const lock = client.lock('door', { value: lend('me') });
      return async () => {
        const { key } = await lock;
        return text((await client.get(key))?.value);
      };
    },
    'me',
  ],
  [
    'elect and proclaim',
    (client, lend) => {
      const elected = client.elect('chair', lend('me'));
      return async () => {
        const leadership = await elected;
        const first = await client.leader('chair');
        const next = Buffer.from('you');
        const proclaimed = leadership.proclaim(next);
        next.fill('!');
        await proclaimed;
        return `${text(first?.value)},${text((await client.leader('chair'))?.value)}`;
      };
    },
    'me,you',
  ],
];

for (const [name, ask, expected] of questions) {
  test(`${name}: a buffer may be reused before a server is there`, async () => {
    const { clock, cluster } = world();
    const writer = cluster.client();
    await clock.until(Promise.all([writer.put('a/1', '1'), writer.put('a/2', '2')]));
    const lender = new Lender();
    // Nothing leaves it before time passes.
    const find = ask(cluster.client({}, 8), (text) => lender.lend(text));
    lender.takeBack();
    assert.is(await clock.until(find()), expected);
  });
}

test('who writes to what a watch gave changes it for no other watch', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const watches = Array.from({ length: 3 }, () => client.watch({ prefix: 'a' }));
  // The decoder copies short values, and not long ones.
  for (const secret of ['secret', 'secret'.repeat(1000)]) {
    await clock.until(client.put('a', secret));
    for (const watch of watches) {
      const { value } = await clock.until(watch.next());
      const [event] = value?.events ?? [];
      assert.equal([text(event?.key), text(event?.value)], ['a', secret]);
      event?.key.fill(0);
      event?.value.fill(0);
    }
  }
});

function answered<T>(answer: Promise<T>, find: (found: T) => unknown): () => Promise<unknown> {
  return () => answer.then(find);
}

function countOf({ count }: { readonly count: number }): number {
  return count;
}

function text(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString();
}

test.run();

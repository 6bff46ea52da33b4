/**
 * How arguments are read: by a description that the compiler holds against the declared types, each
 * value once, and all that is wrong with an object in one line.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import * as v from 'valibot';
import {
  flag,
  having,
  listOf,
  objectOf,
  oneOf,
  optionsOf,
  take,
  text,
  wholeFrom,
} from '../../../../src/core/base/arguments.ts';
import { QuorateError } from '../../../../src/core/base/errors.ts';
import { thrownBy } from '../../../support/caught-errors.ts';

interface Options {
  readonly limit?: number | undefined;
  readonly name?: string | undefined;
  readonly fence?: number;
}

const fields = {
  limit: v.optional(wholeFrom(1), 10),
  name: v.optional(text),
  fence: v.exactOptional(wholeFrom(1)),
};
const read = optionsOf<Options>()(fields);

/** The message of what a call throws. */
function badRequestOf(call: () => unknown): string {
  const { code, message } = thrownBy(call, QuorateError);
  assert.is(code, 'BAD_REQUEST');
  return message;
}

/** What a program without types may pass for anything. */
function any<T>(value: unknown): T {
  return value as T;
}

class Revision {
  readonly number = 5;
}

const whole = wholeFrom(1, 9);
const limits: readonly (readonly [Parameters<typeof take>[0], unknown, unknown])[] = [
  [whole, 9, 9],
  [whole, 10, 'a whole number from 1 to 9, not 10'],
  [whole, 1.5, 'a whole number from 1 to 9, not 1.5'],
  [whole, '5', 'a whole number from 1 to 9, not "5"'],
  [whole, 5n, 'a whole number from 1 to 9, not the bigint 5'],
  [whole, Number.NaN, 'a whole number from 1 to 9, not NaN'],
  [whole, null, 'a whole number from 1 to 9, not null'],
  [whole, new Date(5), 'a whole number from 1 to 9, not a Date'],
  [whole, new Revision(), 'a whole number from 1 to 9, not a Revision'],
  [whole, Object.create(null), 'a whole number from 1 to 9, not an object'],
  [whole, Symbol('5'), 'a whole number from 1 to 9, not a symbol'],
  [whole, () => 5, 'a whole number from 1 to 9, not a function'],
  [wholeFrom(0), -0, 0],
  [wholeFrom(0), 2 ** 53, 'a whole number from 0 on, not 9007199254740992'],
  [flag, 'yes', 'true or false, not "yes"'],
  [flag, 'a\nb'.repeat(99), `true or false, not "${'a b'.repeat(20)}"`],
  [oneOf(['put', 'delete']), 'put', 'put'],
  [oneOf(['put', 'delete']), 'get', `one of 'put', 'delete', not "get"`],
  [v.nullable(flag), null, null],
  [v.union([whole, text], 'a digit or text'), 10, 'a digit or text, not 10'],
  [v.string('text; a hint'), 5, 'text, not 5'],
  [v.string('text; a hint'), {}, 'text, not an object: a hint'],
  [having('a date', { getTime: 'function' }), 5, 'a date, not 5'],
  [listOf(whole), 'x', 'an array, not "x"'],
];

for (const [schema, value, expected] of limits) {
  test(`${schema.type}: ${String(expected)}`, () => {
    if (typeof expected === 'string' && expected.includes(', not ')) {
      assert.is(
        badRequestOf(() => take(schema, value, 'it')),
        `it must be ${expected}`,
      );
    } else assert.is(take(schema, value, 'it'), expected);
  });
}

test('options are whole once they are read, and none are the defaults', () => {
  assert.equal({ ...read(undefined) }, { limit: 10, name: undefined, fence: undefined });
  assert.equal(read({ name: 'a', limit: undefined }), { limit: 10, name: 'a', fence: undefined });
  assert.is(read({ fence: 3 }).fence, 3);
  assert.equal(read(Object.assign(Object.create(null), { limit: 3 })).limit, 3);
});

test('what says more than nothing when it is given is not undefined', () => {
  const message = badRequestOf(() => read(any({ fence: undefined })));
  assert.is(message, 'fence must not be undefined: omit it instead');
});

test('whatever is no object by its braces is no options', () => {
  for (const given of [null, 'log', 5, [], new Map(), Promise.resolve({}), () => ({})]) {
    assert.match(
      badRequestOf(() => read(any(given))),
      /^options must be an object of limit, name, fence, not /,
    );
  }
});

test('an option that there is not is rejected with the one that was meant', () => {
  const rows = [
    [{ limits: 5 }, 'there is no option "limits"; did you mean "limit"?'],
    [{ colour: 5 }, 'there is no option "colour" (known: limit, name, fence)'],
    [{ limit: 0, fens: 1 }, /^limit must be .*, not 0; there is no option "fens"/],
  ] as const;
  for (const [given, expected] of rows) {
    const message = badRequestOf(() => read(any(given)));
    if (typeof expected === 'string') assert.is(message, expected);
    else assert.match(message, expected);
  }
  const watch = optionsOf<{ only?: 'put' | undefined }>()({ only: v.optional(oneOf(['put'])) });
  assert.match(
    badRequestOf(() => watch(any({ put: true }))),
    /did you mean "only: 'put'"\?/,
  );
});

test('what a program has added to all objects is no option', () => {
  Object.assign(Object.prototype, { colour: 'red' });
  try {
    assert.is(read({ limit: 3 }).limit, 3);
  } finally {
    Reflect.deleteProperty(Object.prototype, 'colour');
  }
});

test('each value is looked at once, so what is checked is what is used', () => {
  let looks = 0;
  const changing = {
    get limit() {
      looks += 1;
      return looks === 1 ? 5 : -1;
    },
  };
  assert.is(read(changing).limit, 5);
  assert.is(looks, 1);
  const broken = {
    get limit(): number {
      throw new Error('no limit\nfor you');
    },
  };
  assert.is(
    badRequestOf(() => read(broken)),
    'limit cannot be read: no limit for you',
  );
  const gone = Proxy.revocable({}, {});
  gone.revoke();
  assert.match(
    badRequestOf(() => take(listOf(whole), gone.proxy, 'it')),
    /^it cannot be read: /,
  );
});

test('a fault says where it is', () => {
  const order = objectOf<{ readonly lines: readonly { readonly count: number }[] }>()({
    lines: listOf(objectOf<{ readonly count: number }>()({ count: whole })),
  });
  const rows = [
    [{ lines: [{ count: 1 }, { count: 0 }] }, /^order\.lines\[1\]\.count must be /],
    [{ lines: [{ count: 1, colour: 1 }] }, /^order\.lines\[0\]: there is no option "colour"/],
    [{ lines: [{}] }, /^order\.lines\[0\]\.count is missing$/],
    [{ lines: [5] }, /^order\.lines\[0\] must be an object of count, not 5$/],
    [{}, /^order\.lines is missing$/],
  ] as const;
  for (const [given, expected] of rows) {
    assert.match(
      badRequestOf(() => take(order, given, 'order')),
      expected,
    );
  }
});

test('no description compiles that is not that of the declared type', () => {
  const { limit, name, fence } = fields;
  // @ts-expect-error: an option has no description.
  optionsOf<Options>()({ limit, name });
  // @ts-expect-error: a description has no option, wherever it comes from.
  optionsOf<Options>()({ ...fields, colour: v.optional(text) });
  // @ts-expect-error: text is declared, and only numbers are taken.
  optionsOf<Options>()({ limit, name: v.optional(whole), fence });
  // @ts-expect-error: a number is declared, and text is taken too.
  optionsOf<Options>()({ limit: v.optional(v.union([whole, text])), name, fence });
  // @ts-expect-error: undefined is declared to say nothing, and is rejected.
  optionsOf<Options>()({ limit: v.exactOptional(whole), name, fence });
  // @ts-expect-error: undefined is not declared, and says nothing.
  optionsOf<Options>()({ limit, name, fence: v.optional(whole) });
  // @ts-expect-error: it is declared to be optional, and must be given.
  optionsOf<Options>()({ limit: whole, name, fence });
});

test.run();

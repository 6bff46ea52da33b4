/**
 * Wrong arguments for every call of the library, made from the description by which the calls read.
 */

import { takes as ofEntities } from '../../../../src/addons/entities/arguments.ts';
import { takes as ofMachines } from '../../../../src/addons/machines/arguments.ts';
import { takes as ofShards } from '../../../../src/addons/shards/arguments.ts';
import { takes as ofService } from '../../../../src/service/client/arguments.ts';

const takes = { ...ofService, ...ofEntities, ...ofMachines, ...ofShards };

type Reader = ((given: unknown) => unknown) & { readonly names?: readonly string[] };

/** How the arguments of a call are read, by their names and in their order. */
export type Call = Readonly<Record<string, Reader>>;

/** Every call, by its name. */
export const calls: readonly (readonly [string, Call])[] = Object.entries(
  takes as unknown as Readonly<Record<string, Call>>,
);

/** Something right for each argument. */
const right: Readonly<Record<string, unknown>> = {
  data: 'x',
  batch: ['x'],
  after: 1,
  beforeSeq: 1,
  limits: {},
  key: 'k',
  value: 'v',
  prefix: 'k',
  keys: 'k',
  transaction: {},
  revision: 1,
  lease: 1,
  leases: [1],
  name: 'n',
  address: 'h:1',
  names: ['n'],
  text: 'voters=5',
  amount: 1,
  group: 'g',
  stream: 'log',
  set: 's',
  id: 'i',
  method: 'm',
  handler: () => {},
  options: undefined,
};

/** Something right for the arguments that `right` does not fit. */
const rightFor = new Map<unknown, unknown>([[takes.shards.options, { count: 4 }]]);

/** Memory that was given to another thread. */
export const detached = new Uint8Array(8);
structuredClone(detached, { transfer: [detached.buffer] });

const revoked = Proxy.revocable({}, {});
revoked.revoke();

/** What no argument can be. Only a function is right in some places, which `places` leaves out. */
export const neverRight: Readonly<Record<string, unknown>> = {
  'a bigint beyond 64 bits': 2n ** 63n,
  'a symbol': Symbol('name'),
  'a function': () => 'name',
  'no number': Number.NaN,
  'half a character': 'a\ud83d',
  'a list of nothing known': [Number.NaN],
  'an object of another shape': { colour: 'red' },
  'a map': new Map([['lease', 5]]),
  'a promise': Promise.resolve('name'),
  'a controller': new AbortController(),
  'a view of data': new DataView(new ArrayBuffer(8)),
  'bare memory': new ArrayBuffer(8),
  'numbers of 32 bits': new Uint32Array(2),
  'detached memory': detached,
  'a revoked proxy': revoked.proxy,
};

/** What some arguments can be. */
export const sometimesRight: readonly unknown[] = [
  undefined,
  null,
  true,
  0,
  -0,
  -1,
  0.5,
  2 ** 53,
  Number.POSITIVE_INFINITY,
  '',
  'two\nlines',
  'x'.repeat(2 ** 20),
  [],
  {},
  new Date(5),
  Buffer.from('a buffer'),
];

/** Every place of a call where something wrong can stand: what is given then, and its name. */
export function* places(
  call: Call,
  wrong: unknown,
): Generator<readonly [string, readonly unknown[]]> {
  const names = Object.keys(call);
  const isWrong = (place: string): boolean =>
    typeof wrong !== 'function' || (place !== 'handler' && place !== 'onError');
  for (const [at, name] of names.entries()) {
    const given = names.map((each) => rightFor.get(call[each]) ?? right[each]);
    if (isWrong(name)) yield [name, given.with(at, wrong)];
    for (const option of call[name]?.names ?? []) {
      if (isWrong(option)) yield [option, given.with(at, { [option]: wrong })];
    }
  }
}

/** The method of that name. */
export function method(target: object, name: string): (...given: readonly unknown[]) => unknown {
  return Reflect.get(target, name).bind(target);
}

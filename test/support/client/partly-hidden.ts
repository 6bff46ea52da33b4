/**
 * Values of which a copy would lack a part. Messages and state machines must both refuse each.
 */

const collections = [[], Array(100).fill(0), new Map(), new Set(), new Date(0), Buffer.from('a')];

export const partlyHidden: readonly object[] = [
  ...collections.map((value) => Object.assign(value, { name: 'ann' })),
  Object.assign([], { 0: 'ann', 2: 'bob' }),
  Object.assign([], { 1: 'as many names as holes', name: 'ann' }),
  Object.assign([], { 2000000011: 'ann' }),
  { [Symbol('key')]: 1 },
];

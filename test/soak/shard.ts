/**
 * Splits a suite, so that no part takes long: `SHARD=2/4` chooses the second of four.
 */

/**
 * The items of the shard that the environment names, or all. It removes the variable, because tests
 * may start a runner themselves.
 * @throws Error if the variable is malformed
 */
export function takeShard<Item>(items: readonly Item[], env = process.env): readonly Item[] {
  const text = env['SHARD'] || '1/1';
  Reflect.deleteProperty(env, 'SHARD');
  const [, number = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.map(Number) ?? [];
  if (number < 1 || number > count) throw new Error(`SHARD must be like 2/4, not ${text}`);
  return items.filter((_, at) => at % count === number - 1);
}

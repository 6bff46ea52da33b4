/**
 * Counters on entities in virtual time, whose method `run` executes the scripts of a test.
 */

import type {
  Entities,
  EntitiesOptions,
  EntityContext,
} from '../../../../src/addons/entities/entity-shapes.ts';
import type { QuorateError } from '../../../../src/core/base/errors.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { Stage, type Way } from '../../../support/client/entity-stage.ts';

export interface Counter {
  sum: number;
}
export type Script = (counter: Counter, context: EntityContext, all: Entities<Methods>) => unknown;
export type Methods = {
  add(counter: Counter, amount: number, context: EntityContext): number;
  read(counter: Counter): number;
  /** Runs the test's script of this name. */
  run(counter: Counter, name: string, context: EntityContext): unknown;
};
type More = Partial<EntitiesOptions<Counter, Methods>>;

export const never = Number.POSITIVE_INFINITY;

export function add(counter: Counter, amount: number, { storage }: EntityContext): number {
  counter.sum += amount;
  storage.put('sum', counter.sum);
  return counter.sum;
}

/** The host `a`, and `f`, which only calls. */
export async function counters(scripts: Record<string, Script> = {}, more: More = {}) {
  const stage = new Stage();
  const { clock } = stage;
  const seen = { loads: 0, errors: [] as QuorateError[] };
  const host = (name: string, own: More = {}) => {
    const program = stage.start(name);
    const all: Entities<Methods> = program.client.entities<Counter, Methods>('counters', {
      load: ({ storage }) => {
        seen.loads += 1;
        return { sum: storage.get<number>('sum') ?? 0 };
      },
      methods: {
        add,
        read: ({ sum }) => sum,
        run: (counter, script, context) => scripts[script]?.(counter, context, all),
      },
      onError: (error) => seen.errors.push(error as QuorateError),
      ...more,
      ...own,
    });
    return Object.assign(program, { all });
  };
  const a = host('a');
  const { client } = stage.start('f');
  const all = client.entities<Counter, Methods>('counters');
  await clock.until(all.get('first').read());
  seen.loads = 0;
  const keys = async (kind: string) =>
    (await clock.until(client.range({ prefix: `entities/counters//${kind}/` }))).count;
  const fails = (call: Promise<unknown>) => errorOf(clock.until(call));
  const sleep = (millis: number) => new Promise<void>((done) => clock.after(millis, done));
  /** Gives the next messages these ways. */
  const next = (...ways: Way[]) => {
    stage.way = () => ways.shift() ?? {};
  };
  return { stage, clock, host, a, client, all, x: all.get('x'), seen, keys, fails, sleep, next };
}

/**
 * What a leader answers that was paused: the others elect another one, and a key is written anew.
 * When the old one goes on, it believes for a moment that it leads still, and has the old value.
 * Only a read that allows stale data may get it.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { Client } from '../../src/service/client/client.ts';
import type { GetOptions } from '../../src/service/client/types/key-shapes.ts';
import type { KeyValue } from '../../src/service/model/data.ts';
import type { Reporter } from './teller.ts';

const key = 'colour';

/** What a bounded read may miss at most, milliseconds; the pause is longer. */
const maxStalenessMillis = 200;

/** The ways to read, by their names for people. */
export const ways = {
  linearizable: 'linearizable',
  [`at most ${maxStalenessMillis} ms old`]: { maxStalenessMillis },
  stale: 'stale',
} as const satisfies Record<string, GetOptions['consistency']>;

/** The server that leads. */
export interface PausedLeader {
  readonly name: string;
  /** A client that knows this server alone. */
  readonly reader: Client;
  readonly pause: () => unknown;
  readonly resume: () => unknown;
}

/** Pauses the leader during a write, and reads from it in all ways. @returns the newest value, and
 * what each way of reading gave. */
export async function askPaused(
  reporter: Reporter,
  writer: Client,
  leader: PausedLeader,
  round: number,
): Promise<readonly string[]> {
  const { name, reader } = leader;
  const [before, after] = [`blue ${round}`, `green ${round}`];
  await writer.put(key, before);
  await reader.get(key);
  await leader.pause();
  reporter.say(`${key} is "${before}"; ${name}, which leads, is paused`);
  await writer.put(key, after);
  reporter.say(`the others have elected another leader, and ${key} is "${after}" now`);
  // Older than the bound of the second read.
  await pause(2 * maxStalenessMillis);
  const asked = Object.values(ways).map((consistency) => reader.get(key, { consistency }));
  await leader.resume();
  const values = (await Promise.all(asked)).map((pair) => text(pair));
  reporter.say(`${name} goes on, and answers what it was asked: ${values.join(', ')}`);
  const [linearizable, bounded, stale] = values as [string, string, string];
  reporter.check(
    `round ${round}: a linearizable read saw the write`,
    linearizable === after,
    before,
  );
  reporter.check(`round ${round}: so did one with a bound`, bounded === after, before);
  reporter.check(`round ${round}: a stale one saw either`, [before, after].includes(stale), stale);
  return [after, ...values];
}

function text(pair: KeyValue | null): string {
  return Buffer.from(pair?.value ?? []).toString();
}

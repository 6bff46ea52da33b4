/**
 * Reads what the cluster has stored of the bank of bank.ts, without any host.
 */

import { namesOf } from '../../../src/addons/entities/names.ts';
import type { Row } from '../../../src/addons/entities/sends.ts';
import type { Client } from '../../../src/service/client/client.ts';
import { decodeValue } from '../../../src/service/client/support/structured.ts';
import { asText } from '../../../src/service/client/values.ts';
import { type Account, accountIds, firstBalance } from './bank.ts';

const names = namesOf('bank');

/** When each alarm, and the first send of each sender, is to run. Wall clock, milliseconds. */
export async function dueTimes(client: Client): Promise<number[]> {
  const times = new Map<string, number>();
  const { revision } = await client.range(names.topic);
  for (const index of [names.alarms, names.inbox]) {
    for await (const { key, value } of client.rangeAll({ prefix: index.prefix }, { revision })) {
      const due = index.parse(asText(key));
      const retryAt = value.length > 0 ? (decodeValue(value) as Row).retryAt : undefined;
      times.getOrInsert(due.key, retryAt ?? due.at);
    }
  }
  return [...times.values()];
}

/** The arguments of `Ledger.check`, as of one revision. */
export async function audit(client: Client): Promise<[Map<string, Account>, string[]]> {
  const { revision } = await client.range(names.topic);
  const accounts = new Map<string, Account>();
  for (const id of accountIds) {
    const { keys } = await client.range({ prefix: names.data(id) }, { revision });
    const values = keys.map(({ key, value }) => [
      asText(key).split('/').at(-1),
      decodeValue(value),
    ]);
    accounts.set(id, { log: [], balance: firstBalance, ...Object.fromEntries(values) });
  }
  const paid = client.rangeAll({ prefix: 'paid/' }, { revision });
  return [accounts, await Array.fromAsync(paid, ({ key }) => asText(key))];
}

// Event-sourced accounts. `accounts.ts ID FROM TO AMOUNT` transfers money, once for each ID.
// A balance is the sum of an account's events. Only the account "bank" can be overdrawn.
import { asJson, connect, QuorateError } from 'quorate';

const [idempotencyKey = '', from = '', to = '', amount = ''] = process.argv.slice(2);
if (!/^\d+$/.test(amount)) throw new Error('usage: accounts.ts ID FROM TO AMOUNT');
const client = await connect();
const event = (key: string, change: number) => ({ append: `${change}`, stream: 'accounts', key });
for (let balance = 0, lastOfKey = 0; ;) {
  const { records } = await client.read({ stream: 'accounts', key: from, from: lastOfKey + 1 });
  for (const { data } of records) balance += asJson<number>(data);
  lastOfKey = records.at(-1)?.seq ?? lastOfKey;
  const moved = from === 'bank' || balance >= Number(amount) ? Number(amount) : 0;
  // A rejection is an event of 0, so that repeating its ID gives the same answer.
  const debit = { ...event(from, -moved), expectSeq: { lastOfKey } };
  const events = moved > 0 ? [debit, event(to, moved)] : [debit];
  try {
    const { results } = await client.txn({ do: events }, { idempotencyKey });
    console.log(results.length === 2 ? 'transferred' : 'rejected');
    break;
  } catch (error) {
    if (!(error instanceof QuorateError && error.code === 'CONFLICT')) throw error;
  }
}
await client.close();

/**
 * A program of bank-programs.ts, with the library of any release. It hosts the bank of
 * test/support/client/bank.ts, or calls and checks it.
 */

import { randomInt, randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { Rng } from '../../src/core/base/rng.ts';
import type * as Library from '../../src/index.ts';
import { type Account, type BankMethods, bankOf } from '../support/client/bank.ts';
import { audit, dueTimes } from '../support/client/bank-audit.ts';
import { Ledger } from '../support/client/bank-ledger.ts';

/** The calls of this program. */
export type BankCalls = {
  [Name in keyof typeof calls]: {
    ask: Parameters<(typeof calls)[Name]>[0];
    give: Awaited<ReturnType<(typeof calls)[Name]>>;
  };
};

const ledger = new Ledger(new Rng(randomInt(2 ** 31)));
const open = new Set<Promise<unknown>>();
let client: Library.Client;
let accounts: Library.Entities<BankMethods>;
let isCalling = false;

async function misbehave(): Promise<void> {
  if (randomInt(8) === 0) await pause(randomInt(50));
  if (randomInt(20) === 0) throw new Error('planned');
}

async function call(caller: string): Promise<void> {
  while (isCalling) {
    const acting = ledger.act(accounts, caller).finally(() => open.delete(acting));
    open.add(acting);
    await pause(randomInt(200));
  }
}

const calls = {
  async connect({ build, targets }: { build: string; targets: readonly string[] }) {
    const { connect }: typeof Library = await import(`${build}/dist/program/index.js`);
    client = await connect({ targets, join: true, timeoutMillis: 30_000, onRefusal: () => {} });
    accounts = client.entities<Account, BankMethods>('bank');
  },
  /** @param isOld whether the library has no transactions, and so must lack their methods */
  async host(isOld: boolean) {
    const bank = bankOf({ accounts: () => accounts, unique: randomUUID, misbehave });
    const { pay: _pay, take: _take, ...older } = bank.methods;
    const methods = isOld ? (older as BankMethods) : bank.methods;
    accounts = client.entities('bank', { ...bank, methods, onError: () => {} });
    await accounts.ready({ timeoutMillis: 60_000 });
  },
  /** Sets the wall clock of this program a day ahead. */
  async skipDay() {
    const { now } = Date;
    Date.now = () => now() + 86_400_000;
  },
  async beginCalls(caller: string) {
    isCalling = true;
    void call(caller);
  },
  async endCalls() {
    isCalling = false;
    await Promise.all(open);
  },
  /** Counts with an idempotency key. @returns the entry that it has stored */
  countOnce: async (tag: string) => {
    const once = () => accounts.get('ann').count(tag, { idempotencyKey: tag });
    for (;;) {
      const receipt = await once().catch((error) => {
        if (error.cause?.message !== 'planned') throw error;
      });
      if (receipt) return receipt.entries;
    }
  },
  totals: async () => ledger.totals,
  dueTimes: () => dueTimes(client),
  check: async () => ledger.check(...(await audit(client))),
  close: () => client.close(),
};

process.on('message', async (message: { id: number; call: keyof typeof calls; ask: never }) => {
  const { id, call, ask } = message;
  try {
    process.send?.({ id, give: await calls[call](ask) });
  } catch (error) {
    process.send?.({ id, fault: String(error) });
  }
});
process.on('disconnect', () => process.exit());

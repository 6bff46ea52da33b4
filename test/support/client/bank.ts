/**
 * A bank on entities, for the simulator and the lab. Each account has a balance, and a log to which
 * every run that writes adds an entry of its own. bank-ledger.ts calls it, and checks the logs.
 */

import type {
  Entities,
  EntitiesOptions,
  EntityContext,
} from '../../../src/addons/entities/entity-shapes.ts';

export const accountIds = ['ann', 'bob', 'cy', 'di', 'ed', 'flo', 'gus', 'hal', 'ida', 'jo'];
export const firstBalance = 1000;

/** An entry of the log is the tag of its call, `@`, and a text that no other run has. */
export interface Account {
  readonly log: string[];
  balance: number;
}

/** How far the log of an account had come when a run saw it. */
export interface Sight {
  readonly id: string;
  readonly length: number;
  readonly last: string | undefined;
}

/** A tree of calls. The first account pays 1 to each of the others. */
export interface Payment {
  readonly tag: string;
  readonly id: string;
  readonly parts: readonly Payment[];
  readonly isParallel: boolean;
  /** Whether its caller goes on if it fails. */
  readonly isOptional: boolean;
  /** Whether its method throws after its calls. @default it does so only by chance */
  readonly mustFail?: boolean;
  /** An account that gets 1 by a send. */
  readonly gift?: { readonly to: string; readonly delayMillis: number } | undefined;
  /** An account that counts the payment by a call that commits alone. */
  readonly witness?: string | undefined;
}

/** What a call has written and seen. The message of a payment that has thrown has this too. */
export interface Receipt {
  readonly entries: string[];
  readonly sights: Sight[];
}

export type BankMethods = {
  read(account: Account, nothing: undefined, context: EntityContext): Account;
  count(account: Account, tag: string, context: EntityContext): Promise<Receipt>;
  /** Lets the alarm count the tag with `!` at another account. */
  remind(account: Account, due: { tag: string; to: string }, context: EntityContext): Receipt;
  pay(account: Account, payment: Payment, context: EntityContext): Promise<Receipt>;
  take(account: Account, tag: string, context: EntityContext): Promise<void>;
};

/** The program that hosts the bank. */
export interface Teller {
  readonly accounts: () => Entities<BankMethods>;
  /** Makes a text that no program has made before. */
  readonly unique: () => string;
  /** May take time, throw, hang, or crash the program. */
  readonly misbehave: (hasCalled: boolean) => Promise<void>;
}

/** The options of `entities` for the bank. */
export function bankOf(teller: Teller): EntitiesOptions<Account, BankMethods> {
  const write = (account: Account, tag: string, amount: number, { storage }: EntityContext) => {
    const entry = `${tag}@${teller.unique()}`;
    account.log.push(entry);
    account.balance += amount;
    storage.put('log', account.log);
    storage.put('balance', account.balance);
    return entry;
  };
  return {
    load: ({ storage }) => ({
      log: storage.get('log') ?? [],
      balance: storage.get('balance') ?? firstBalance,
    }),
    methods: {
      read: (account) => account,
      async count(account, tag, context) {
        const sights = [sightOf(context.id, account.log)];
        const entries = [write(account, tag, 0, context)];
        await teller.misbehave(false);
        return { entries, sights };
      },
      remind(account, { tag, to }, context) {
        context.storage.put(`due/${tag}`, to);
        context.setAlarm(50);
        return { entries: [write(account, `${tag}?`, 0, context)], sights: [] };
      },
      async pay(account, payment, context) {
        const { tag, gift } = payment;
        const [root] = tag.split('.');
        // The writes of the payment's other branches may rightly be undone.
        const others = account.log.filter((entry) => entry.split(/[.@$]/)[0] !== root);
        const { entries, sights } = await callParts(teller, payment);
        sights.push(sightOf(context.id, others));
        const amount = (tag === root ? -entries.length : 1) - (gift ? 1 : 0);
        const entry = write(account, gift ? `${tag}$` : tag, amount, context);
        context.also([{ put: `paid/${entry}`, value: '' }]);
        if (gift) {
          const receiver = teller.accounts().get(gift.to);
          const order = gift.delayMillis > 0 ? '' : `${context.id} ${account.log.length}`;
          context.send(receiver, { delayMillis: gift.delayMillis }).take(`${tag}>${order}`);
        }
        const fail = (): never => {
          throw new Error(JSON.stringify({ entries: [], sights }));
        };
        if (payment.mustFail) fail();
        await teller.misbehave(entries.length > 0).catch(fail);
        return { entries: [entry, ...entries], sights };
      },
      async take(account, tag, context) {
        write(account, tag, 1, context);
        await teller.misbehave(false);
      },
    },
    async alarm(_, { storage }) {
      for (const [key, to] of storage.list<string>('due/')) {
        const tag = `${key.slice('due/'.length)}!`;
        // A host of 0.3.0 stores this call by itself.
        await teller.accounts().get(to).count(tag, { idempotencyKey: tag });
        storage.delete(key);
      }
      await teller.misbehave(true);
    },
  };
}

export function sightOf(id: string, log: readonly string[]): Sight {
  return { id, length: log.length, last: log.at(-1) };
}

async function callParts(teller: Teller, payment: Payment): Promise<Receipt> {
  const { tag, parts, isParallel, witness } = payment;
  const accounts = teller.accounts();
  const call = (part: Payment) =>
    accounts
      .get(part.id)
      .pay(part, { timeoutMillis: part.isOptional ? 300 : 30_000 })
      .catch((error) => (part.isOptional ? { entries: [], sights: [] } : Promise.reject(error)));
  if (witness) await accounts.get(witness).count(`${tag}~`, { commitAlone: true });
  const receipts = isParallel ? await Promise.all(parts.map(call)) : [];
  for (const part of isParallel ? [] : parts) receipts.push(await call(part));
  return {
    entries: receipts.flatMap(({ entries }) => entries),
    sights: receipts.flatMap(({ sights }) => sights),
  };
}

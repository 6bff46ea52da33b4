/**
 * Calls the bank of bank.ts at random, notes what it is told, and compares that with the accounts:
 *
 * - The sum of the money never changes.
 * - An acknowledged call has stored exactly what it has said, a call that has failed for sure has
 *   stored nothing, and no call, alarm or send counts twice.
 * - The sends, alarms and `also` of a stored method have happened, and no others.
 * - The calls of one caller, and the sends of one sender, keep their order.
 * - No result and no error shows a write that is later undone, or an older state than one that was
 *   known when its call began.
 */

import type { Entities } from '../../../src/addons/entities/entity-shapes.ts';
import type { Rng } from '../../../src/core/base/rng.ts';
import {
  type Account,
  accountIds,
  type BankMethods,
  firstBalance,
  type Payment,
  type Receipt,
  type Sight,
  sightOf,
} from './bank.ts';

/** The errors after which a call may have been stored. */
const doubts = ['TIMEOUT', 'DISCONNECTED'];

const brief = { timeoutMillis: 1000 };

/** What callers were told. */
export class Ledger {
  readonly totals = { acknowledged: 0, payments: 0, failed: 0 };
  readonly #rng: Rng;
  readonly #violations: string[] = [];
  /** The entries that each call has stored, by its tag; null: that is unknown. */
  readonly #told = new Map<string, readonly string[] | null>();
  readonly #sights: Sight[] = [];
  /** The longest log of each account that any caller knows of. */
  readonly #lengths = new Map<string, number>();
  #number = 0;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  /** Makes one random call, or a few at once. Never rejects.
   * @param caller letters and digits, which differ for each `accounts` */
  async act(accounts: Entities<BankMethods>, caller: string): Promise<unknown> {
    const id = this.#pick(accountIds);
    const to = this.#pick(accountIds.filter((other) => other !== id));
    const account = accounts.get(id);
    const limits = { timeoutMillis: this.#pick([400, 3000, 10_000]) };
    const note = (call: (tag: string) => Promise<Receipt>) => this.#note(caller, call);
    const count = () => note((tag) => account.count(tag, limits));
    const pay = () => note((tag) => account.pay(this.#plan(tag, id, []), limits));
    const read = async (): Promise<Receipt> => {
      const { log } = await account.read(undefined, limits);
      return { entries: [], sights: [sightOf(id, log)] };
    };
    const twice = async (tag: string) => {
      const keyed = () => account.count(tag, { ...limits, idempotencyKey: tag });
      // The second call may fail, although the first has been stored.
      return keyed()
        .catch(() => {})
        .then(keyed)
        .catch(() => Promise.reject({ code: 'TIMEOUT' }));
    };
    return this.#pick<() => Promise<unknown>>([
      () => Promise.all([count(), note(read), count(), count()]),
      () => Promise.all([count(), pay(), count()]),
      () => note((tag) => account.remind({ tag, to }, limits)),
      () => this.#note('keyed', twice, caller),
      () => note(read),
      pay,
      pay,
      pay,
    ])();
  }

  /** Writes to every account. Never rejects. */
  writeAll(accounts: Entities<BankMethods>, caller: string): void {
    for (const id of accountIds) void this.#note(caller, (tag) => accounts.get(id).count(tag));
  }

  /** Looks at every account, by reads or by payments that throw. Never rejects. */
  lookAtAll(accounts: Entities<BankMethods>, caller: string): void {
    const isByReads = this.#pick([true, false, false]);
    const leaf = { parts: [], isParallel: false, isOptional: false };
    for (const id of accountIds) {
      const from = this.#pick(accountIds.filter((other) => other !== id));
      const account = accounts.get(isByReads ? id : from);
      void this.#note(caller, async (tag) => {
        if (isByReads) return { entries: [], sights: [sightOf(id, (await account.read()).log)] };
        const parts = [{ ...leaf, tag: `${tag}.0`, id, isOptional: true }];
        return account.pay({ ...leaf, tag, id: from, parts, mustFail: true }, brief);
      });
    }
  }

  /** @param paid the keys with the prefix `paid/` @returns the violations */
  check(accounts: ReadonlyMap<string, Account>, paid: readonly string[]): string[] {
    const entries = [...accounts.values()].flatMap(({ log }) => log);
    const money = accounts.values().reduce((sum, { balance }) => sum + balance, 0);
    const missing = accountIds.length * firstBalance - money;
    const isLost = ({ id, length, last }: Sight) => accounts.get(id)?.log[length - 1] !== last;
    return [
      ...this.#violations,
      ...(missing === 0 ? [] : [`${missing} of the money is missing`]),
      ...this.#sights.filter(isLost).map(({ id, last }) => `${last} of ${id} was seen, and undone`),
      ...this.#wrongCalls(entries),
      ...wrongEffects(entries, paid),
      ...[...accounts.values()].flatMap(({ log }) => [...wrongOrder(log)]),
    ];
  }

  *#wrongCalls(entries: readonly string[]): Iterable<string> {
    const ofCalls = entries.filter((entry) => !/[>!~]/.test(entry));
    const stored = Map.groupBy(ofCalls.sort(), (entry) => entry.split(/[.@$?]/)[0]);
    for (const [tag, told] of this.#told) {
      const found = stored.get(tag) ?? [];
      const hasRoot = found.length === 0 || found.some((entry) => !entry.includes('.'));
      const isRight = told === null ? hasRoot : `${told.toSorted()}` === `${found}`;
      if (!isRight) yield `${tag} has stored [${found}], but was told [${told}]`;
    }
  }

  async #note(caller: string, call: (tag: string) => Promise<Receipt>, more = ''): Promise<void> {
    this.#number += 1;
    const tag = `${caller}${more}#${this.#number}`;
    const known = new Map(this.#lengths);
    this.#told.set(tag, null);
    try {
      const receipt = await call(tag);
      this.#take(tag, receipt, caller === 'keyed' ? new Map() : known);
      this.totals.acknowledged += 1;
      if (receipt.entries.length > 1) this.totals.payments += 1;
    } catch (error) {
      const { code, cause } = error as { code: string; cause?: Error };
      const nothing: Receipt = { entries: [], sights: [] };
      const receipt = cause?.message.startsWith('{') ? JSON.parse(cause.message) : nothing;
      if (!doubts.includes(code)) this.#take(tag, receipt, known);
      if (typeof code !== 'string') this.#violations.push(`${tag} has failed with ${error}`);
      this.totals.failed += 1;
    }
  }

  #take(tag: string, { entries, sights }: Receipt, known: ReadonlyMap<string, number>): void {
    this.#told.set(tag, entries);
    for (const sight of sights) {
      const { id, length } = sight;
      if (length < (known.get(id) ?? 0)) this.#violations.push(`${tag} has seen an old ${id}`);
      // The first sight of a call that has written comes just before its own entry.
      const isBeforeWrite = entries.length === 1 && sights.length === 1;
      this.#lengths.set(id, Math.max(length + Number(isBeforeWrite), this.#lengths.get(id) ?? 0));
      this.#sights.push(sight);
    }
  }

  /** No account comes twice on one path. It may in two branches, which gives a diamond. Payments
   * that run at once form rings. */
  #plan(tag: string, id: string, above: readonly string[]): Payment {
    const path = [...above, id];
    const other = () => this.#pick(accountIds.filter((one) => !path.includes(one)));
    const length = this.#pick([[1, 1, 2, 3], [0, 0, 1], [0]][above.length] ?? []);
    const gift = { to: this.#pick(accountIds), delayMillis: this.#pick([0, 0, 0, 700]) };
    return {
      tag,
      id,
      parts: Array.from({ length }, (_, at) => this.#plan(`${tag}.${at}`, other(), path)),
      isParallel: this.#pick([true, false]),
      isOptional: this.#pick([true, false]),
      gift: this.#pick([gift, undefined]),
      witness: above.length === 0 && this.#rng.below(8) === 0 ? other() : undefined,
    };
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#rng.below(items.length)] as Item;
  }
}

/** A tag with `$` has sent one with `>`, and one with `?` has set an alarm for one with `!`. */
function* wrongEffects(entries: readonly string[], paid: readonly string[]): Iterable<string> {
  const tags = entries.map((entry) => entry.replace(/@.*/, '').replace(/>.*/, '>'));
  const all = new Set(tags);
  for (const [tag, { length }] of Map.groupBy(tags, String)) {
    if (length > 1) yield `${tag} has counted ${length} times`;
    const partner = { $: '>', '>': '$', '?': '!', '!': '?' }[tag.slice(-1)];
    if (partner && !all.has(tag.slice(0, -1) + partner))
      yield `${tag} is stored without ${partner}`;
  }
  const noted = new Set(paid.map((key) => key.slice('paid/'.length)));
  for (const entry of noted.difference(new Set(entries)))
    yield `only the key of ${entry} is stored`;
  const isPayment = (entry: string) => /[.$]/.test(entry) && !entry.includes('>');
  for (const entry of entries.filter(isPayment)) {
    if (!noted.has(entry)) yield `${entry} is stored without its key`;
  }
}

function* wrongOrder(log: readonly string[]): Iterable<string> {
  const last = new Map<string, number>();
  for (const entry of log) {
    const [, from, number] = />(\w+ )(\d+)@/.exec(entry) ?? /^(\w+)#(\d+)[$?]?@/.exec(entry) ?? [];
    if (from === undefined || from.startsWith('keyed')) continue;
    if (Number(number) < (last.get(from) ?? 0)) yield `${entry} was overtaken`;
    last.set(from, Number(number));
  }
}

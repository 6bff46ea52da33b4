/**
 * Counters and transfers on entities, while programs are killed, paused, cut off and deployed,
 * servers lose writes and connections, leases end early, and messages are late or lost.
 *
 * - Each acknowledged call counts once, a call that has failed for sure does not count, and no call
 *   counts twice.
 * - The calls of one caller take effect in their order.
 * - No read goes back behind anything that was acknowledged or read before it began.
 * - In the end all money has arrived, although only alarms deliver it.
 *
 * SEED=7 runs one world, COUNT=500 many.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { QuorateError } from '../../../../src/base/errors.ts';
import { Rng } from '../../../../src/base/rng.ts';
import type { Entities, EntityContext } from '../../../../src/client/types/entity-shapes.ts';
import { asText } from '../../../../src/client/values.ts';
import { sample } from '../../../soak.ts';
import { type Program, Stage } from '../../../support/client/entity-stage.ts';
import { error } from '../../../support/client/world.ts';

/** A counter is the list of the calls that it has counted. */
interface Account {
  readonly counted: string[];
  balance: number;
}
interface Transfer {
  readonly to: string;
  readonly amount: number;
}
type Methods = {
  count(account: Account, tag: string, context: EntityContext): Promise<number>;
  /** Counts at another entity. */
  forward(account: Account, ask: { to: string; tag: string }): Promise<number>;
  send(account: Account, transfer: Transfer, context: EntityContext): void;
  receive(account: Account, amount: number, context: EntityContext): void;
  read(account: Account): Account;
};

const ids = ['ann', 'bob', 'cy', 'di', 'ed'];
const firstBalance = 100;
const participants = 'shards/entities/accounts//participant/';
const faultMillis = 40_000;

/** A world, with what its callers were told. */
class World extends Stage {
  readonly rng: Rng;
  readonly violations: string[] = [];
  /** For each call of `count`: where it has counted; null: unknown; 0: it has failed for sure. */
  readonly told = new Map<string, { id: string; position: number | null }>();
  /** The greatest count of each entity that any caller has seen. */
  readonly seen = new Map<string, number>();
  readonly totals = { acknowledged: 0, repeats: 0 };
  isFaulty = true;
  #number = 0;

  constructor(seed: number) {
    super();
    this.rng = new Rng(seed);
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.rng.between(0, items.length - 1)] as Item;
  }

  once(inAbout: number): boolean {
    return this.isFaulty && this.rng.between(1, inAbout) === 1;
  }

  /** Starts a program that hosts, and calls until the faults end. */
  launch(name: string): void {
    const program = this.start(name);
    const accounts = this.host(program);
    for (let loop = 0; loop < 2; loop++) void this.#work(program, accounts);
    // A caller of its own, because its reads would otherwise wait behind the program's writes.
    void this.#read(program, program.client.entities<Account, Methods>('accounts'));
  }

  host(program: Program): Entities<Methods> {
    const accounts: Entities<Methods> = program.client.entities<Account, Methods>('accounts', {
      load: ({ storage }) => ({
        counted: storage.get('counted') ?? [],
        balance: storage.get('balance') ?? firstBalance,
      }),
      methods: {
        count: async ({ counted }, tag, { storage }) => {
          storage.put('counted', counted.push(tag) > 0 && counted);
          if (this.once(5)) await program.sleep(this.rng.between(1, 100));
          if (this.once(15)) throw new Error('planned');
          return counted.length;
        },
        forward: (_, { to, tag }) => accounts.get(to).count(tag),
        send(account, transfer, { storage, setAlarm, callId }) {
          if (account.balance < transfer.amount) throw new Error('planned');
          account.balance -= transfer.amount;
          storage.put('balance', account.balance);
          storage.put(`owed/${callId}`, transfer);
          setAlarm(0);
        },
        receive(account, amount, { storage }) {
          account.balance += amount;
          storage.put('balance', account.balance);
        },
        read: (account) => account,
      },
      async alarm(_, { storage }) {
        for (const [idempotencyKey, { to, amount }] of storage.list<Transfer>('owed/')) {
          await accounts.get(to).receive(amount, { idempotencyKey });
          storage.delete(idempotencyKey);
        }
      },
      idleMillis: this.pick([300, 60_000, 60_000]),
      onError: () => {},
    });
    return accounts;
  }

  async #work(program: Program, accounts: Entities<Methods>): Promise<void> {
    while (this.isFaulty && !accounts.signal.aborted) {
      const id = this.pick(ids);
      const to = this.pick(ids.filter((other) => other !== id));
      const limits = { timeoutMillis: this.pick([300, 3000, 30_000]) };
      const entity = accounts.get(id);
      const count = () => this.#count(id, `${program.name}`, (tag) => entity.count(tag, limits));
      const step = this.pick<() => Promise<unknown>>([
        () => Promise.all([count(), count(), count()]),
        () => this.#count(to, 'forwarded', (tag) => entity.forward({ to, tag }, limits)),
        () => entity.send({ to, amount: this.rng.between(1, 40) }, limits),
      ]);
      const repeats = accounts.metrics().repeatsTotal;
      await step().catch((thrown) => assert.instance(thrown, QuorateError));
      this.totals.repeats += accounts.metrics().repeatsTotal - repeats;
      await program.sleep(this.rng.between(0, 300));
    }
  }

  /** Reads without waiting for the answers, which a former owner does not give. */
  async #read(program: Program, accounts: Entities<Methods>): Promise<void> {
    while (this.isFaulty && !accounts.signal.aborted) {
      const id = this.pick(ids);
      const least = this.seen.get(id) ?? 0;
      const check = ({ counted }: Account) => {
        if (counted.length < least) this.violations.push(`a read of ${id} has gone back`);
        this.#saw(id, counted.length);
      };
      accounts
        .get(id)
        .read(undefined, { timeoutMillis: 200 })
        .then(check, () => {});
      await program.sleep(100);
    }
  }

  async #count(id: string, caller: string, call: (tag: string) => Promise<number>): Promise<void> {
    const tag = `${caller} ${++this.#number}`;
    const told = { id, position: null as number | null };
    this.told.set(tag, told);
    try {
      told.position = await call(tag);
      this.#saw(id, told.position);
      this.totals.acknowledged += 1;
    } catch (thrown) {
      // A method that has failed may have made its calls, and so may a lost owner.
      const { code } = thrown as QuorateError;
      if (caller !== 'forwarded' && code !== 'TIMEOUT' && code !== 'DISCONNECTED')
        told.position = 0;
    }
  }

  #saw(id: string, count: number): void {
    this.seen.set(id, Math.max(count, this.seen.get(id) ?? 0));
  }
}

/** Runs one fault after another. */
async function breakThings(world: World): Promise<void> {
  const { clock, cluster, rng } = world;
  const delay = () =>
    world.once(25) ? world.pick([200, 1500, 6000, Number.POSITIVE_INFINITY]) : rng.between(0, 3);
  world.way = () => ({ thereMillis: delay(), backMillis: delay(), isDisconnected: world.once(40) });
  cluster.fate = () =>
    world.once(150) ? world.pick(['lost', 'mute', error('LEADER_CHANGED')] as const) : 'done';
  const operator = world.start('e').client;
  const slots = new Map([...'abc'].map((letter) => [letter, letter]));
  for (const name of slots.values()) world.launch(name);
  for (let life = 0; clock.monotonicMillis() < faultMillis; life++) {
    await clock.elapse(rng.between(200, 4000));
    const [letter, name] = world.pick([...slots]);
    const program = world.programs.get(name) as Program;
    const replace = () => world.launch(slots.set(letter, `${letter}${life}`).get(letter) as string);
    const millis = world.pick([500, 2500, 7000]);
    const faults = {
      kill: () => [program.kill(), replace()],
      deploy: () => [program.run(() => program.client.close()), replace()],
      pause: () => program.pause(millis),
      partition: () => program.cutOff(millis),
      restartOfServers: () => [...cluster.servers.keys()].map((address) => cluster.cut(address)),
      // As with a server whose clock runs fast. The owner learns of it only by its next renewal.
      earlyEnd: async () => {
        const watched = cluster.holdBack(`${letter}:1`);
        clock.after(2500, () => watched.resume(cluster.machine));
        const { keys } = await clock.until(operator.range({ prefix: participants }));
        const { lease } = keys.find(({ value }) => asText(value) === name) ?? {};
        if (lease !== undefined) cluster.apply({ op: 'revokeLease', tag: null, lease });
      },
    };
    await world.pick([...Object.values(faults), faults.earlyEnd])();
  }
  world.isFaulty = false;
}

function check(world: World, accounts: ReadonlyMap<string, Account>): void {
  const { violations, told } = world;
  for (const [id, { counted }] of accounts) {
    if (new Set(counted).size < counted.length) violations.push(`${id} has counted a call twice`);
    const last = new Map<string, number>();
    for (const [caller = '', number] of counted.map((tag) => tag.split(' '))) {
      const isLate = caller !== 'forwarded' && Number(number) < (last.get(caller) ?? 0);
      if (isLate) violations.push(`call ${number} of ${caller} was overtaken`);
      last.set(caller, Number(number));
    }
  }
  for (const [tag, { id, position }] of told) {
    const found = (accounts.get(id)?.counted.indexOf(tag) ?? -1) + 1;
    if ((position ?? found) !== found) violations.push(`${tag} is at ${found}, not ${position}`);
  }
  const money = accounts.values().reduce((sum, { balance }) => sum + balance, 0);
  if (money !== ids.length * firstBalance) violations.push(`the accounts have ${money}`);
}

test('calls count once and in order, no read goes back, and no money is lost', async () => {
  const count = Number(process.env['COUNT'] ?? sample(4, 30));
  const only = process.env['SEED'];
  const seeds = only ? [Number(only)] : Array.from({ length: count }, (_, at) => at + 1);
  for (const seed of seeds) {
    const world = new World(seed);
    const { clock } = world;
    await breakThings(world);
    await clock.elapse(40_000);
    // A new program reads what is stored, not what the others have in memory.
    for (const program of world.programs.values()) program.kill();
    const accounts = world.host(world.start('f'));
    const read = async (id: string) => [id, await accounts.get(id).read()] as const;
    check(world, new Map(await clock.until(Promise.all(ids.map(read)))));
    assert.equal(world.violations, [], `SEED=${seed}`);
    const { acknowledged, repeats } = world.totals;
    assert.ok(acknowledged > 20 && repeats > 20, `SEED=${seed}: ${acknowledged}, ${repeats}`);
  }
});

test.run();

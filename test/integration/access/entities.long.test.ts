/**
 * The permissions `call` and `host` at a real server: they are all that a set needs, and a user who
 * may call one method runs no other.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { namesOf } from '../../../src/addons/entities/names.ts';
import { type Reply, receiptRequest } from '../../../src/addons/entities/protocol.ts';
import type { EntityContext, QuorateError } from '../../../src/index.ts';
import { type Client, connect } from '../../../src/service/client/connect.ts';
import { encodeValue } from '../../../src/service/client/support/structured.ts';
import { password, type Stage, withStage } from '../../support/access/stage.ts';
import { errorOf } from '../../support/caught-errors.ts';
import { CommandStage, closeStages, runWith } from '../../support/cli/command-stage.ts';
import { eventually } from '../../support/process/eventually.ts';

const printer = new CommandStage();
test.after(closeStages);

const balanceIn = ({ storage }: EntityContext) => storage.get<number>('balance') ?? 0;

const methods = {
  balance: (_: object, __: undefined, context: EntityContext) => balanceIn(context),
  deposit: (_: object, amount: number, context: EntityContext) =>
    context.storage.put('balance', balanceIn(context) + amount),
  depositLater(_: object, amount: number, { storage, setAlarm }: EntityContext) {
    storage.put('later', amount);
    setAlarm(0);
  },
};

const alarm = (state: object, context: EntityContext) =>
  methods.deposit(state, context.storage.get<number>('later') ?? 0, context);

/** On a busy machine, a host with the usual lease would lose its entities. */
const hosting = { load: () => ({}), ttlMillis: 60_000 };

const accountsOf = (client: Client) => client.entities<object, typeof methods>('accounts');

/** Runs a command as the operator. @returns what it has printed */
async function command({ operator }: Stage, line: string): Promise<string> {
  return (await printer.run(() => runWith(operator, line))).join('\n');
}

/** Adds a user with a role of its name, and connects. @param grants as they follow the role */
async function userWith(stage: Stage, user: string, ...grants: string[]): Promise<Client> {
  await stage.addUser(user, []);
  for (const grant of grants) assert.is(await command(stage, `role grant ${user} ${grant}`), '');
  const join = grants.some((grant) => /^(host|readwrite)/.test(grant));
  return await connect({ targets: [stage.address], user, password, join });
}

/** Runs the commands that a refusal ends with. */
async function paste(stage: Stage, { message }: { readonly message: string }): Promise<void> {
  const line = /run: (quorate [^;]+)/.exec(message)?.[1];
  assert.ok(line, message);
  for (const one of line.split(' && ')) {
    assert.is(await command(stage, one.replace('quorate ', '')), '');
  }
}

async function hostAccounts(client: Client, errors: unknown[] = []) {
  const onError = (error: unknown) => void errors.push(error);
  const accounts = client.entities('accounts', { ...hosting, methods, alarm, onError });
  await accounts.ready();
  return accounts;
}

/** Hosts a set whose methods use an account in each way. */
async function hostCarts(client: Client) {
  const account = accountsOf(client).get('ann');
  const carts = client.entities('carts', {
    ...hosting,
    methods: {
      look: () => account.balance(),
      nest: () => account.deposit(1),
      alone: () => account.deposit(10, { commitAlone: true }),
      sendDeposit: (_: object, __: undefined, { send }: EntityContext) =>
        send(account).deposit(100),
      sendBalance: (_: object, __: undefined, { send }: EntityContext) => send(account).balance(),
    },
  });
  await carts.ready();
  return carts.get('1');
}

async function assertDenied(call: PromiseLike<unknown>, text: string): Promise<QuorateError> {
  const error = await errorOf(Promise.resolve(call));
  assert.is(error.code, 'PERMISSION_DENIED', error.message);
  assert.ok(error.message.includes(text), error.message);
  return error;
}

test('call and host are all that calls, alarms, idempotency keys and sends need', () =>
  withStage({}, async (stage) => {
    const errors: unknown[] = [];
    await using bank = await userWith(stage, 'bank', 'host accounts --on entities');
    await using app = await userWith(stage, 'app', 'call --prefix acc --on entities');
    const grants = ['host carts --on entities', 'call accounts --on entities'];
    await using shop = await userWith(stage, 'shop', ...grants);
    await hostAccounts(bank, errors);
    const cart = await hostCarts(shop);
    const account = accountsOf(app).get('ann');
    for (const _ of [1, 2]) await account.deposit(1000, { idempotencyKey: 'once' });
    assert.is(await cart.look(), 1000);
    await Promise.all([account.depositLater(2000), cart.alone(), cart.sendDeposit()]);
    await eventually('the alarm and the send', async () => (await account.balance()) === 3110);

    await paste(stage, await assertDenied(cart.nest(), 'grant shop host accounts --on entities'));
    await cart.nest();
    assert.equal([await account.balance(), errors], [3111, []]);
    await assertDenied(app.put('entities/accounts//data/ann/balance', '1'), 'may not host');
    await assertDenied(app.get('entities/accounts//data/ann/balance'), 'may not host');
  }));

test('a user who may call one method runs no other, alone or among its calls', () =>
  withStage({}, async (stage) => {
    // The host has the permissions of 0.3.0.
    await using bank = await userWith(
      stage,
      'bank',
      'readwrite entities/accounts --on shards',
      'readwrite entities/accounts// --on topics',
      'readwrite --prefix entities/accounts//',
    );
    await (await hostAccounts(bank)).get('ann').deposit(5);
    await using app = await userWith(stage, 'app', 'call accounts --on entities --methods balance');
    const account = accountsOf(app).get('ann');
    const advice = 'quorate role grant app call accounts --on entities --methods deposit';
    for (const _ of ['on the topic of the set', 'on the topic of a method']) {
      const calls = [account.balance(), account.deposit(1), account.balance(), account.balance()];
      const ends = await Promise.allSettled(calls);
      const seen = ends.map((end) => ('value' in end ? end.value : end.reason.code));
      assert.equal(seen, [5, 'PERMISSION_DENIED', 5, 5]);
    }
    await paste(stage, await assertDenied(account.deposit(1, { idempotencyKey: 'k' }), advice));
    await account.deposit(2);
    assert.is(await account.balance(), 7);

    await command(stage, 'role revoke app accounts --on entities --methods deposit');
    await assertDenied(account.deposit(1), 'the user "app" may not call "deposit"');
    assert.is(await account.balance(), 7);
  }));

test('a message on the topic of one method runs no other', () =>
  withStage({}, async (stage) => {
    const accounts = await hostAccounts(stage.operator);
    await using app = await userWith(stage, 'app', 'call accounts --on entities --methods balance');
    await using shards = app.shards('entities/accounts', { count: 256 });
    const { value: owner, token } = await shards.awaitOwner('ann');
    const topic = 'entities/accounts//call/balance';
    const { host, now } = await app.call<Reply>(owner, topic, receiptRequest);
    const call = { argument: encodeValue(1, ''), keepMillis: 1000, notAfter: now + 60_000 };
    let attempt = 0;
    const requestWith = (fields: object) => {
      attempt += 1;
      const numbers = { attempt, call: 2 * attempt, token };
      return { ...receiptRequest, ...call, ...numbers, id: 'ann', caller: 'c', host, ...fields };
    };
    const ask = (fields: object) => app.call<Reply>(owner, topic, requestWith(fields));
    assert.ok('result' in (await ask({ method: 'balance' })));
    for (const fields of [
      { method: 'deposit' },
      { method: 'balance', hiddenMethod: 'deposit' },
      { method: 'balance', more: [{ ...call, call: 100, method: 'deposit' }] },
    ]) {
      const reply = await ask(fields);
      assert.is('failed' in reply && reply.failed.code, 'PERMISSION_DENIED');
    }
    assert.is((await errorOf(app.call(owner, topic, { notices: [] }))).code, 'HANDLER_FAILED');
    for (const other of ['entities/accounts//', 'entities/accounts//call/deposit']) {
      await assertDenied(app.call(owner, other, requestWith({ method: 'deposit' })), 'may not');
      await assertDenied(app.broadcast(other, requestWith({ method: 'deposit' })), 'may not');
    }
    assert.is(await accounts.get('ann').balance(), 0);
  }));

test('a host that may call one method of another set runs no other by calls or sends', () =>
  withStage({}, async (stage) => {
    const account = (await hostAccounts(stage.operator)).get('ann');
    const grants = ['host carts --on entities', 'call accounts --on entities --methods balance'];
    await using shop = await userWith(stage, 'shop', ...grants);
    const cart = await hostCarts(shop);
    assert.is(await cart.look(), 0);
    await cart.sendBalance();
    for (const call of [cart.nest, cart.alone]) {
      assert.match((await errorOf(call())).message, 'may not call "deposit"');
    }
    const refusal = await assertDenied(cart.sendDeposit(), '--methods deposit');
    assert.is(await account.balance(), 0);

    await paste(stage, refusal);
    const held = await errorOf(cart.nest());
    assert.match(held.message, /needs commitAlone, .* grant shop host accounts --on entities$/);
    await Promise.all([cart.alone(), cart.sendDeposit()]);
    await eventually('the send', async () => (await account.balance()) === 110);
    await paste(stage, held);
    await cart.nest();
    assert.is(await account.balance(), 111);
  }));

test('a key in the inbox runs only the method that it names, at the owner of its entity', () =>
  withStage({}, async (stage) => {
    const errors: unknown[] = [];
    const account = (await hostAccounts(stage.operator, errors)).get('ann');
    const grant = 'call accounts --on entities --methods balance,depositLater';
    await using app = await userWith(stage, 'app', grant);
    await using shop = await userWith(stage, 'shop', grant, 'host carts --on entities');
    await using shards = shop.shards('entities/accounts', { count: 256 });
    const { inbox } = namesOf('accounts');
    const shard = shards.shardOf('ann');
    const keyOf = (end: string, at = shard, id = 'ann') => inbox.key(at, 0, `${id}/me/${end}`);
    const rowOf = (method: string) =>
      encodeValue({ method, argument: encodeValue(1, ''), failures: 0 }, '');
    await assertDenied(app.put(keyOf('1:balance'), rowOf('balance')), 'may not host');
    for (const key of [keyOf('1:deposit'), keyOf('1'), keyOf('1:balance', shard, '%ff')]) {
      await assertDenied(shop.put(key, rowOf('deposit')), 'may not');
    }
    await assertDenied(shop.delete({ prefix: inbox.prefix }), 'may not');
    await shop.put(keyOf('1:balance'), rowOf('deposit'));
    await shop.put(keyOf('2:balance'), Uint8Array.of(0xd9));
    await shop.put(keyOf('3:depositLater', (shard + 1) % 256), rowOf('depositLater'));
    await eventually('the end of all three', () => errors.length === 3);
    for (const error of errors) assert.match((error as Error).message, 'is no valid send');
    assert.equal((await stage.operator.range({ prefix: 'entities/accounts//' })).keys, []);
    assert.is(await account.balance(), 0);
  }));

test('the requests of an operator need host', () =>
  withStage({}, async (stage) => {
    await using bank = await userWith(stage, 'bank', 'host accounts --on entities');
    const account = (await hostAccounts(bank)).get('ann');
    await account.deposit(5);
    const requestsOf = (client: Client) => [
      () => client.showEntity('accounts', 'ann'),
      () => client.listEntities('accounts'),
      () => client.cancelEntity('accounts', 'ann'),
      () => client.ringEntity('accounts', 'ann'),
      () => client.reloadEntity('accounts', 'ann'),
      () => client.dropSends('accounts', 'ann', 'deposit'),
      () => client.deleteEntity('accounts', 'ann'),
    ];
    const callers = [
      ['call accounts --on entities'],
      ['call --all --on entities'],
      ['call accounts --on entities --methods balance'],
      ['read --prefix entities/ --on shards', 'write --prefix entities/ --on topics'],
    ];
    for (const [number, grants] of callers.entries()) {
      await using caller = await userWith(stage, `app${number}`, ...grants);
      for (const request of requestsOf(caller)) await assertDenied(request(), 'host accounts');
    }
    assert.is(await account.balance(), 5);
    await using keeper = await userWith(stage, 'keeper', 'host accounts --on entities');
    for (const request of requestsOf(keeper)) await request();
    assert.is(await account.balance(), 0);
  }));

test('what a host stores and sends counts towards the limit of its user', () =>
  withStage({}, async (stage) => {
    const grants = ['host carts --on entities', 'call accounts --on entities'];
    await using shop = await userWith(stage, 'shop', ...grants);
    await command(stage, 'user limit shop --stored-bytes 1MB');
    const stored = async () => {
      const { users } = await stage.operator.auth({});
      return users.find(({ name }) => name === 'shop')?.storedBytes ?? 0;
    };
    const keys = ['entities/carts//data/1/a', namesOf('accounts').inbox.key(0, 0, 'a/b/1:deposit')];
    for (const key of keys) {
      const before = await stored();
      await shop.put(key, 'x'.repeat(1000));
      assert.ok((await stored()) >= before + 1000, key);
    }
  }));

test('the refusal of a user without a role has all the commands that it needs', () =>
  withStage({}, async (stage) => {
    await hostAccounts(stage.operator);
    await using app = await userWith(stage, 'app');
    await stage.change({ kind: 'deleteRole', role: 'app' });
    const text = 'the user "app" may not use the entities "accounts"';
    await paste(stage, await assertDenied(accountsOf(app).get('ann').balance(), text));
    assert.is(await accountsOf(app).get('ann').balance(), 0);
  }));

test('a program that may not host or take part reports that, although nothing awaits it', () =>
  withStage({}, async (stage) => {
    const others = [[], ['call accounts --on entities', 'read rooms --on shards']];
    for (const [number, grants] of others.entries()) {
      await using shop = await userWith(stage, `shop${number}`, 'host a --on entities', ...grants);
      const errors: string[] = [];
      const onError = (error: unknown) => void errors.push((error as Error).message);
      shop.entities('accounts', { ...hosting, methods, onError });
      shop.shards('rooms', { count: 2, onError }, () => {});
      await eventually('both refusals', () => errors.length >= 2);
      const [ofShards = '', ofEntities = '', ...more] = errors.sort();
      assert.match(ofShards, /run: quorate role grant ROLE readwrite rooms --on shards$/);
      assert.match(ofEntities, /host.* run: quorate role grant shop\d \w+ accounts --on entities$/);
      assert.equal(more, []);
    }
  }));

test('the list of sets names the grant that it needs', () =>
  withStage({}, async (stage) => {
    await using bank = await userWith(stage, 'bank', 'host accounts --on entities');
    await hostAccounts(bank);
    const { message } = await assertDenied(bank.entitySets(), 'ROLE host --all --on entities');
    await paste(stage, { message: message.replace('ROLE', 'bank') });
    assert.is((await bank.entitySets())[0]?.name, 'accounts');
  }));

test('the command lists and revokes these permissions, and refuses those that mean nothing', () =>
  withStage({}, async (stage) => {
    await stage.addUser('app', []);
    const grant = (rest: string) => command(stage, `role grant app ${rest}`);
    const listed = async () => (await command(stage, 'role list')).replace(/ +/g, ' ').split('\n');
    await grant('call orders --on entities --methods a,b');
    await grant('host orders --on entities');
    await grant('call orders --on entities');
    await grant('call orders2 --on entities');
    assert.equal((await listed()).slice(1), [
      'app host entities name orders',
      'app call entities name orders',
      'app call entities name orders method a',
      'app call entities name orders method b',
      'app call entities name orders2',
    ]);
    await command(stage, 'role revoke app orders --on entities');
    for (const [rest, error] of [
      ['read orders --on entities', 'grant call or host'],
      ['call orders', 'call is only for entities: add --on entities'],
      ['host orders --on entities --methods a', 'a host runs all methods'],
      ['call orders --on entities --methods a,', 'one line of text'],
      ['call orders//a --on entities', 'has no //'],
      ['read orders --methods a', '--methods needs --on entities'],
      [`call orders --on entities --methods ${'a'.repeat(240)}`, 'bytes too long'],
    ] as const) {
      assert.match(await grant(rest), error);
    }
    assert.equal((await listed()).slice(1), ['app call entities name orders2']);
  }));

test.run();

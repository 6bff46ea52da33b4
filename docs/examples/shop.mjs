/**
 * Orders that are paid from accounts. A checkout is one transaction: the withdrawal, the order's
 * status, the event and the sends are stored together, or not at all.
 *
 *   node docs/examples/shop.mjs
 */

import { setTimeout as pause } from 'node:timers/promises';
import { connect } from 'quorate';

await using client = await connect({ join: true });

const accounts = client.entities('accounts', {
  load: ({ storage }) => ({ balance: storage.get('balance') ?? 100 }),
  methods: {
    balance: (account) => account.balance,
    withdraw(account, amount, { storage }) {
      if (amount > account.balance) throw new Error('not enough money');
      account.balance -= amount;
      storage.put('balance', account.balance);
    },
    deposit(account, amount, { storage }) {
      account.balance += amount;
      storage.put('balance', account.balance);
    },
  },
});

/** @type {import('quorate').Entities<any>} */
const orders = client.entities('orders', {
  load: () => ({}),
  methods: {
    status: (_order, _nothing, { storage }) => storage.get('status'),
    async checkout(_order, { user, total, item }, { id, storage, send, also }) {
      await accounts.get(user).withdraw(total);
      if (item !== 'tea') throw new Error(`${item} is sold out`);
      storage.put('status', 'paid');
      send(accounts.get('shop')).deposit(total);
      send(orders.get(id), { delayMillis: 500 }).ship();
      also([{ append: `${id} is paid`, stream: 'events' }]);
    },
    ship: (_order, _nothing, { storage }) => storage.put('status', 'shipped'),
  },
});

const user = crypto.randomUUID();
const order = orders.get(crypto.randomUUID());
for (const item of ['coffee', 'tea']) {
  await order.checkout({ user, total: 30, item }).then(
    () => console.log(`${item} is paid`),
    (/** @type {any} */ error) => console.log(error.cause?.message ?? error.message),
  );
  console.log(`the account has ${await accounts.get(user).balance()}`);
}
while ((await order.status()) !== 'shipped') await pause(100);
console.log('the order is shipped');

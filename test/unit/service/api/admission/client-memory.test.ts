/**
 * Random clients use a small budget as front ends do. It keeps its limits, and wakes all who wait.
 * Source: docs/adr/0030.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import {
  type Account,
  ClientMemory,
} from '../../../../../src/service/api/admission/client-memory.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const budgetBytes = 16 * 2 ** 20;

/** The stated slack: of each half for each connection, and one message. */
const guaranteedBytes = 16 * 1024;
const messageBytesMax = 2 ** 20;

/** A connection, and what it believes to have. */
class Client {
  readonly account: Account;
  readonly held: number[] = [];
  readonly kept: number[] = [];
  waiting = 0;
  isClosed = false;

  constructor(memory: ClientMemory) {
    this.account = memory.open(() => this.close());
  }

  receive(bytes: number): void {
    const hold = (): void => {
      this.account.reserve(bytes);
      this.held.push(bytes);
      this.waiting -= 1;
    };
    this.waiting += 1;
    if (this.account.hasRoom(bytes)) hold();
    else this.account.wait(bytes, hold);
  }

  act(rng: Rng): void {
    const { account, held, kept } = this;
    const bytes = 1 + rng.below(messageBytesMax >> rng.below(10));
    const dice = rng.below(100);
    if (dice < 35) this.receive(bytes);
    else if (dice < 70) kept.push(account.tryReserveKept(bytes) ? bytes : 0);
    else if (dice < 80) account.release(held.shift() ?? 0);
    else if (dice < 85) account.releaseKept(kept.shift() ?? 0);
    else if (dice < 98) account.authenticate();
    else this.close();
  }

  close(): void {
    this.isClosed = true;
    this.account.close();
  }
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

function checkLimits(memory: ClientMemory, clients: readonly Client[], seed: number): void {
  for (const isAuthenticated of [true, false]) {
    const own = clients.filter(({ account }) => account.isAuthenticated === isAuthenticated);
    const half = (budgetBytes * (isAuthenticated ? 7 : 1)) / 16;
    const above = (bytes: readonly number[]) => Math.max(0, sum(bytes) - guaranteedBytes);
    const held = sum(own.map((client) => above(client.held)));
    const kept = sum(own.map((client) => above(client.kept)));
    assert.ok(held <= half + messageBytesMax, `seed ${seed}: ${held} bytes are in transit`);
    assert.ok(kept <= half, `seed ${seed}: ${kept} bytes are kept`);
  }
  assert.is(memory.usage().used, sum(clients.map(({ held, kept }) => sum(held) + sum(kept))));
}

function run(seed: number): void {
  const [rng, clock] = [new Rng(seed), new FakeClock()];
  const memory = new ClientMemory(clock, budgetBytes);
  let clients: Client[] = [];
  for (let step = 0; step < 3000; step++) {
    if (clients.length === 0 || rng.below(10) === 0) clients.push(new Client(memory));
    // Mostly the newest ones act, so the others keep what they have.
    const among = rng.below(4) === 0 ? clients.length : Math.min(3, clients.length);
    clients.at(-1 - rng.below(among))?.act(rng);
    clock.settle();
    clock.pass(seed % 2 === 0 ? 0 : rng.below(50));
    clients = clients.filter(({ isClosed }) => !isClosed);
    if (step % 10 === 0) checkLimits(memory, clients, seed);
  }
  while (clients.some(({ held }) => held.length > 0)) {
    for (const { account, held } of clients) account.release(sum(held.splice(0)));
    clock.settle();
  }
  assert.is(sum(clients.map(({ waiting }) => waiting)), 0, `seed ${seed}: someone still waits`);
  for (const client of clients) client.close();
  clock.pass(1000);
  assert.equal([memory.usage().used, clock.waiting], [0, 0]);
}

test('the budget keeps its limits, wakes all who wait, and gets everything back', () => {
  for (let seed = 1; seed <= 20; seed++) run(seed);
});

test.run();

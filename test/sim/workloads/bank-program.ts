/**
 * One life of a program that hosts and calls the bank of test/support/client/bank.ts, with the real
 * library on a simulated machine. Beside the faults of the network, its messages can be lost or
 * late, and it can learn late of new owners.
 */

import { takes } from '../../../src/addons/entities/arguments.ts';
import { EntitySet } from '../../../src/addons/entities/entity-set.ts';
import type { Entities } from '../../../src/addons/entities/entity-shapes.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import type { KeyCalls } from '../../../src/service/client/calls/key-calls.ts';
import { type Client, createClient } from '../../../src/service/client/client.ts';
import { ClientCore } from '../../../src/service/client/core.ts';
import type { Program } from '../../../src/service/client/fleet/program.ts';
import { resolveOptions } from '../../../src/service/client/options.ts';
import type { FleetDeps } from '../../../src/service/client/support/fleet.ts';
import { type BankMethods, bankOf } from '../../support/client/bank.ts';
import type { Ledger } from '../../support/client/bank-ledger.ts';
import { simDialer } from '../env/sim-dialer.ts';
import type { SimProcess } from '../env/sim-process.ts';
import type { World } from '../world.ts';

/** What the programs of one world share. */
export interface BankWorld {
  readonly world: World;
  readonly ledger: Ledger;
  readonly isFaulty: boolean;
  /** Called when a method crashes its program. */
  crash(program: BankProgram): void;
}

export class BankProgram {
  readonly process: SimProcess;
  /** The number of its machine. */
  readonly host: number;
  readonly client: Client;
  /** All its notices are lost until this time of the world, milliseconds. */
  muteUntil = 0;
  /** It gets no events of its watches until this time of the world, milliseconds. */
  blindUntil = 0;
  readonly #bank: BankWorld;
  readonly #rng: Rng;
  readonly #core: ClientCore;
  #set: EntitySet | null = null;
  #runs = 0;

  constructor(bank: BankWorld, number: number, seed: number) {
    const { world } = bank;
    this.#bank = bank;
    this.#rng = new Rng(seed);
    this.host = 200 + number;
    this.process = world.newProcess(`p${number}`);
    const join = { label: this.process.name };
    // The short time limit leaves commits in doubt.
    const timeoutMillis = this.#pick([600, 5000]);
    const settings = resolveOptions({ targets: world.addresses(), timeoutMillis, join });
    const dialer = simDialer(this, world.network, 1e6);
    const rng = new Rng(this.#rng.uint32());
    this.#core = new ClientCore(settings, { dialer, clock: this.process, rng });
    this.client = createClient(this.#core);
    this.#disturb(this.#core.program);
  }

  /** Begins to host, and to call until the faults end. */
  start(): void {
    const accounts = () => this.#set as Entities<unknown> as Entities<BankMethods>;
    const unique = () => `${this.process.name}-${++this.#runs}`;
    const definition = takes.entities.options({
      ...(bankOf({
        accounts,
        unique,
        misbehave: (hasCalled) => this.#misbehave(hasCalled),
      }) as never as { load: () => never; methods: Record<string, never> }),
      ttlMillis: 2000,
      runMillisMax: 4000,
      idleMillis: this.#pick([300, 60_000]),
      onError: () => {},
    });
    this.run(() => {
      this.#set = new EntitySet('bank', definition, this.#deps());
      void this.#call(accounts(), this.process.name);
    });
  }

  /** Makes these calls of the ledger after a time. */
  callLater(millis: number, calls: 'writeAll' | 'lookAtAll'): void {
    const accounts = this.#set as Entities<unknown> as Entities<BankMethods> | null;
    if (accounts === null) return;
    this.process.after(millis, () => this.#bank.ledger[calls](accounts, this.process.name));
  }

  run(work: () => unknown): void {
    const { scheduler } = this.#bank.world;
    scheduler.at(scheduler.nowMillis, this.process, work);
  }

  /** Stops in order. */
  close(): void {
    this.run(async () => {
      await Promise.all([this.#set?.stop()]);
      await this.client.close();
      this.kill(false);
    });
  }

  kill(isDark: boolean): void {
    if (!this.process.isUp) return;
    this.process.end();
    this.#bank.world.network.processEnded(this.process, isDark);
  }

  async #call(accounts: Entities<BankMethods>, caller: string): Promise<void> {
    while (this.#bank.isFaulty && !accounts.signal.aborted) {
      void this.#bank.ledger.act(accounts, caller);
      await this.#sleep(this.#rng.below(900));
    }
  }

  async #misbehave(hasCalled: boolean): Promise<void> {
    const once = (inAbout: number) => this.#bank.isFaulty && this.#rng.below(inAbout) === 0;
    if (once(8)) await this.#sleep(this.#pick([2, 2, 20, 350]));
    if (hasCalled && once(25)) {
      // The held entities give up, and the commit comes all the same.
      this.muteUntil = this.#now + 2400;
      await this.#sleep(2400);
    }
    if (once(hasCalled ? 5 : 15)) throw new Error('planned');
    if (once(600)) await new Promise(() => {});
    if (once(hasCalled ? 100 : 600)) await new Promise(() => this.#bank.crash(this));
  }

  #deps(): FleetDeps {
    const never = new AbortController().signal;
    const client = this.client as unknown as FleetDeps['keys' | 'leases' | 'streams'];
    const watch = (options: Parameters<KeyCalls['watch']>[0]) =>
      this.#late(this.client.watch(options));
    const parts = { keys: { ...client, watch }, leases: client, streams: client };
    return {
      ...(parts as unknown as FleetDeps),
      core: this.#core,
      closing: never,
      cluster: () => never,
    };
  }

  async *#late<Item>(items: AsyncIterable<Item>): AsyncIterable<Item> {
    for await (const item of items) {
      if (this.#now < this.blindUntil) await this.#sleep(this.blindUntil - this.#now);
      yield item;
    }
  }

  /** Loses and delays messages and replies, as `call` and `request` may. */
  #disturb(program: Program): void {
    const call = program.call.bind(program);
    program.call = async <Reply>(...[name, topic, data, limits]: Parameters<typeof call>) => {
      const fate = this.#bank.isFaulty ? this.#rng.below(80) : -1;
      const isMuted = this.#now < this.muteUntil && 'notices' in Object(data);
      if (!isMuted && fate !== 0 && fate !== 1) return call<Reply>(name, topic, data, limits);
      const copy = structuredClone(data);
      const send = () => void call(name, topic, copy, limits).catch(() => {});
      if (!isMuted) this.process.after(fate === 0 ? 0 : this.#pick([150, 1200]), send);
      await this.#sleep(limits?.timeoutMillis ?? 0);
      throw new Error('the message or its reply was lost');
    };
    const request = program.request.bind(program);
    program.request = <Reply>(...[name, topic, data, left]: Parameters<typeof request>) => {
      const fate = this.#bank.isFaulty ? this.#rng.below(80) : -1;
      if (fate !== 0 && fate !== 1) return request<Reply>(name, topic, data, left);
      const copy = structuredClone(data);
      const send = () => void call(name, topic, copy).catch(() => {});
      this.process.after(fate === 0 ? 0 : this.#pick([150, 1200]), send);
      this.process.after(0, left);
      const { promise, reject } = Promise.withResolvers<Reply>();
      return { answer: promise, cancel: () => reject(new Error('the reply was lost')) };
    };
  }

  get #now(): number {
    return this.#bank.world.scheduler.nowMillis;
  }

  #sleep(millis: number): Promise<void> {
    return new Promise((done) => this.process.after(millis, done));
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#rng.below(items.length)] as Item;
  }
}

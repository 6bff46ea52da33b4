/**
 * Programs for tests of entities: real clients of a cluster in memory, in virtual time. Each has a
 * server of its own, so that it can be cut off alone. Their messages go through a network that
 * keeps the promises of `call`, and that a test can make delay and lose them.
 */

import type { Request } from '../../../src/addons/entities/protocol.ts';
import type { Clock } from '../../../src/core/base/clock.ts';
import { QuorateError } from '../../../src/core/base/errors.ts';
import type { ClientDialer } from '../../../src/core/transport/transport.ts';
import { type Client, createClient } from '../../../src/service/client/client.ts';
import { ClientCore } from '../../../src/service/client/core.ts';
import type { SentCall } from '../../../src/service/client/fleet/sends.ts';
import { Workload } from '../../../src/service/client/fleet/workload.ts';
import { resolveOptions } from '../../../src/service/client/options.ts';
import { decodeValue, encodeValue } from '../../../src/service/client/support/structured.ts';
import type { MessageHandler } from '../../../src/service/client/types/fleet-shapes.ts';
import { world } from './world.ts';

/** What becomes of a message: how long it and its reply take (Infinity: lost), and whether its
 * sender is told at once that the connection has ended. */
export interface Way {
  readonly thereMillis?: number;
  readonly backMillis?: number;
  readonly isDisconnected?: boolean;
}

/** The part of a client's program that entities use. */
interface Messaging {
  handle(topic: string, handler: MessageHandler): () => void;
  call(
    name: string,
    topic: string,
    data: unknown,
    limits: { readonly timeoutMillis: number },
  ): Promise<unknown>;
  request(name: string, topic: string, data: unknown, left: () => void): SentCall<unknown>;
  readonly unreachableMillis: number;
  readonly workload: Workload;
}

/** One life of a program. */
export class Program {
  readonly name: string;
  readonly client: Client;
  readonly handlers = new Map<string, MessageHandler>();
  user: string | null = null;
  /** Stands still while the program is paused, but shows the true time. */
  readonly clock: Clock;
  isAlive = true;
  readonly #stage: Stage;
  readonly #address: string;
  /** What has become due during a pause; null: the program runs. */
  #held: (() => void)[] | null = null;

  constructor(stage: Stage, name: string, address: string, seed: number) {
    const { clock, cluster } = stage;
    [this.name, this.#stage, this.#address] = [name, stage, address];
    this.clock = {
      monotonicMillis: () => clock.monotonicMillis(),
      wallMillis: () => clock.wallMillis(),
      afterTurn: (then) => clock.afterTurn(() => this.run(then)),
      atTurnEnd: (step, isUrgent) => clock.atTurnEnd(() => this.run(step), isUrgent),
      after: (millis, then) => {
        let isCancelled = false;
        const timer = clock.after(millis, () => this.run(() => isCancelled || then()));
        const cancel = () => {
          isCancelled = true;
          timer.cancel();
        };
        return { cancel };
      },
    };
    const dialer: ClientDialer = {
      dial: (to, signal) =>
        to === address && this.isAlive ? cluster.dial(to, signal) : Promise.reject(new Error('no')),
      stop: async () => {},
    };
    const settings = resolveOptions({ targets: [address], preferLeader: false });
    const core = new ClientCore(settings, { ...cluster.deps(seed), clock: this.clock, dialer });
    const messaging: Messaging = {
      handle: (topic, handler) => {
        this.handlers.set(topic, handler);
        return () => void this.handlers.delete(topic);
      },
      call: (to, topic, data, { timeoutMillis }) => {
        const { answer, cancel } = this.#request(to, topic, data, () => {});
        const timer = this.clock.after(timeoutMillis, cancel);
        return answer.finally(() => timer.cancel());
      },
      request: (...request) => this.#request(...request),
      workload: new Workload(this.clock),
      get unreachableMillis() {
        return stage.unreachableMillis(name);
      },
    };
    Object.defineProperties(core, { program: { value: messaging }, name: { value: name } });
    this.client = createClient(core);
  }

  /** Runs code as this program: now, after its pause, or never. */
  run(code: () => unknown): void {
    if (this.#held !== null) this.#held.push(code);
    else if (this.isAlive) code();
  }

  sleep(millis: number): Promise<void> {
    return new Promise((done) => this.clock.after(millis, done));
  }

  kill(): void {
    this.isAlive = false;
    this.#stage.cluster.cut(this.#address);
  }

  /** Stops its timers, its messages and all that it sends to its server. */
  pause(millis: number): void {
    if (this.#held !== null) return;
    const held: (() => void)[] = [];
    this.#held = held;
    this.#stage.clock.after(millis, () => {
      this.#held = null;
      for (const code of held) this.run(code);
    });
  }

  /** Cuts it off from the cluster. Its messages still arrive. */
  cutOff(millis: number): void {
    const { clock, cluster } = this.#stage;
    cluster.kill(this.#address);
    clock.after(millis, () => cluster.revive(this.#address));
  }

  #request(...[to, topic, data, left]: Parameters<Messaging['request']>) {
    const { clock, programs } = this.#stage;
    const { promise, resolve, reject } = Promise.withResolvers();
    const copy = (value: unknown) => decodeValue(encodeValue(value, 'data'));
    const fail = (code: 'TIMEOUT' | 'DISCONNECTED') => () =>
      reject(new QuorateError(code, `${code} in the test's network`));
    const sent = copy(data) as Request;
    const { thereMillis = 1, backMillis = 1, isDisconnected } = this.#stage.way(sent, this.name);
    const after = (millis: number, program: Program | undefined, code: () => unknown) =>
      Number.isFinite(millis) && clock.after(millis, () => program?.run(code));
    const receiver = programs.get(to);
    after(this.isAlive ? thereMillis : Number.NaN, receiver, async () => {
      const handler = receiver?.handlers.get(topic);
      if (handler === undefined) {
        const error = new QuorateError('NOT_FOUND', `${to} has no handler of "${topic}"`);
        return after(backMillis, this, () => reject(error));
      }
      const reply = copy(await handler(sent, this.name, this.user));
      return receiver?.run(() => after(backMillis, this, () => resolve(reply)));
    });
    if (isDisconnected) this.clock.after(0, fail('DISCONNECTED'));
    left();
    return { answer: promise, cancel: fail('TIMEOUT') };
  }
}

/** A cluster and its programs. */
export class Stage {
  readonly #addresses = [...'abcdef'].map((name) => `${name}:1`);
  readonly #world = world(this.#addresses);
  readonly clock = this.#world.clock;
  readonly cluster = this.#world.cluster;
  /** The latest life of each program. */
  readonly programs = new Map<string, Program>();
  way: (request: Request, from: string) => Way = () => ({});
  /** For how long a program believes that no caller can reach it. */
  unreachableMillis: (name: string) => number = () => 0;
  #lives = 0;

  /** @param name a letter from a to f, which chooses the server, and anything after it */
  start(name: string): Program {
    const program = new Program(this, name, `${name[0]}:1`, ++this.#lives);
    this.programs.set(name, program);
    return program;
  }
}

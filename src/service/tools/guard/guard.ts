/**
 * Starts the guard (guard-main.ts), and sends it the orders for all commands of this process. If
 * the guard is killed, a new one gets these orders.
 *
 * Invariant: if no guard can be started, this process kills its commands itself.
 */

import type { ChildProcess } from 'node:child_process';
import { CommandError } from '../../../core/base/errors.ts';
import { startNode } from '../../../core/storage/store/start-helper.ts';
import { machineMillis, type Order, type Report } from './guard-messages.ts';
import { guardSource } from './guard-source.ts';
import { idsVariable, ProcessTree } from './process-tree.ts';

/** A command that has no report yet. */
interface Watched {
  order: Order;
  /** True if the time of the command was up when a guard died, which may have stopped it. */
  mayBeStopped: boolean;
  readonly resolve: (report: Report) => void;
}

/** The guard of this process. Dispose of it when its commands have ended. */
export class Guard {
  readonly #watched = new Map<string, Watched>();
  /** Null: no guard could be started, or it is closed. */
  #process: ChildProcess | null = null;
  #exited: Promise<unknown> = Promise.resolve();

  /** Starts a guard, and waits until it is ready. @throws CommandError */
  static async start(): Promise<Guard> {
    const guard = new Guard();
    await guard.#start();
    return guard;
  }

  /** Guards a new command. Resolves after an order has said that the command has ended. */
  watch(order: Order): Promise<Report> {
    return new Promise((resolve) => {
      this.#watched.set(order.id, { order, mayBeStopped: false, resolve });
      this.update(order);
    });
  }

  /** Replaces the order for a command. */
  update(order: Order): void {
    const watched = this.#watched.get(order.id);
    if (watched === undefined) return;
    watched.order = order;
    // If the guard has died, the next one gets the order. So the callback ignores errors.
    if (this.#process !== null) return void this.#process.send(order, () => {});
    const tree = new ProcessTree(order);
    tree.kill();
    const report = { id: order.id, wasStopped: true, foreign: [...tree.foreign] };
    if (order.state !== 'running') this.#reported(report);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const guard = this.#process;
    this.#process = null;
    if (guard?.connected) guard.disconnect();
    await this.#exited;
  }

  async #start(): Promise<void> {
    this.#process = null;
    // "-" reads the program from standard input. The single executable has it inside.
    const child = startNode(['-', 'guard'], {
      stdio: ['pipe', 'ignore', 'ignore', 'ipc'],
      detached: true,
      cwd: '/',
      // Node may need the environment to start, but not with our options.
      env: { ...process.env, NODE_OPTIONS: '', NODE_V8_COVERAGE: '', [idsVariable]: '' },
      windowsHide: true,
    });
    const exited = new Promise<string>((resolve) => {
      child.on('error', ({ message }) => resolve(message));
      child.on('exit', (code, signal) => resolve(`it ended with ${signal ?? `code ${code}`}`));
    });
    this.#exited = exited;
    if (child.pid !== undefined) this.#process = child;
    child.stdin?.on('error', () => {}).end(guardSource());
    const ready = new Promise<null>((resolve) => child.once('message', () => resolve(null)));
    const failure = await Promise.race([ready, exited]);
    if (failure !== null) {
      this.#process = null;
      throw new CommandError(`the process that guards the command did not start: ${failure}`);
    }
    child.on('message', (report: Report) => this.#reported(report));
    void exited.then(() => (this.#process === child ? this.#restart() : undefined));
    this.#repeatOrders();
  }

  async #restart(): Promise<void> {
    for (const watched of this.#watched.values()) {
      watched.mayBeStopped ||= machineMillis() >= watched.order.stopAtMillis;
    }
    await this.#start().catch(() => this.#repeatOrders());
  }

  #repeatOrders(): void {
    for (const { order } of this.#watched.values()) this.update(order);
  }

  #reported(report: Report): void {
    const watched = this.#watched.get(report.id);
    this.#watched.delete(report.id);
    watched?.resolve({ ...report, wasStopped: report.wasStopped || watched.mayBeStopped });
  }
}

/**
 * The guard: a small process that ends the commands of `lock`, `elect` and `work` when their time
 * is up. `quorate` extends that time whenever it has renewed its lease. The guard has a session of
 * its own, so it goes on when `quorate` or its process group is killed or suspended.
 *
 * Invariant: no process of a command outlives the `killAtMillis` of its last order, unless the
 * command has ended by itself before.
 */

import { machineMillis, type Order, type Report } from './guard-messages.ts';
import { ProcessTree } from './process-tree.ts';

/** Time between two checks whether the processes of a command have ended, milliseconds. */
const pollMillis = 20;

/** Longest delay that Node's timers support. */
const timerMillisMax = 2 ** 31 - 1;

/**
 * The most time from SIGTERM to SIGKILL after `quorate` has died, milliseconds. It lets `sudo` or
 * `docker run` pass the signal on, and is over before an operator releases the lock by hand.
 */
const orphanMillisMax = 1000;

const commands = new Map<string, GuardedCommand>();

class GuardedCommand {
  #order: Order;
  #tree: ProcessTree;
  #timer: NodeJS.Timeout | undefined;
  #wasStopped = false;
  #wasKilled = false;

  constructor(order: Order) {
    this.#order = order;
    this.#tree = new ProcessTree(order);
  }

  follow(order: Order): void {
    if (order.pid !== this.#order.pid) {
      // Signals that were due before the command had started have reached nobody.
      this.#tree = new ProcessTree(order);
      this.#wasKilled = false;
    }
    // A renewal that comes after SIGTERM must not put off the SIGKILL.
    const latest = this.#wasStopped ? this.#order.killAtMillis : Number.POSITIVE_INFINITY;
    this.#order = { ...order, killAtMillis: Math.min(order.killAtMillis, latest) };
    this.#check();
  }

  /** Ends the command, because nobody renews its lease any more. */
  orphan(): void {
    const killAtMillis = Math.min(this.#order.killAtMillis, machineMillis() + orphanMillisMax);
    this.follow({ ...this.#order, stopAtMillis: 0, killAtMillis, state: 'interrupted' });
  }

  #check(): void {
    clearTimeout(this.#timer);
    const { stopAtMillis, killAtMillis, state } = this.#order;
    if (state === 'done' && !this.#wasStopped) return this.#report();
    if (machineMillis() >= killAtMillis) this.#kill();
    else if (machineMillis() >= stopAtMillis) this.#stop();
    const hasEnded = state !== 'running';
    if (hasEnded && (this.#wasKilled || !this.#tree.exists())) return this.#report();
    if (this.#wasKilled) return;
    const nextMillis = this.#wasStopped ? killAtMillis : Math.min(stopAtMillis, killAtMillis);
    const delay = Math.min(nextMillis - machineMillis(), hasEnded ? pollMillis : timerMillisMax);
    // `setImmediate` lets a renewal be read first that has arrived while the machine was busy.
    this.#timer = setTimeout(() => setImmediate(() => this.#isGuarded && this.#check()), delay);
  }

  get #isGuarded(): boolean {
    return commands.get(this.#order.id) === this;
  }

  #stop(): void {
    if (this.#wasStopped) return;
    // A command may have finished while `quorate` was suspended. Its exit code then counts.
    if (!this.#tree.exists()) return this.#kill();
    this.#wasStopped = true;
    this.#tree.send('SIGTERM');
    // After Ctrl-Z, the command would not handle SIGTERM.
    this.#tree.send('SIGCONT');
  }

  #kill(): void {
    if (this.#wasKilled) return;
    // What outlives an interrupted command is killed too, but the command keeps its exit code.
    if (machineMillis() >= this.#order.stopAtMillis && this.#tree.exists()) this.#wasStopped = true;
    this.#wasKilled = true;
    this.#tree.kill();
  }

  #report(): void {
    const { id } = this.#order;
    commands.delete(id);
    const report: Report = { id, wasStopped: this.#wasStopped, foreign: [...this.#tree.foreign] };
    tell(report);
  }
}

/** Sends a message to `quorate`. The callback ignores that it may have died. */
function tell(message: Report | 'ready'): void {
  process.send?.(message, () => {});
}

// From its first order on, the guard has a name that `killall node` and the like do not match.
process.once('message', () => {
  process.title = 'command-guard';
});
// systemd sends these signals to all processes of a unit. At SIGUSR1, Node would open its debugger.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2']) {
  process.on(signal, () => {});
}
process.on('message', (order: Order) => {
  const command = commands.getOrInsertComputed(order.id, () => new GuardedCommand(order));
  command.follow(order);
});
process.on('disconnect', () => {
  for (const command of commands.values()) command.orphan();
});
tell('ready');

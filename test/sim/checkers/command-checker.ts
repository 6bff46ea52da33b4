/**
 * Checks a program's state machine, whose state is the list of its commands. All participants have
 * equal states: each has a beginning of one order. Each command is in that order at most once,
 * exactly once if its `submit` has resolved, and not at all if its error says that nothing was
 * done. A read has every command that was confirmed before the read began.
 */

import { demand } from './violation.ts';

/** Checks the commands of a machine. */
export class CommandChecker {
  /** The commands in the order in which the first participant to get there has applied them. */
  readonly order: string[] = [];
  /** The highest number of a command whose `submit` has resolved. */
  confirmed = 0;
  readonly #refused = new Set<string>();

  /** Called by `apply`, with the state before the command. */
  applying(state: readonly string[], command: string, seq: number): void {
    demand(!state.includes(command), () => `"${command}" is applied twice`);
    demand(!this.#refused.has(command), () => `"${command}" was refused, and is applied`);
    demand(seq === state.length + 1, () => `command ${seq} follows ${state.length} others`);
    if (seq === this.order.length + 1) this.order.push(command);
    this.shown([...state, command], 0);
  }

  /** @param result what `apply` has returned: the number of the command */
  submitted(command: string, result: number): void {
    demand(this.order[result - 1] === command, () => `"${command}" has the result ${result}`);
    this.confirmed = Math.max(this.confirmed, result);
  }

  refused(command: string): void {
    demand(!this.order.includes(command), () => `"${command}" was applied, and is refused`);
    this.#refused.add(command);
  }

  /** Checks a state that must have at least `least` commands. */
  shown(state: readonly string[], least: number): void {
    demand(state.length >= least, () => `a read has ${state.length} of ${least} commands`);
    const at = state.findIndex((command, at) => command !== this.order[at]);
    demand(at < 0, () => `command ${at + 1} is both "${state[at]}" and "${this.order[at]}"`);
  }
}

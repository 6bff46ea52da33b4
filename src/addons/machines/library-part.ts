/**
 * The client's call for state machines.
 * What it starts runs in the background, until it or the client is closed.
 */

import type { LibraryPartDeps } from '../../service/client/library-part.ts';
import { takes } from './arguments.ts';
import type { MachineOptions, StateMachine } from './machine-shapes.ts';
import { ReplicatedState } from './replicated-state.ts';

/** Calls about state machines. */
export class MachineCalls {
  readonly #deps: LibraryPartDeps;

  /** @internal */
  constructor(deps: LibraryPartDeps) {
    this.#deps = deps;
  }

  /**
   * Opens a state that all programs with this name share. Each applies every command once, in the
   * same order. Resolves when this program has caught up. It continues through outages, until it or
   * the client is closed.
   * @param name 1 to 200 bytes, without `//` and without `/` at the end
   * @param options the `initial` state, and the function that applies a command to the state
   * @throws UPGRADE_PENDING if this program is too old; NOT_FOUND if records of the machine were
   *   deleted; DAMAGED if its old commands give another state than they did before.
   * @example
   * const counter = await client.machine('counter', {
   *   initial: { sum: 0 },
   *   apply: (state, amount: number) => (state.sum += amount),
   * });
   * console.log(await counter.submit(5), await counter.read());
   */
  async machine<State extends object, Command, Result>(
    name: string,
    options: MachineOptions<State, Command, Result>,
  ): Promise<StateMachine<State, Command, Result>> {
    const settings = { name: takes.machine.name(name), ...takes.machine.options(options as never) };
    this.#deps.caller.begin();
    const machine = this.#deps.keep(new ReplicatedState(settings, this.#deps));
    await machine.opened;
    return machine as StateMachine<object, unknown, unknown> as StateMachine<
      State,
      Command,
      Result
    >;
  }
}

/**
 * For tests that play a script in a world: sends commands to servers, and lets time pass.
 */

import * as assert from 'uvu/assert';
import type { Outcome } from '../../../src/service/serving/api.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import type { Command, Reply } from '../../../src/service/state/commands/commands.ts';
import type { SimHost } from '../env/sim-host.ts';
import type { World } from '../world.ts';

/** Writes and waits. */
export class Writer {
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  pass(millis: number): void {
    this.#world.runTo(this.#world.scheduler.nowMillis + millis);
  }

  until(isSo: () => boolean, what: string, millisMax = 60_000): void {
    const endMillis = this.#world.scheduler.nowMillis + millisMax;
    while (!isSo()) {
      assert.ok(this.#world.scheduler.nowMillis < endMillis, what);
      this.pass(5);
    }
  }

  /** Sends a command to a server. @returns its answer. */
  ask({ server }: SimHost, command: Command): Outcome<Reply> {
    let answer: Outcome<Reply> | null = null;
    server?.replica?.execute(encodeCommand(command), (outcome) => {
      answer = outcome;
    });
    this.until(() => answer !== null, `no answer to ${command.op}`);
    return answer as unknown as Outcome<Reply>;
  }
}

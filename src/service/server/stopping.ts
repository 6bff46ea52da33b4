/**
 * The first part of a server's orderly stop: its last writes go into the backups, and then it hands
 * over. Both share one time limit, so that the process ends before an orchestrator kills it. The
 * limit begins anew while the exit would cost the cluster its majority.
 */

import { constants } from 'node:os';
import * as v from 'valibot';
import { flag, optionsOf } from '../../core/base/arguments.ts';
import { nodeClock } from '../../core/base/node-clock.ts';
import { handOverMillisMax } from '../../core/cluster/membership/orderly-stop.ts';

/** Options of `server.stop()`. */
export interface StopOptions {
  /**
   * Whether the server also leaves its cluster, because its directory may not come back. The last
   * voter stays a member.
   * @default the setting `leaveOnStop`
   */
  readonly leave?: boolean | undefined;
}

const stopOptions = optionsOf<StopOptions>()({ leave: v.optional(flag) });

/** Checks the options of `stop`. As the listener of a signal, `stop` gets that signal's name.
 * @internal */
export function checkedStopOptions(options?: StopOptions): StopOptions {
  const isSignal = typeof options === 'string' && options in constants.signals;
  return stopOptions(isSignal ? undefined : options);
}

/** How a server ended. */
export interface ServerEnd {
  /** `stopped`: on request; `removed`: by the cluster; `failed`: see the option `onFatal`. */
  readonly reason: 'stopped' | 'removed' | 'failed';
  /** The reason for the end, in one line for people. */
  readonly message: string;
}

/** How a server hands over before it stops on request. The library's types include this file, so it
 * must not import those of the cluster, which need other packages. */
export interface Handover {
  readonly leave: boolean;
  /** Resolves when the server must wait no longer. */
  readonly timeUp: Promise<void>;
  /** Makes the time limit begin anew. */
  readonly extend: () => void;
}

/** The functions that stop a server. */
export interface Stopping {
  /** Stops the server. A later call waits for the first, whatever its options are. */
  readonly stop: (options?: StopOptions) => Promise<void>;
  /** Makes a stop skip what is left of its backups and its handover. */
  readonly hurry: () => void;
  /** Resolves when a stop has no time left for its backups and its handover. */
  readonly timeUp: Promise<void>;
}

/** Makes the functions that stop a server. @param finishBackups ships the last writes */
export function stoppingOf(
  supervisor: { stop(handover: Handover): Promise<void> },
  leaveOnStop: boolean,
  finishBackups: () => Promise<void> | undefined,
): Stopping {
  const { promise: timeUp, resolve: hurry } = Promise.withResolvers<void>();
  const stopOnce = async (leave: boolean): Promise<void> => {
    let late = nodeClock.after(handOverMillisMax, hurry);
    const extend = (): void => {
      late.cancel();
      late = nodeClock.after(handOverMillisMax, hurry);
    };
    await Promise.race([finishBackups(), timeUp]);
    await supervisor.stop({ leave, timeUp, extend }).finally(() => late.cancel());
  };
  let stopped: Promise<void> | null = null;
  const stop = async (options?: StopOptions): Promise<void> => {
    const { leave = leaveOnStop } = checkedStopOptions(options);
    stopped ??= stopOnce(leave);
    return stopped;
  };
  return { stop, hurry, timeUp };
}

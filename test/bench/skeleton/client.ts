/**
 * The client of the skeleton for loads: records out, answers back in their order. It knows no keys.
 */

import type { ClientOptions, LoadClient } from '../load-client.ts';
import { dial, TurnSocket } from '../peers/turn-socket.ts';
import { readFrames, writeFrame } from './frames.ts';

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (reason: Error) => void;
}

const rejected = (): Promise<never> => Promise.reject(new Error('the skeleton has no keys'));

/** Connects to the leader, which is the first target. */
export async function connectSkeleton({ targets, closed }: ClientOptions): Promise<LoadClient> {
  let waiting: Waiter[] = [];
  let oldest = 0;
  const answered = (): void => {
    waiting[oldest++]?.resolve();
    if (oldest > 4096) {
      waiting = waiting.slice(oldest);
      oldest = 0;
    }
  };
  const socket = new TurnSocket(dial(targets[0] as string), {
    take: (bytes) => readFrames(bytes, answered),
    closed: (reason) => {
      for (const { reject } of waiting.slice(oldest)) reject(reason);
      closed();
    },
  });
  const append = (value: Uint8Array): Promise<void> =>
    new Promise((resolve, reject) => {
      writeFrame(socket, value);
      waiting.push({ resolve, reject });
    });
  return {
    append,
    // One entry, as it is for Quorate.
    appendBatch: (values) => append(Buffer.concat(values)),
    put: rejected,
    get: rejected,
    close: async () => socket.close(),
  };
}

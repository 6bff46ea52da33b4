/**
 * Delays Yamux's window updates until half of a stream's window is used. Yamux 8.0 sends one after
 * every data frame, so each received message costs another encrypted frame and a socket write. The
 * sender never has to wait: the window is at least 256 KiB, and the update leaves before the sender
 * has used the other half.
 *
 * It uses internals of @libp2p/yamux (docs/dev/internals.md).
 */

import type { Stream } from '@libp2p/interface';
import { assert } from '../../../base/assert.js';

/** Yamux's number for the state of a stream that is open both ways. In other states, window updates
 * carry flags and must not be delayed. */
const established = 3;

/** The window of a stream of @libp2p/yamux 8.0. */
interface Inside {
  readonly state: number;
  /** The size of the receive window, and how much of it the other side has not used yet, bytes. */
  readonly recvWindow: number;
  readonly recvWindowCapacity: number;
  sendWindowUpdate(): void;
}

/** Makes a Yamux stream send a window update only when half of its window is used. */
export function holdWindowUpdates(stream: Stream): void {
  const inside = stream as unknown as Inside;
  const send = inside.sendWindowUpdate;
  assert(
    typeof send === 'function' && typeof inside.recvWindowCapacity === 'number',
    'this version of @libp2p/yamux hides the window of a stream',
  );
  inside.sendWindowUpdate = () => {
    const { state, recvWindow, recvWindowCapacity } = inside;
    if (state === established && recvWindowCapacity * 2 > recvWindow) return;
    send.call(inside);
  };
}

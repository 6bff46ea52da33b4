/**
 * Delays Yamux's window updates until half of a stream's window is used. Yamux 8.0 sends one after
 * every data frame, so each received message costs another encrypted frame and a socket write. The
 * sender never has to wait: the window is at least 256 KiB, and the update leaves before the sender
 * has used the other half.
 *
 * It uses internals of @libp2p/yamux (pinned). If they are missing, nothing changes.
 */

import type { Stream } from '@libp2p/interface';

/** A Yamux stream that is open both ways. In other states updates carry flags and must be sent. */
const established = 3;

/** The window of a stream of @libp2p/yamux 8.0. */
interface Inside {
  readonly state?: number;
  /** Bytes that the other side may send after an update, and how many of them are left. */
  readonly recvWindow?: number;
  readonly recvWindowCapacity?: number;
  sendWindowUpdate?: () => void;
}

/** Applies the patch to a stream. False: it is not a Yamux stream. */
export function holdWindowUpdates(stream: Stream): boolean {
  const inside = stream as unknown as Inside;
  const send = inside.sendWindowUpdate;
  if (typeof send !== 'function' || typeof inside.recvWindowCapacity !== 'number') return false;
  inside.sendWindowUpdate = () => {
    const { state, recvWindow = 0, recvWindowCapacity = 0 } = inside;
    if (state === established && recvWindowCapacity * 2 > recvWindow) return;
    send.call(inside);
  };
  return true;
}

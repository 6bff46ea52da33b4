/**
 * A way to a port of this machine that is long and narrow. Each connection has as much of it as the
 * others, as on a real network.
 */

import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** What a way is like. */
export interface Way {
  /** In each direction. */
  readonly delayMillis: number;
  /** For each connection. */
  readonly bytesPerMilli: number;
  /** A larger piece is lost, and all that follows waits for it. @default no limit */
  readonly packetBytesMax?: number;
}

/** What is on its way in one direction of one connection before it is held back, bytes. */
const heldBytesMax = 256 * 1024;

/** Opens the way. @returns its address, and how to close it */
export async function slowPath(port: number, way: Way): Promise<[string, () => void]> {
  const sockets = new Set<Socket>();
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    for (const [one, other] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(one);
      one.setNoDelay(true);
      one.on('error', () => one.destroy());
      one.on('close', () => other.destroy());
      carry(one, other, way);
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const close = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return [`127.0.0.1:${(server.address() as AddressInfo).port}`, close];
}

function carry(from: Socket, to: Socket, way: Way): void {
  const { delayMillis, bytesPerMilli } = way;
  let isChoked = false;
  const held: { readonly bytes: Uint8Array; readonly at: number }[] = [];
  let heldBytes = 0;
  let freeAt = 0;
  const next = (): void => {
    const [first] = held;
    if (first === undefined) return;
    const waitMillis = first.at - performance.now();
    if (waitMillis > 0) {
      setTimeout(next, waitMillis);
      return;
    }
    held.shift();
    heldBytes -= first.bytes.length;
    if (!to.destroyed) to.write(first.bytes);
    if (heldBytes <= heldBytesMax) from.resume();
    next();
  };
  from.on('data', (bytes: Buffer) => {
    isChoked ||= bytes.length > (way.packetBytesMax ?? bytes.length);
    if (isChoked) return;
    freeAt = Math.max(freeAt, performance.now()) + bytes.length / bytesPerMilli;
    held.push({ bytes, at: freeAt + delayMillis });
    heldBytes += bytes.length;
    if (heldBytes > heldBytesMax) from.pause();
    if (held.length === 1) next();
  });
}

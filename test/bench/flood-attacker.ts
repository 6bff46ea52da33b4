/**
 * The two other processes of floods.ts. With the name of an attack, a port and a number of
 * connections, it attacks that port on loopback. It opens each connection again when it closes.
 * Without arguments, it is an idle listener, which drops all that it reads. Each sends one message
 * when it is ready, and ends with its parent.
 */

import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { attacks } from './flood-attacks.ts';

const [name, port, count] = process.argv.slice(2);
process.on('disconnect', () => process.exit());

if (name === undefined) {
  const listener = createServer((socket) => socket.on('error', () => undefined).resume());
  listener.listen({ host: '127.0.0.1', port: 0, backlog: 4096 }, () => {
    process.send?.((listener.address() as AddressInfo).port);
  });
} else attack(attacks[name] as (typeof attacks)[string]);

function attack({ starts, next }: (typeof attacks)[string]): void {
  // Each attack has its own address, because the server remembers those of floods. Other clients
  // use 127.0.0.1. Only Linux has more loopback addresses.
  const localAddress = `127.0.0.${2 + Object.keys(attacks).indexOf(name as string)}`;
  let opened = 0;
  const open = (at: number, connected: () => void): void => {
    const to = { host: '127.0.0.1', port: Number(port), localAddress, noDelay: true };
    const socket = connect(to, () => {
      socket.write(starts[at % starts.length] as Uint8Array);
      if (next !== undefined) pour(socket, next());
      connected();
    });
    socket.on('error', () => undefined).resume();
    socket.on('close', () => open(at, connected));
  };
  // A few at a time, because the kernel drops what does not fit into its queue.
  const lane = (): void => {
    if (opened === Number(count)) return;
    let isFirst = true;
    const at = opened++;
    open(at, () => {
      if (!isFirst) return;
      isFirst = false;
      if (at === Number(count) - 1) process.send?.('ready');
      lane();
    });
  };
  for (let lanes = 0; lanes < 50; lanes++) lane();
}

/** Writes as fast as the socket takes it. */
function pour(socket: Socket, bytes: () => Uint8Array): void {
  socket.write(bytes(), (error) => {
    if (!error) setImmediate(pour, socket, bytes);
  });
}

/**
 * Ports for servers that are to have a known one, and the same again when they start once more.
 *
 * Invariants: no outgoing connection of this machine is given such a port while its server is down.
 * One that was (a port from `listen(0)` is of that kind) keeps the server from starting: one of 237
 * clusters of etcd lacked a server for that reason. No other test gets it either, because this
 * process holds the UDP port of the same number until it ends.
 */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

/** All are below those that outgoing connections get: from 32768 on with Linux, from 49152
 * elsewhere. */
const first = 10_000;
const count = 22_000;
const triesMax = 100;

/** A port of loopback that is free now, and was not given to a process that still runs. */
export async function freePort(): Promise<number> {
  for (let tries = 0; tries < triesMax; tries++) {
    const port = first + Math.floor(Math.random() * count);
    if (await reserve(port)) return port;
  }
  throw new Error(`no free port from ${first} to ${first + count - 1} in ${triesMax} tries`);
}

async function reserve(port: number): Promise<boolean> {
  const place = { address: '127.0.0.1', host: '127.0.0.1', port };
  const [lock, listener] = [createSocket('udp4').unref(), createServer()];
  try {
    await once(lock.bind(place), 'listening');
    await once(listener.listen(place), 'listening');
  } catch (error) {
    lock.close();
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false;
    throw error;
  }
  await once(listener.close(), 'close');
  return true;
}

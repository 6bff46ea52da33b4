/**
 * The agent: a process within a host that executes the calls of the lab and ends with it. It uses
 * the built client library, like a program on that machine.
 */

import * as dgram from 'node:dgram';
import * as net from 'node:net';
import type { Client } from '../../src/service/client/client.ts';
import type { ConnectOptions } from '../../src/service/client/options.ts';
import type { Answer } from '../support/process/called-process.ts';
import type { AgentAsk, AgentCalls } from './agent-calls.ts';
import { Flood } from './flood.ts';
import { type Connect, Load, readAll, readOld, textOf } from './load.ts';

const built = new URL('../../dist/index.js', import.meta.url).href;

/** Loaded on demand, because the library takes a second to load and not every agent needs it. */
const connect: Connect = async (options) => {
  const library = (await import(built)) as { readonly connect: Connect };
  return library.connect(options);
};

/** Time for received packets to be read from the socket, milliseconds. */
const settleMillis = 100;

let load: Load | null = null;
let flood: Flood | null = null;
let socket: dgram.Socket | null = null;
let datagrams = 0;

async function withClient<T>(
  options: ConnectOptions,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const client = await connect(options);
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

/** Runs `work` with a client of this server only, even if it is not the leader. */
function withServer<T>(
  address: string,
  millis: number,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const options = { targets: [address], timeoutMillis: millis, preferLeader: false };
  return withClient(options, work);
}

async function appliedRecords(client: Client): Promise<readonly string[]> {
  const found: string[] = [];
  for (;;) {
    const from = found.length + 1;
    const { records } = await client.read({ from, limit: 10_000, consistency: 'stale' });
    if (records.length === 0) return found;
    for (const { data } of records) found.push(textOf(data));
  }
}

async function send(to: string, port: number, count: number): Promise<null> {
  const from = dgram.createSocket('udp4');
  for (let i = 0; i < count; i++) {
    // One at a time, so that a full socket buffer does not look like packet loss.
    await new Promise<void>((resolve) => from.send('datagram', port, to, () => resolve()));
    if (i % 10 === 9) await new Promise((turn) => setTimeout(turn, 1));
  }
  await new Promise<void>((closed) => from.close(closed));
  return null;
}

async function listen(port: number): Promise<null> {
  const one = dgram.createSocket('udp4');
  socket?.close();
  socket = one;
  datagrams = 0;
  one.on('message', () => {
    datagrams += 1;
  });
  await new Promise<void>((bound) => one.bind(port, bound));
  return null;
}

/** Nothing listens on port 1, so the host refuses a connection after one round trip. */
async function roundTrip(to: string): Promise<number> {
  const times: number[] = [];
  while (times.length < 5) {
    const begunAt = performance.now();
    const error = await new Promise<Error>((failed) => net.connect(1, to).once('error', failed));
    if (!error.message.includes('ECONNREFUSED')) throw error;
    times.push(performance.now() - begunAt);
  }
  return Math.min(...times);
}

async function untilReady(pages: string): Promise<null> {
  for (;;) {
    const page = await fetch(`http://${pages}/ready`).catch(() => null);
    await page?.text();
    if (page?.ok) return null;
    await new Promise((wake) => setTimeout(wake, 20));
  }
}

const calls: {
  readonly [Call in keyof AgentCalls]: (
    ask: AgentCalls[Call]['ask'],
  ) => Promise<AgentCalls[Call]['give']>;
} = {
  status: ({ address }) => withServer(address, 2000, (client) => client.status()),
  untilReady: ({ pages }) => untilReady(pages),
  recordsAt: ({ address }) => withServer(address, 10_000, appliedRecords),
  readAll: ({ targets }) => withClient({ targets, timeoutMillis: 15_000 }, readAll),
  readOld: ({ address, place }) =>
    withServer(address, 3000, (client) => readOld(client, place)).catch(({ message }) => message),
  append: ({ targets, data, timeoutMillis }) =>
    withClient({ targets, timeoutMillis }, async (client) => (await client.append(data)).seq),
  remove: ({ targets, member }) =>
    withClient({ targets, timeoutMillis: 15_000 }, (client) => client.removeMember(member)),
  startLoad: async (order) => {
    load = await Load.start(order, connect);
    return null;
  },
  untilAcknowledged: async () => {
    if (load === null) throw new Error('there is no load');
    await load.untilAcknowledged();
    return null;
  },
  stopLoad: async () => (await load?.stop()) ?? [],
  startFlood: async (order) => {
    flood = await Flood.start(order, connect);
    return null;
  },
  stopFlood: async () => {
    if (flood === null) throw new Error('there is no flood');
    return flood.stop();
  },
  roundTrip: ({ to }) => roundTrip(to),
  listen: ({ port }) => listen(port),
  send: ({ to, port, count }) => send(to, port, count),
  heard: async () => {
    await new Promise((wake) => setTimeout(wake, settleMillis));
    return datagrams;
  },
};

async function answer({ id, call, ask }: AgentAsk): Promise<Answer> {
  try {
    return { id, give: await calls[call](ask as never) };
  } catch (error) {
    return { id, fault: error instanceof Error ? error.message : String(error) };
  }
}

process.on('message', (message: AgentAsk) => {
  answer(message).then(
    (reported) => process.send?.(reported),
    (error: Error) => process.emitWarning(error),
  );
});
process.on('disconnect', () => process.exit());

/**
 * The one program that fleet.ts runs on Quorate, Redis and NATS. It can have clients of all at once,
 * and loads only the libraries that it uses. It answers the calls of fleet-rounds.ts. Times are
 * milliseconds of the machine's monotonic clock.
 */

import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const now = () => Number(process.hrtime.bigint()) / 1e6;
const library = (build) => import(pathToFileURL(`${build}/dist/program/index.js`).href);

/** What the program needs of Quorate. */
const talkerOf = (fleet, name, close) => ({
  name,
  listen: (topic, listener) => fleet.handle(topic, listener),
  serve: (handler) => fleet.handle('echo', handler),
  flush: () => fleet.flush(),
  broadcast: (topic, data) => fleet.broadcast(topic, data),
  call: (to, data) => fleet.call(to, 'echo', data),
  close,
});

const systems = {
  async joined({ build, options }) {
    const client = await (await library(build)).connect({ ...options, join: true });
    return talkerOf(client, client.name, () => client.close());
  },

  async embedded({ build, options }) {
    const server = await (await library(build)).createServer(options);
    await server.ready();
    return talkerOf(server, options.id, () => server.stop());
  },

  async nats({ port }) {
    const { connect } = await import('@nats-io/transport-node');
    const [name, client] = [randomUUID(), await connect({ servers: `127.0.0.1:${port}` })];
    const on = (topic, then) => client.subscribe(topic, { callback: (_, one) => then(one) });
    return {
      name,
      listen: (topic, listener) => on(topic, ({ data }) => listener(data)),
      serve: (handler) => on(name, (message) => message.respond(handler(message.data))),
      flush: () => client.flush(),
      broadcast: (topic, data) => client.publish(topic, data),
      call: (to, data) => client.request(to, data, { timeout: 5000 }),
      close: () => client.close(),
    };
  },

  /** Redis has no calls, so a request begins with the channel of its answer, and a number. */
  async redis({ port }) {
    const { Redis } = await import('ioredis');
    const [publisher, subscriber] = [1, 2].map(() => new Redis(port, '127.0.0.1'));
    const [name, listeners, waiting, subscribed] = [randomUUID(), new Map(), new Map(), []];
    const [replies, idAt, dataAt] = [randomUUID(), 36, 40];
    let lastId = 0;
    const listen = (topic, listener) => {
      listeners.set(topic, listener);
      subscribed.push(subscriber.subscribe(topic));
    };
    subscriber.on('messageBuffer', (topic, data) => listeners.get(String(topic))(data));
    listen(replies, (answer) => {
      waiting.get(answer.readUInt32BE())(answer.subarray(dataAt - idAt));
      waiting.delete(answer.readUInt32BE());
    });
    const serve = (handler) =>
      listen(name, (request) => {
        const answer = [request.subarray(idAt, dataAt), handler(request.subarray(dataAt))];
        void publisher.publish(request.subarray(0, idAt), Buffer.concat(answer));
      });
    const call = (to, data) => {
      const head = Buffer.alloc(dataAt, replies);
      head.writeUInt32BE(++lastId, idAt);
      void publisher.publish(to, Buffer.concat([head, data]));
      return new Promise((resolve) => waiting.set(lastId, resolve));
    };
    return {
      ...{ name, listen, serve, call },
      flush: () => Promise.all(subscribed.splice(0)),
      broadcast: (topic, data) => publisher.publish(topic, data),
      close: () => Promise.all([publisher.quit(), subscriber.quit()]),
    };
  },
};

/** The clients that the benchmark has opened, by their number. */
const clients = [];
const small = Buffer.alloc(100, 'x');

/** Connects, and resolves when the client serves calls and has its topic. */
async function open(way, topic, listener) {
  const client = await systems[way.system](way);
  client.serve((data) => data);
  client.listen(topic, listener);
  await client.flush();
  return client;
}

const calls = {
  async open({ way, topic }) {
    const arrivals = [];
    const client = await open(way, topic, (data) => {
      arrivals[new DataView(data.buffer, data.byteOffset).getUint32(0)] = now();
    });
    return { at: clients.push({ ...client, arrivals }) - 1, name: client.name };
  },
  close: ({ at }) => clients[at].close(),

  /** Broadcasts one message every `everyMillis`. Returns when each was sent. */
  async send({ at, count, bytes, everyMillis }) {
    const sent = [];
    for (let id = 0; id < count; id++, await pause(everyMillis)) {
      const data = Buffer.alloc(bytes, 'x');
      data.writeUInt32BE(id);
      sent.push(now());
      await clients[at].broadcast('timed', data);
    }
    return sent;
  },
  arrivals: ({ at }) => clients[at].arrivals.splice(0),

  /** The time of each of some calls, one after another. */
  async times({ at, to, count }) {
    const times = [];
    while (times.length < count) {
      const began = now();
      await clients[at].call(to, small);
      times.push(now() - began);
    }
    return times;
  },

  /** Calls per second. */
  async rate({ at, to, outstanding, millis }) {
    const began = now();
    let count = 0;
    const loop = async () => {
      for (; now() < began + millis; count++) await clients[at].call(to, small);
    };
    await Promise.all(Array.from({ length: outstanding }, loop));
    return (1000 * count) / (now() - began);
  },

  /** Gives a client more topics, to which nobody sends. */
  async topics({ at, count }) {
    for (let number = 1; number <= count; number++) {
      clients[at].listen(`room/${clients[at].name}/${number}`, () => {});
      if (number % 5000 === 0 || number === count) await clients[at].flush();
    }
  },
};

process.on('message', async ({ id, call, ask }) => {
  try {
    process.send({ id, give: await calls[call](ask) });
  } catch (error) {
    process.send({ id, fault: `${error.code}: ${error.message}` });
  }
});
process.on('disconnect', () => process.exit());

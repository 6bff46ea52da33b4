/**
 * A chat service. Each room is an entity that numbers its lines, a broadcast brings them to the
 * room's listeners, and one of the programs reports how many there are. With QUORATE_TARGETS, the
 * programs join that cluster. Otherwise each has a server inside, and they need no database.
 *
 * Usage:  node chat.mjs [PORT] [PEERS]      Without multicast, PEERS is HOST:9080,HOST:9080,…
 * Listen: curl -N localhost:8080/lobby
 * Speak:  curl -d hello localhost:8080/lobby
 */

import { createServer as createWebServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { connect, createServer } from 'quorate';

const port = Number(process.argv[2] ?? 8080);
const own = { cluster: 'chat', listen: `0.0.0.0:${port + 1000}`, data: `data/chat-${port}` };
const peers = process.argv[3]?.split(',');
const server = process.env.QUORATE_TARGETS ? null : await createServer({ ...own, peers });
await server?.ready();
const app = await connect(server ? { server } : { join: true });

// A broadcast: each program writes a line to its own listeners of that room.
const listeners = new Map();
app.handle('line', ({ room, line }) => {
  for (const [response, heard] of listeners) if (heard === room) response.write(`${line}\n`);
});

// Each room lives in one of the programs, and each line gets its number exactly once.
const rooms = app.entities('rooms', {
  load: ({ storage }) => ({ lines: storage.get('lines') ?? 0 }),
  methods: {
    say(room, words, { storage }) {
      storage.put('lines', ++room.lines);
      return `${room.lines} ${words} (by ${app.name})`;
    },
  },
});

// A job that only one program of the fleet runs. If its program dies, another one takes over.
const ending = new AbortController();
const job = app.whileLeading('reporter', app.name, report, { signal: ending.signal });
app.handle('count', () => 1);
async function report(_leadership, signal) {
  while (!signal.aborted) {
    await pause(5000, null, { signal });
    const answers = await Promise.allSettled([...names].map((name) => app.call(name, 'count')));
    const { length } = answers.filter(({ status }) => status === 'fulfilled');
    await app.broadcast('line', { room: 'news', line: `${app.name} counts ${length} programs` });
  }
}
const names = new Set();
void (async () => {
  for await (const { type, member } of app.watchMembers()) {
    names[type === 'fail' || type === 'leave' ? 'delete' : 'add'](member.name);
  }
})();

const web = createWebServer(async (request, response) => {
  const room = request.url.slice(1);
  if (request.method === 'GET') {
    listeners.set(response, room);
    response.on('close', () => listeners.delete(response));
    return response.writeHead(200, { 'content-type': 'text/plain' }).write(`you are in ${room}\n`);
  }
  try {
    const line = await rooms.get(room).say(await text(request));
    await app.broadcast('line', { room, line });
    response.end(`${line}\n`);
  } catch (error) {
    response.writeHead(503).end(`${error.message}\n`);
  }
}).listen(port, () => console.log(`${app.name} serves http://localhost:${port}`));

await new Promise((stop) => process.once('SIGINT', stop).once('SIGTERM', stop));
web.close().closeAllConnections();
ending.abort();
await job;
await app.close();
await server?.stop();

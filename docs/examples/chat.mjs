/**
 * A chat service that needs no database. Start this program on several machines of one network.
 * Each room has one owner, which numbers its lines. A broadcast brings them to all listeners, and
 * one of the programs reports how many there are.
 *
 * Usage:  node chat.mjs [PORT] [PEERS]      Without multicast, PEERS is HOST:9080,HOST:9080,…
 * Listen: curl -N localhost:8080/lobby
 * Speak:  curl -d hello localhost:8080/lobby
 * Look:   npx quorate members -t localhost:9080
 */

import { createServer as createWebServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { connect, createServer } from 'quorate';

const port = Number(process.argv[2] ?? 8080);
const own = { listen: `0.0.0.0:${port + 1000}`, data: `data/chat-${port}` };
const server = await createServer({ cluster: 'chat', ...own, peers: process.argv[3]?.split(',') });

// A broadcast: each program writes a line to its own listeners of that room.
const listeners = new Map();
server.handle('line', ({ room, line }) => {
  for (const [response, heard] of listeners) if (heard === room) response.write(`${line}\n`);
});

await server.ready();
const client = await connect({ server });
const me = server.status().self.name;

// One owner for each room. The handler could load a shard's rooms, and run until its signal aborts.
const rooms = client.shards('rooms', { count: 64, value: me }, (_shard, _lock, _signal) => {});
server.handle('say', async ({ room, words }) => {
  const fence = rooms.ownerOf(room);
  if (!fence?.isMine) throw new Error('the room has moved: try again');
  // If this program has lost the room without knowing, the fence makes its write fail.
  const line = `${await client.add(`lines/${room}`, 1, { fence })} ${words} (by ${me})`;
  await server.broadcast('line', { room, line });
  return line;
});

// A job that only one program of the fleet runs. If its program dies, another one takes over.
const ending = new AbortController();
const job = client.whileLeading('reporter', me, report, { signal: ending.signal });
async function report(_leadership, signal) {
  while (!signal.aborted) {
    await pause(5000, null, { signal });
    const owners = new Set(rooms.owners().flatMap((owner) => owner?.value ?? []));
    await server.broadcast('line', { room: 'news', line: `${me} counts ${owners.size} servers` });
  }
}

const web = createWebServer(async (request, response) => {
  const room = request.url.slice(1);
  if (request.method === 'GET') {
    listeners.set(response, room);
    response.on('close', () => listeners.delete(response));
    return response.writeHead(200, { 'content-type': 'text/plain' }).write(`you are in ${room}\n`);
  }
  try {
    const words = await text(request);
    const { value: owner } = await rooms.awaitOwner(room);
    response.end(`${await server.call(owner, 'say', { room, words })}\n`);
  } catch (error) {
    response.writeHead(503).end(`${error.message}\n`);
  }
}).listen(port, () => console.log(`${me} serves http://localhost:${port}`));

await new Promise((stop) => process.once('SIGINT', stop).once('SIGTERM', stop));
web.close().closeAllConnections();
ending.abort();
await job;
await client.close();
await server.stop();

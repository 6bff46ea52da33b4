/**
 * A Socket.IO server with Quorate's adapter. Its clients tell it what to emit.
 */

import { createServer } from 'quorate';
import { createAdapter } from 'quorate/socket.io';
import { Server } from 'socket.io';

const { port, ...options } = JSON.parse(process.argv[2]);
const server = await createServer(options);
const io = new Server(port, { adapter: createAdapter(server) });

class Account {
  name = 'Ada';
  password = 'hidden';
  toJSON() {
    return { name: this.name };
  }
}

const orders = {
  join: ({ socket }, room) => socket.join(room),
  say: ({ space }, room, ...words) => void space.to(room).emit('said', ...words),
  sayToOthers: ({ socket }, ...words) => void socket.broadcast.emit('said', ...words),
  sayAccount: ({ space }) => void space.emit('said', [new Account(), new Date(0)]),
  /** Mixes the ways to emit, without waiting. */
  count({ space, socket }, to) {
    for (let number = 1; number <= to; number++) {
      if (number % 7 === 0) space.timeout(30_000).emit('counted', options.id, number, () => {});
      else if (number % 3 > 0) space.emit('counted', options.id, number);
      else for (const each of [socket, socket.broadcast]) each.emit('counted', options.id, number);
    }
  },
  /** The room exists only for the one event. */
  sayOnce({ space }, words) {
    space.socketsJoin('brief');
    space.to('brief').emit('said', words);
    space.socketsLeave('brief');
    space.to('brief').emit('said', 'too late');
  },
  poll: ({ space }, millis) => space.timeout(millis).emitWithAck('name'),
  sockets: async ({ space }) => (await space.timeout(8000).fetchSockets()).map(({ data }) => data),
  servers: ({ space }) => space.serverSideEmitWithAck('name'),
  disconnect: ({ space }, room) => space.in(room).disconnectSockets(),
};

for (const space of [io.of('/'), io.of('/other')]) {
  space.on('name', (answer) => answer(options.id));
  space.on('connection', (socket) => {
    socket.data = socket.handshake.auth.name;
    socket.on('order', async ([name, ...words], answer) => {
      try {
        answer({ result: await orders[name]({ space, socket }, ...words) });
      } catch (error) {
        answer({ error: error.message });
      }
    });
  });
}

await server.ready();
console.log('ready');
await new Promise((stop) => process.once('SIGTERM', stop));
await io.close();
await server.stop();

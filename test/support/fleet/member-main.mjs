/**
 * A program that embeds a server or joins, as users write one, for the lab and the benchmark. It
 * answers the calls of fleet-member.ts. All times are milliseconds of the machine's monotonic clock,
 * which its processes share.
 */

import { appendFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { connect, createServer } from '../../../dist/program/index.js';

const now = () => Number(process.hrtime.bigint()) / 1e6;
let [server, client, shards, machine] = [];
/** The file for what happens. It outlasts kill -9. */
let journal;
const note = (fields) => appendFileSync(journal, `${JSON.stringify({ at: now(), ...fields })}\n`);
const members = new Map();
const arrivals = [];
/** The number of the last message of the flood from each sender. */
const floods = new Map();
const flooded = { received: 0, disordered: 0 };

/** The programs that run, each with the server that its last event named. */
const homes = new Map();
const calling = { open: new Set(), isOver: false };

const calls = {
  async start({ options, journal: path }) {
    journal = path;
    server = await createServer(options);
    server.handle('timed', ({ id }) => {
      arrivals[id] = now();
    });
    server.handle('name', () => options.id);
    server.handle('flood', ({ number }, from) => {
      flooded.received += 1;
      if (number <= (floods.get(from) ?? 0)) flooded.disordered += 1;
      floods.set(from, number);
    });
    void followMembers(server);
    await server.ready();
    client = await connect({ server });
  },
  /** Joins, and from then on calls each program as soon as it shows up, and then all in turn. */
  async join({ options, journal: path }) {
    journal = path;
    client = await connect(options);
    // The handler takes a while, so that a stop finds some that run.
    client.handle('name', () => pause(10, client.name));
    void followMembers(client, callProgram);
    void keepCalling();
    return client.name;
  },
  homes: () => Object.fromEntries(homes),
  /** Calls each program once, and returns those that have answered. */
  async callAll() {
    const answers = await Array.fromAsync([...homes.keys()], callProgram);
    return answers.filter((name) => name !== null);
  },
  async leave() {
    calling.isOver = true;
    await Promise.all(calling.open);
    await client.close();
  },

  status: () => server.status(),
  history: () => client.history(),
  members: () => Object.fromEntries(members),
  call: ({ name }) => server.call(name, 'name'),

  /** Broadcasts one message every `everyMillis`. Returns when each was sent. */
  async send({ count, bytes, everyMillis }) {
    const [data, sent] = [Buffer.alloc(bytes, 'x'), []];
    for (let id = 0; id < count; id++, await pause(everyMillis)) {
      sent.push(now());
      await server.broadcast('timed', { id, data });
    }
    return sent;
  },
  arrivals: () => arrivals.splice(0),

  /** Broadcasts without waiting for anything but a refusal. */
  async flood({ millis, bytes }) {
    const [data, endsAt, counts] = [Buffer.alloc(bytes), now() + millis, { sent: 0, refused: 0 }];
    const send = () => server.broadcast('flood', { number: now(), data });
    const loop = async () => {
      while (now() < endsAt) await send().then(count('sent'), count('refused'));
    };
    const count = (name) => () => void counts[name]++;
    await Promise.all(Array.from({ length: 200 }, loop));
    return counts;
  },
  flooded: () => flooded,

  async shards({ name, count, ttlMillis }) {
    const value = server.status().self.name;
    const options = { count, value, ...(ttlMillis && { ttlMillis }) };
    shards = client.shards(name, options, async (shard, { token }, signal) => {
      owned.push({ at: now(), set: name, shard, token });
      signal.addEventListener('abort', () => owned.push({ at: now(), set: name, shard }));
    });
    await shards.ready();
  },
  owners: () => shards.owners().map((owner) => owner?.value ?? null),
  closeShards: () => shards.close(),

  async machine({ name, keepsIds }) {
    const apply = (state, id) => {
      if (keepsIds) state.ids.push(id);
      return ++state.count;
    };
    machine = await client.machine(name, { initial: { count: 0, ids: [] }, apply });
  },
  submit: ({ id }) => machine.submit(id),
  read: () => machine.read((state) => state.ids),
  closeMachine: () => machine.close(),

  /** The rate of commands or of plain appends, per second. */
  async rate({ kind, outstanding, millis }) {
    const command = 'x'.repeat(100);
    const one = () => (kind === 'submit' ? machine.submit(command) : client.append(command));
    const began = now();
    let count = 0;
    const loop = async () => {
      for (; now() < began + millis; count++) await one();
    };
    await Promise.all(Array.from({ length: outstanding }, loop));
    return (1000 * count) / (now() - began);
  },

  async stop() {
    await client.close();
    await server.stop();
  },
};

/** Changes of ownership. They are written before the turn ends, and so before any other program can
 * learn of them, but in one piece, because there may be thousands. */
const owned = {
  waiting: [],
  push(change) {
    if (this.waiting.push(JSON.stringify(change)) > 1) return;
    process.nextTick(() => appendFileSync(journal, `${this.waiting.splice(0).join('\n')}\n`));
  },
};

async function followMembers(fleet, onProgram) {
  for await (const { type, member } of fleet.watchMembers()) {
    members.set(member.name, type);
    note({ type, member: member.name });
    if (member.kind !== 'program') continue;
    if (member.health === 'alive') homes.set(member.name, member.server);
    else homes.delete(member.name);
    if (type === 'join') onProgram?.(member.name);
  }
}

/** Calls the programs in turn. All together make about 300 calls a second, however many they are.
 * Now and then the program reads data too, which it may get from another server. */
async function keepCalling() {
  for (let turn = 0; !calling.isOver; turn++) {
    const names = [...homes.keys()];
    if (names.length > 0) void callProgram(names[turn % names.length]);
    if (turn % 8 === 0) client.get('key', { consistency: 'stale' }).catch(() => {});
    await pause(Math.max(names.length, 3) / 0.3);
  }
}

/** Calls a program. A failure is noted with the time at which the call began, and gives null. */
async function callProgram(callee) {
  if (calling.isOver) return null;
  const at = now();
  // The long limit tells a call that is lost from one that a busy machine has delayed.
  const limit = { timeoutMillis: 60_000 };
  const ended = client.call(callee, 'name', null, limit).catch(({ code, message }) => {
    note({ at, endedAt: now(), callee, code, message });
    return null;
  });
  calling.open.add(ended);
  return ended.finally(() => calling.open.delete(ended));
}

process.on('message', async ({ id, call, ask }) => {
  try {
    process.send({ id, give: await calls[call](ask) });
  } catch (error) {
    process.send({ id, fault: `${error.code}: ${error.message}` });
  }
});
process.on('disconnect', () => process.exit());

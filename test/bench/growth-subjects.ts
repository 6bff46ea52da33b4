/**
 * What growth.ts measures: each subject is something of which a cluster can have many, with the
 * operations that could become slower by that. An operation leaves the size as it was.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { ZooKeeperClient } from '../../src/addons/zookeeper/migrate/zookeeper-client.ts';
import { utf8Bytes } from '../../src/core/base/text/utf8.ts';
import type { Lock } from '../../src/service/client/calls/lock-calls.ts';
import type { Client } from '../../src/service/client/client.ts';
import type { ConsumeOptions } from '../../src/service/client/types/group-shapes.ts';

/** One operation whose cost is measured. */
export interface Operation {
  readonly name: string;
  /** True if the job itself grows with the size, such as telling every watcher. @default false */
  readonly isLinear?: boolean;
  run(): Promise<unknown>;
}

/** A new server, and a client of it. */
interface Stage {
  readonly client: Client;
  readonly address: string;
  connect(): Promise<Client>;
  atEnd(ending: () => Promise<void>): void;
}

interface Prepared {
  /** Raises the number of the subject's things from `from` to `to`. */
  grow(from: number, to: number): Promise<unknown>;
  readonly operations: readonly Operation[];
}

/** Something of which a cluster can have many. */
export interface Subject {
  readonly what: string;
  /** The usual number. */
  readonly size: number;
  prepare(stage: Stage): Prepared | Promise<Prepared>;
}

/** Leases last so long that no renewal falls into a measurement. */
const long = { ttlMillis: 3_600_000 };

/** Returns a `grow` that makes one thing at a time, with a hundred under way. */
function each(make: (at: number) => unknown): Prepared['grow'] {
  return (from, to) => {
    let next = from;
    const work = async (): Promise<void> => {
      while (next < to) await make(next++);
    };
    return Promise.all(Array.from({ length: 100 }, work));
  };
}

/** Makes operations from functions by name. */
function all(runs: Record<string, Operation['run']>, isLinear = false): Operation[] {
  return Object.entries(runs).map(([name, run]) => ({ name, run, isLinear }));
}

/** Runs a loop in the background, until its client is closed. */
function drain(items: AsyncIterable<unknown>, got = (): void => {}): void {
  void (async () => {
    for await (const _ of items) got();
  })();
}

/** Lets an operation wait until a number of events have happened. */
class Events {
  #left = 0;
  #done = (): void => {};

  readonly happened = (): void => {
    if (--this.#left === 0) this.#done();
  };

  async after(count: number, cause: () => Promise<unknown>): Promise<void> {
    this.#left = count;
    const done = new Promise<void>((resolve) => {
      this.#done = resolve;
    });
    await Promise.all([done, cause()]);
  }
}

/** Starts a consumer, and waits until its group exists. */
async function startConsumer(client: Client, options: ConsumeOptions, handler: () => void) {
  const { stream = '', group } = options;
  void client.consume({ ...long, ...options }, handler);
  const exists = async () => (await client.groups({ stream })).some(({ name }) => name === group);
  while (!(await exists())) await pause(500);
}

/** A lock whose queue grows. @param holdersOf the number of holders for a number of waiters */
function lockQueue({ client }: Stage, holdersOf: (waiters: number) => number): Prepared {
  let held: Lock[] = [];
  let take = (): void => {};
  const turns = new Events();
  const grow = async (_: number, to: number): Promise<void> => {
    const holders = holdersOf(to);
    const lock = () => client.lock(`l${to}`, { ...long, holders });
    const got = (one: Lock): void => {
      held.push(one);
      turns.happened();
    };
    held = await Promise.all(Array.from({ length: holders }, lock));
    // The waiters that are left fail when the client is closed.
    take = () => void lock().then(got, () => {});
    for (let count = 0; count < to; count++) take();
    const queued = async () => (await client.range({ prefix: `lock/l${to}//` }, counting)).count;
    while ((await queued()) < holders + to) await pause(200);
  };
  const run = async (): Promise<void> => {
    await turns.after(1, () => (held.pop() as Lock).release());
    take();
  };
  // A waiter of a semaphore must learn of the release of any holder.
  return { grow, operations: all({ 'release, and queue again': run }, holdersOf(2) > 1) };
}

const counting = { countOnly: true };

function users({ client }: Stage): Prepared {
  const change = (made: Parameters<Client['changeAuth']>[0]) => client.changeAuth(made, {});
  const limit = (user: string, storedBytes: number) =>
    change({ $case: 'setLimits', value: { user, limits: { storedBytes } } });
  const permission = (role: string, prefix: string) => {
    const range = { key: utf8Bytes(`${prefix}/`), end: utf8Bytes(`${prefix}0`) };
    return { role, permission: { access: 'readWrite', ...range } };
  };
  const add = async (name: string): Promise<void> => {
    await change({ $case: 'addUser', value: { user: name } });
    await change({ $case: 'addRole', value: name });
    await change({ $case: 'grantPermission', value: permission(name, name) });
    await change({ $case: 'grantRole', value: { user: name, role: name } });
    await limit(name, 1e6);
  };
  let round = 0;
  const operations = all({
    'change a limit': () => limit('u0', 1e6 + ++round),
    'grant and revoke a permission': async () => {
      await change({ $case: 'grantPermission', value: permission('u0', 'other') });
      await change({ $case: 'revokePermission', value: permission('u0', 'other') });
    },
    'add and delete a user with a role': async () => {
      await add('new');
      await change({ $case: 'deleteUser', value: 'new' });
      await change({ $case: 'deleteRole', value: 'new' });
    },
    put: () => client.put('u0/key', 'value'),
  });
  const list = () => client.auth({});
  // The listing makes the server count the stored bytes of every user from then on.
  const grow = (from: number, to: number) => each((at) => add(`u${at}`))(from, to).then(list);
  return { grow, operations: [...operations, ...all({ 'list all': list }, true)] };
}

async function znodes({ address, atEnd }: Stage): Promise<Prepared> {
  const plain = { tls: null, user: null, isPrivate: false };
  const zk = await ZooKeeperClient.connect({ targets: [address], timeoutMillis: 30_000, ...plain });
  atEnd(() => zk.close());
  const data = utf8Bytes('value');
  await zk.create('/all', data);
  const operations = all({
    get: () => zk.get('/all/0'),
    set: () => zk.set('/all/0', data, -1),
    'create and delete': () => zk.create('/all/new', data).then(() => zk.delete('/all/new', -1)),
  });
  return {
    grow: each((at) => zk.create(`/all/${at}`, data)),
    operations: [...operations, ...all({ 'list all': () => zk.children('/all') }, true)],
  };
}

/** Many groups on a stream that deletes what all have acknowledged. */
async function groups({ client }: Stage): Promise<Prepared> {
  const stream = 'jobs';
  const jobs = new Events();
  let count = 0;
  await client.setRetention({ recordsMax: 1 }, { stream });
  const grow = each((at) => {
    count += 1;
    const options = { stream, group: `g${at}`, from: 'end', deleteAcknowledged: true } as const;
    return startConsumer(client, options, jobs.happened);
  });
  const deliver = () => jobs.after(count, () => client.append('job', { stream }));
  const operations = all({
    'pause and resume one': () =>
      client.pauseGroup('g0', { stream }).then(() => client.resumeGroup('g0', { stream })),
  });
  return { grow, operations: [...operations, ...all({ 'a job for all': deliver }, true)] };
}

/** The subjects, by their names in ONLY. */
export const subjects: Record<string, Subject> = {
  keys: {
    what: 'keys',
    size: 10_000,
    prepare: ({ client }) => ({
      grow: each((at) => client.put(`k/${at}`, 'value')),
      operations: all({
        get: () => client.get('k/7'),
        'range of 10': () => client.range({ prefix: 'k/' }, { limit: 10 }),
        'put and delete': () => client.put('k/new', 'value').then(() => client.delete('k/new')),
        transaction: () => client.txn({ do: [{ add: 'k/sum', amount: 1 }] }),
      }),
    }),
  },
  idempotency: {
    what: 'idempotency keys',
    size: 2000,
    prepare: ({ client }) => {
      const put = (idempotencyKey: string) => client.put('key', 'value', { idempotencyKey });
      return { grow: each((at) => put(`${at}`)), operations: all({ repeat: () => put('0') }) };
    },
  },
  watches: {
    what: 'watches',
    size: 500,
    prepare: ({ client }) => {
      const events = new Events();
      let count = 0;
      const tell = () => events.after(count, () => client.put('watched', 'value'));
      return {
        grow: async (from, to) => {
          await each(() => drain(client.watch({ key: 'watched' }), events.happened))(from, to);
          count = to;
        },
        operations: [
          ...all({ 'put of another key': () => client.put('key', 'value') }),
          ...all({ 'put of their key': tell }, true),
        ],
      };
    },
  },
  leases: {
    what: 'leases with a key',
    size: 1000,
    prepare: ({ client }) => {
      const take = async (key: string) => {
        const lease = await client.lease(long);
        await client.put(key, 'value', { lease: lease.id });
        return lease;
      };
      const operations = all({ 'grant, put and revoke': async () => (await take('new')).revoke() });
      return { grow: each((at) => take(`k/${at}`)), operations };
    },
  },
  lock: { what: 'waiters of a lock', size: 100, prepare: (stage) => lockQueue(stage, () => 1) },
  semaphore: {
    what: 'holders, and as many waiters',
    size: 50,
    prepare: (stage) => lockQueue(stage, (waiters) => waiters),
  },
  streams: {
    what: 'streams with a retention',
    size: 500,
    prepare: ({ client }) => ({
      grow: each(async (at) => {
        await client.setRetention({ recordsMax: 10, ageMillisMax: 1e9 }, { stream: `s/${at}` });
        await client.append('record', { stream: `s/${at}` });
      }),
      operations: all({
        append: () => client.append('record', { stream: 's/0' }),
        'list 10': () => client.streams({ prefix: 's/', limit: 10 }),
        'create and delete': () =>
          client.append('record', { stream: 's/new' }).then(() => client.deleteStream('s/new')),
      }),
    }),
  },
  records: {
    what: 'records with keys',
    size: 5000,
    prepare: ({ client }) => ({
      grow: each((at) => client.append('record', { key: `k${at}` })),
      operations: all({
        'read 10': () => client.read({ from: 7, limit: 10 }),
        'read by key': () => client.read({ key: 'k7' }),
        'read by time': () => client.read({ since: Date.now() - 100, limit: 1 }),
      }),
    }),
  },
  follows: {
    what: 'follows of streams and of prefixes',
    size: 98,
    prepare: ({ client }) => ({
      grow: each((at) =>
        drain(
          at % 2 === 0 ? client.follow({ stream: `s${at}` }) : client.follow({ prefix: `p${at}/` }),
        ),
      ),
      operations: all({
        put: () => client.put('key', 'value'),
        'append for one': () => client.append('record', { stream: 'p1/a' }),
      }),
    }),
  },
  queues: {
    what: 'queues with a waiting consumer',
    size: 98,
    prepare: ({ client }) => {
      const jobs = new Events();
      return {
        grow: each((at) => startConsumer(client, { stream: `q${at}`, group: 'g' }, jobs.happened)),
        operations: all({
          put: () => client.put('key', 'value'),
          'a job': () => jobs.after(1, () => client.append('job', { stream: 'q0' })),
        }),
      };
    },
  },
  delays: {
    what: 'delayed jobs',
    size: 2000,
    prepare: async ({ client }) => {
      const jobs = new Events();
      await startConsumer(client, { stream: 'jobs', group: 'g' }, jobs.happened);
      const run = () => jobs.after(1, () => client.append('job', { stream: 'jobs' }));
      return {
        grow: each(() => client.append('job', { stream: 'jobs', delayMillis: 1e9 })),
        operations: all({ 'a job': run }),
      };
    },
  },
  groups: { what: 'groups on one stream', size: 98, prepare: groups },
  users: { what: 'users with limits', size: 100, prepare: users },
  clients: {
    what: 'clients',
    size: 20,
    prepare: ({ client, connect }) => ({
      grow: async (from, to) => {
        for (let at = from; at < to; at++) await (await connect()).put('key', 'value');
      },
      operations: all({ put: () => client.put('key', 'value'), get: () => client.get('key') }),
    }),
  },
  znodes: { what: 'children of a znode', size: 1000, prepare: znodes },
};

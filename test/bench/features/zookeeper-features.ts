/**
 * Features of ZooKeeper's protocol. Quorate and ZooKeeper get the same requests.
 */

import assert from 'node:assert/strict';
import { type Answer, ZkClient } from '../../support/zookeeper/zk-client.ts';
import type { Request } from '../../support/zookeeper/zk-codec.ts';
import { type Feature, perCall, type Timing, times, together } from './site.ts';

/** A session whose calls reject if they fail. */
type Session = ((request: Request) => Promise<Answer>) & { readonly client: ZkClient };

const data = 'value'.repeat(40);
const [ephemeral, sequential] = [1, 2];

async function open(address: string): Promise<Session> {
  const client = await ZkClient.connect(address);
  const call = async (request: Request): Promise<Answer> => {
    const answer = await client.call(request);
    const failed = [answer, ...(answer.parts ?? [])].find(({ error }) => error !== 0);
    assert.equal(failed?.error, undefined, `${request.op} ${request.path} has failed`);
    return answer;
  };
  return Object.assign(call, { client });
}

async function end(session: Session): Promise<void> {
  await session({ op: 'closeSession' });
  session.client.close();
}

/** A feature whose session has a node of its own, with so many children. */
function feature(
  { id, name, children = 0 }: { id: string; name: string; children?: number },
  time: (session: Session, path: string, address: string) => Promise<number>,
): Feature {
  const own: Timing = async ({ address }) => {
    const [session, path] = [await open(address), `/${id}`];
    await session({ op: 'create', path });
    await together(children, (n) => session({ op: 'create', path: `${path}/${n}`, data }));
    const millis = await time(session, path, address);
    await end(session);
    return millis;
  };
  return { id: `zk-${id}`, name: `ZooKeeper's protocol: ${name}`, own, zookeeper: own };
}

const multi = (id: string, count: number): Feature =>
  feature({ id, name: `a multi that creates ${count}, and one that deletes them` }, (call, root) =>
    perCall(async () => {
      for (const op of ['create', 'delete'] as const) {
        await call({ op: 'multi', ops: times(count, (n) => ({ op, path: `${root}/${n}`, data })) });
      }
    }),
  );

const listing = (id: string, children: number): Feature =>
  feature({ id, name: `listing ${children} children`, children }, (call, path) =>
    perCall(() => call({ op: 'getChildren', path })),
  );

const session = (id: string, count: number): Feature =>
  feature({ id, name: `a session with ${count} ephemeral, to its end` }, (_, root, address) =>
    perCall(async () => {
      const owner = await open(address);
      const flags = ephemeral | sequential;
      await together(count, () => owner({ op: 'create', path: `${root}/n`, data, flags }));
      await end(owner);
    }),
  );

const watches = (id: string, children: number): Feature =>
  feature({ id, name: `setting and firing ${children} watches`, children }, (call, root) =>
    perCall(async () => {
      await together(children, (n) => call({ op: 'getData', path: `${root}/${n}`, watch: true }));
      await together(children, (n) => call({ op: 'setData', path: `${root}/${n}`, data }));
      // A session gets an event before the answer to the write that has caused it.
      assert.equal(call.client.events.splice(0).length, children);
    }),
  );

/** In the order in which they run. */
export const zookeeperFeatures: readonly Feature[] = [
  multi('multis', 1000),
  multi('multi', 2),
  listing('children', 20_000),
  listing('child', 10),
  session('ephemerals', 2000),
  session('ephemeral', 1),
  watches('watches', 2000),
  watches('watch', 1),
];

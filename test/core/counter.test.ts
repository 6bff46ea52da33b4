/**
 * The core by itself: servers find each other, agree on a log, and heal. Their state is one number.
 * Clock, disk and network are simulated, so minutes pass in a moment, and each run is the same.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type CounterServer, inLocalNetwork } from './counter-server.ts';

/** Whether all these servers see each other, and nobody else, as the voters that are alive. */
function allVote(servers: readonly CounterServer[]): boolean {
  const names = servers.map(({ name }) => name).sort();
  return servers.every((server) => server.livingVoters().join() === names.join());
}

test('five servers find each other, lose two, and take in a sixth', () =>
  inLocalNetwork((network) => {
    // No server is told an address. Each only knows that five will create the cluster.
    const five = ['ann', 'bob', 'cat', 'dan', 'eve'].map((name) => network.start(name, 5));
    network.until('all five vote', () => allVote(five));
    assert.is(new Set(five.map(({ clusterId }) => clusterId)).size, 1);

    // Any server takes a write. A follower passes it to the leader.
    const counts = five.map((server) => server.add(10));
    assert.equal(counts, [10, 20, 30, 40, 50]);

    // The leader and one follower die without a word.
    const leader = five.find(({ isLeader }) => isLeader) as CounterServer;
    const [follower, ...three] = five.filter((server) => server !== leader);
    leader.kill();
    follower?.kill();

    // Three of five are a majority. They elect a leader, and have lost no write.
    network.until('another server leads', () => three.some(({ isLeader }) => isLeader));
    network.until('gossip has found the dead', () => allVote(three));
    const later = three.map((server) => server.add(1));
    assert.equal(later, [51, 52, 53]);

    // A sixth server finds the cluster, gets the count, and takes the place of a dead voter.
    const sixth = network.start('fay', 5);
    const four = [...three, sixth];
    network.until('the sixth votes', () => allVote(four));
    assert.is(sixth.clusterId, three[0]?.clusterId);
    assert.is(sixth.add(100), 153);
    network.until('all have the count', () => four.every(({ count }) => count === 153));
  }));

test('a server that comes after the log was compacted gets the count in a snapshot', () =>
  inLocalNetwork((network) => {
    const three = ['ann', 'bob', 'cat'].map((name) => network.start(name, 3));
    network.until('all three vote', () => allVote(three));
    for (let write = 0; write < 1000; write++) three[0]?.add(1);
    network.until('the log is compacted', () => three.every(({ isCompacted }) => isCompacted));

    const late = network.start('dan', 3);
    network.until('it has the count', () => late.count === 1000);
    assert.is(late.add(1), 1001);
  }));

test.run();

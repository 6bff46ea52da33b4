/**
 * Programs on networks that are slow, fall silent, or cut a server off. Each seed draws its
 * troubles. The library must never throw outside a call, a slow network alone must fail nothing,
 * and each program must be reachable soon after a majority is.
 */

import { test } from 'uvu';
import { messageBytesMax } from '../../../src/service/model/limits.ts';
import { topics } from '../checkers/message-checker.ts';
import { runStages, type Stage } from './programs-stage.ts';

/** How soon all programs must be reachable, milliseconds: an election, the longest pause of a
 * search, and the two confirmations of a move. */
const soonMillis = 15_000;

/** Large messages cross networks of 1 to 4 Mbit/s. */
function slowNetworks(stage: Stage): void {
  const { cluster, rng, running } = stage;
  const { lines } = cluster.world.network;
  for (const one of running) {
    const bytesPerSecond = rng.between(125_000, 500_000);
    lines.set(one.host, { bytesPerSecond, upFreeMillis: 0, downFreeMillis: 0 });
    one.timeoutMillis = 120_000;
  }
  for (let count = 0; count < 3; count++) {
    const to = rng.below(3) === 0 ? stage.pick(topics) : stage.pick(running).name;
    stage.pick(running).send(to, rng.between(messageBytesMax / 2, messageBytesMax - 100));
    stage.talk(rng.below(1000));
  }
  const hasEnded = () => running.every(({ sent }) => sent.every((one) => one.outcome !== 'open'));
  cluster.until(hasEnded, 'a message does not end');
  // A broadcast has ended when it has left its server, and may still be on the way to a receiver.
  cluster.pass(50_000);
  lines.clear();
  for (const one of running) one.timeoutMillis = 5000;
}

/** One server loses its links to the others, or all do. Programs still reach all of them. */
function cutOffServers(stage: Stage): void {
  const { cluster, rng } = stage;
  const { network } = cluster.world;
  const isolate = ({ number }: { number: number }): void => {
    for (const other of cluster.hosts) {
      network.block(number, other.number);
      network.block(other.number, number);
    }
  };
  if (rng.below(3) === 0) {
    for (const host of cluster.hosts) isolate(host);
    stage.talk(1000);
    cluster.pass(rng.below(20_000));
    network.unblockAll();
  }
  isolate(stage.pick(cluster.hosts));
  stage.talk(1000);
  cluster.pass(soonMillis);
  stage.assertReachable();
  network.unblockAll();
}

/** A server sends its programs away. Each falls silent at another packet of its move: towards all
 * servers, or only some. */
function silenceInMoves(stage: Stage): void {
  const { cluster, rng } = stage;
  const { network } = cluster.world;
  const packetsLeft = new Map(stage.running.map(({ host }) => [host, rng.between(1, 10)]));
  network.onSent = (host) => {
    const left = (packetsLeft.get(host) ?? 0) - 1;
    if (left >= 0) packetsLeft.set(host, left);
    if (left !== 0) return;
    const isTotal = rng.below(3) > 0;
    for (const { number } of cluster.hosts.filter(() => isTotal || rng.below(2) === 0)) {
      network.block(host, number);
      network.block(number, host);
    }
  };
  const host = stage.pick(cluster.hosts);
  host.process?.after(0, () => host.server?.askClientsToLeave());
  cluster.pass(100);
  network.onSent = null;
  stage.talk(500);
  cluster.pass(rng.below(8000));
  if (rng.below(3) === 0) stage.restart(host);
  network.unblockAll();
  cluster.pass(soonMillis);
  stage.assertReachable();
}

test('a slow network alone fails no message, and makes no program fail', () =>
  runStages(2, (stage) => {
    slowNetworks(stage);
    stage.assertUndisturbed();
  }));

test('in generated worlds, programs outlast slow networks, silence and cut-off servers', () =>
  runStages(6, (stage) => {
    const troubles = [slowNetworks, cutOffServers, silenceInMoves, silenceInMoves];
    for (let round = 0; round < 4; round++) {
      stage.pick(troubles)(stage);
      stage.cluster.pass(5000);
    }
  }));

test.run();

/**
 * Scripts about clients. Either a client dies with pending calls and another one replaces it. Or a
 * connection breaks while writes are pending: the client's own, or the one over which a follower
 * forwards them to the leader.
 */

import type { SimClient } from '../workloads/workload.ts';
import type { FaultControls, Part } from './fault-controls.ts';

const askMillisMax = 3000;

/** Waits for a client that has just sent a request and has at least `least` pending calls. */
function* asking(least: number): Part<SimClient | null> {
  const observation = yield {
    until: (seen) => seen.type === 'asked' && seen.client.open >= least,
    millis: askMillisMax,
  };
  return observation?.type === 'asked' ? observation.client : null;
}

/** Kills a client with pending calls. */
export function* killClient(controls: FaultControls): Part<void> {
  const { rng, world } = controls;
  const client = yield* asking(rng.between(1, 4));
  if (client === null) return;
  // The request is not sent yet, is in transit, or is being forwarded.
  yield* controls.pause(rng.below(3) === 0 ? 0 : rng.below(4000) / 1000);
  if (client.open === 0) return;
  controls.mark('client died');
  world.replaceClient(client);
}

/** Breaks a connection while writes are pending. */
export function* breakWindow(controls: FaultControls): Part<void> {
  const { rng, world } = controls;
  for (let times = rng.between(1, 3); times > 0; times--) {
    const client = yield* asking(rng.between(1, 3));
    if (client === null) return;
    yield* controls.pause(rng.below(3000) / 1000);
    const server = world.hosts.find(({ address }) => address === client.address);
    const leader = controls.hostOf(controls.leader() ?? undefined);
    if (server === undefined || client.open === 0) continue;
    const isPassedOn = leader !== null && leader !== server;
    controls.mark('link broke within a window');
    if (isPassedOn && rng.below(2) === 0) {
      controls.note(`the link of ${server.name} and ${leader.name} breaks`);
      world.network.breakBetween(server.number, leader.number);
    } else {
      controls.note(`the link of ${client.name} and ${server.name} breaks`);
      world.network.breakBetween(client.host, server.number);
    }
  }
}

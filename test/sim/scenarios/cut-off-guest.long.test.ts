/**
 * A world with users, in which one server has no leader for long. Drawn worlds seldom last long
 * enough for that. The guest (guest-work.ts) checks what that server shows.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { inMacroTask } from '../env/scheduler.ts';
import { etcdClass, type FaultClass, usersClass } from '../swarm.ts';
import { World } from '../world.ts';
import { calmSwarm } from './many-servers.ts';

const servers = 3;
const seconds = 30;

test('a server that is cut off for long shows the guest nothing, and the guest goes on', () =>
  inMacroTask(() => {
    const options = { seed: 1, seconds, servers, without: new Set<never>(), traceLines: 0 };
    const calm = calmSwarm(servers);
    const faults = new Set<FaultClass>([etcdClass, usersClass]);
    const workload = { ...calm.workload, pauseMillis: 80 };
    const world = new World(options, { ...calm, faults, workload });
    const { scheduler, network, hosts, checkers } = world;
    let leaderlessMillis = 0;
    const cutOff = (): void => {
      const lone = hosts.find(({ tracked }) => tracked?.leads === false);
      if (lone === undefined || !checkers.model.auth.admitsGuest('keys')) {
        return void scheduler.at(scheduler.nowMillis + 50, null, cutOff);
      }
      for (const { number } of hosts.filter((host) => host !== lone)) {
        network.block(lone.number, number);
        network.block(number, lone.number);
      }
      scheduler.at(scheduler.nowMillis + 15_000, null, () => {
        leaderlessMillis = lone.server?.replica?.leaderless()?.millis ?? 0;
        network.unblockAll();
      });
    };
    scheduler.at(5000, null, cutOff);
    world.run(seconds);
    assert.ok(leaderlessMillis > 12_000, `${leaderlessMillis}`);
  }));

test.run();

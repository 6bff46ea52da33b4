/**
 * Small worlds with zones, each with one reason to move a vote or the leadership. The checks are
 * those of every world with zones (healing-phase.ts, maintenance-checker.ts). The marks show that
 * the reason has occurred. Most seeds must show them, not all. The quiet phase begins with a bare
 * majority, which can elect the right leader. A disk that hangs can lose its vote for being slow.
 */
// time limit: 600 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { MembershipPolicy } from '../../../src/core/cluster/membership/planner/policy.ts';
import type { ServerRole } from '../../../src/core/transport/messages/member-record.ts';
import { sample } from '../../soak.ts';
import type { Mark } from '../marks.ts';
import { World } from '../world.ts';
import type { Place, Zones } from '../zones.ts';
import { calmSwarm } from './many-servers.ts';
import { withSeed } from './small-worlds.ts';

interface Script extends Partial<Omit<Zones, 'places'>> {
  /** For each server its zone, a digit if it shares its host, and a role after a colon. */
  readonly servers: string;
  readonly policy?: Partial<MembershipPolicy>;
  readonly marks: readonly Mark[];
}

function placeOf(word: string, at: number): Place {
  const [host = '', role = 'any'] = word.split(':');
  const zone = host.slice(0, 1);
  return { zone, host: host === zone ? `${zone}-${at}` : host, role: role as ServerRole };
}

/** @returns the script's marks that the world has shown */
function simulate({ servers: words, policy, marks, ...given }: Script, seed: number): Mark[] {
  const places = words.split(' ').map(placeOf);
  const zones = { remoteMillis: {}, illnesses: [], hasMaintenance: false, lasting: null, ...given };
  const servers = places.length;
  const seconds = zones.hasMaintenance ? 120 : 3;
  const calm = calmSwarm(servers);
  const world = new World(
    { seed, seconds, servers, without: new Set(), traceLines: 0 },
    {
      ...calm,
      tickMillis: 100,
      zones: { ...zones, places },
      policy: { ...calm.policy, votersWanted: 3, deadAfterMillis: 2000, ...policy },
    },
  );
  world.run(seconds);
  assert.ok(world.marks.count('safest voters stayed') > 0, 'the healing phase has not run');
  return marks.filter((mark) => world.marks.count(mark) > 0);
}

const scripts: Readonly<Record<string, Script>> = {
  'three voters that survive a zone are better than five': {
    servers: 'a a a b c',
    policy: { votersWanted: 5 },
    marks: [],
  },
  'three voters that survive a host are better than five': {
    servers: 'a1 a1 a1 a2 a3',
    policy: { votersWanted: 5 },
    marks: [],
  },
  'a standby replaces the voter of a zone without power': {
    servers: 'a b c d',
    lasting: 'zone without power',
    marks: ['dead voter replaced'],
  },
  'a standby replaces a voter whose disk hangs': {
    servers: 'a b c b',
    lasting: 'hung disk',
    marks: ['voter that stores nothing replaced'],
  },
  'a standby replaces a voter whose disk is full': {
    servers: 'a b c a',
    lasting: 'full disk',
    marks: ['voter with a full disk replaced'],
  },
  'a standby replaces a voter that keeps crashing': {
    servers: 'a b c a',
    lasting: 'crash loop',
    marks: ['crashing voter replaced'],
  },
  'a leader with a slow disk hands over': {
    servers: 'a b c',
    lasting: 'slow disk',
    marks: ['leader handed over for its slow disk'],
  },
  'a leader with a starved CPU hands over': {
    servers: 'a b c',
    lasting: 'starved CPU',
    marks: ['leader handed over for its starved CPU'],
  },
  'read replicas get no vote': {
    servers: 'a b c a:replica b:replica',
    policy: { votersWanted: 5 },
    marks: [],
  },
  'the leader moves to the preferred zone': {
    servers: 'a b c',
    policy: { leaderZones: ['c'] },
    marks: ['leader moved to a preferred place'],
  },
  'the only voter that may lead gives its vote to a preferred standby': {
    servers: 'a b:follower c:follower a',
    policy: { leaderServers: ['s4'] },
    lasting: 'slow disk',
    marks: [],
  },
  'a server that is marked not to lead hands over': {
    servers: 'a:follower b c',
    marks: ['marked leader handed over'],
  },
  'a distant leader moves once': {
    servers: 'a b c',
    remoteMillis: { a: 20, b: 1, c: 1 },
    marks: ['leader moved to a faster place'],
  },
  'two operators never stop a majority': {
    servers: 'a b c',
    hasMaintenance: true,
    marks: ['drained without a standby', 'drain refused', 'stop allowed', 'stop refused'],
  },
  'a drained voter gives its vote to a standby': {
    servers: 'a b c a',
    hasMaintenance: true,
    marks: ['drained voter replaced', 'drained without a vote'],
  },
};

for (const [name, script] of Object.entries(scripts)) {
  test(name, async () => {
    const seeds = sample(1, 5);
    const seen: Mark[] = [];
    for (let seed = 1; seed <= seeds; seed++) {
      await withSeed(seed, () => seen.push(...simulate(script, seed)));
    }
    for (const mark of script.marks) {
      const { length } = seen.filter((each) => each === mark);
      assert.ok(length > seeds / 2, `seen in ${length} of ${seeds} worlds: ${mark}`);
    }
  });
}

test.run();

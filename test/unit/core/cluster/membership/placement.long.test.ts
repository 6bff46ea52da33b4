/**
 * The planner against a search of all configurations. The search tries every failure of every set
 * of voters, and shares no code with the planner.
 *
 * For every cluster, from several sets of voters: the planner reaches a safest set, never lowers
 * what the cluster tolerates on the way, and then stops.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { PlannerInput } from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { plan } from '../../../../../src/core/cluster/membership/planner/planner.ts';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import { leaveJoint, planChange } from '../../../../../src/core/raft/configuration/conf-change.ts';
import { longDead, reporting, well, world } from './planner-world.ts';

/** Server `n` of a cluster is member `n + 1`. Sets of servers are bit masks. */
interface Server {
  readonly zone: number;
  readonly host: number;
  readonly isDead?: boolean;
}

const sizeOf = (set: number): number => set.toString(2).replaceAll('0', '').length;
const setOf = (ids: readonly number[]): number => ids.reduce((set, id) => set | (1 << (id - 1)), 0);

/** Judges sets of voters in one cluster. */
class Judge {
  readonly live: number;
  /** For zones, hosts and servers: the servers that fail with one of them. */
  readonly #groups: readonly (readonly number[])[];
  readonly #known = new Map<number, number>();

  constructor(servers: readonly Server[]) {
    const where = (is: (server: Server, at: number) => boolean): number =>
      servers.reduce((set, server, at) => (is(server, at) ? set | (1 << at) : set), 0);
    const groups = (key: (server: Server, at: number) => number): readonly number[] =>
      [...new Set(servers.map(key))].map((one) => where((server, at) => key(server, at) === one));
    this.live = where(({ isDead }) => isDead !== true);
    this.#groups = [groups(({ zone }) => zone), groups(({ host }) => host), groups((_, at) => at)];
  }

  /** Three digits: whether a zone may fail, how many hosts, and how many servers. */
  safety(voters: number): number {
    const known = this.#known.get(voters);
    if (known !== undefined) return known;
    const survives = (left: number, groups: readonly number[], failures: number): boolean =>
      sizeOf(left) * 2 > sizeOf(voters) &&
      (failures === 0 ||
        groups.every((group, at) => survives(left & ~group, groups.slice(at + 1), failures - 1)));
    const [zones, hosts, servers] = this.#groups.map((all) => {
      const groups = all.filter((group) => (group & voters) !== 0);
      let failures = 0;
      while (survives(voters & this.live, groups, failures + 1)) failures++;
      return failures;
    }) as [number, number, number];
    const safety = 100 * Math.min(zones, 1) + 10 * hosts + servers;
    this.#known.set(voters, safety);
    return safety;
  }

  /** The safety of the safest set of live servers, of an odd size up to `most`. */
  best(most: number): number {
    let best = 0;
    for (let set = this.live; set > 0; set = (set - 1) & this.live) {
      if (sizeOf(set) % 2 === 1 && sizeOf(set) <= most) best = Math.max(best, this.safety(set));
    }
    return best;
  }
}

const stepsMax = 10;

/** Lets the planner work until it rests. @returns how many changes of voters it made. */
function heal(
  servers: readonly Server[],
  judge: Judge,
  start: number,
  votersWanted: number,
): number {
  const ids = servers.map((_, at) => at + 1);
  const views = Object.fromEntries(
    servers.map(({ zone, host, isDead }, at) => [
      at + 1,
      reporting({ zone: `z${zone}`, host: `h${host}` }, isDead ? longDead : well),
    ]),
  );
  const isVoter = (id: number): boolean => (start & setOf([id])) !== 0;
  const policy = { ...defaultPolicy, votersWanted };
  const leader = ids.find((id) => isVoter(id) && !servers[id - 1]?.isDead) as number;
  const learners = ids.filter((id) => !isVoter(id));
  let input: PlannerInput = world(ids.filter(isVoter), learners, views, { policy, leader });
  const story = [`${JSON.stringify(servers)}, ${votersWanted} of ${input.configuration.voters}`];
  let changes = 0;
  for (let made = plan(input); made.kind !== 'rest'; made = plan(input)) {
    story.push(made.reason);
    if (story.length > stepsMax + servers.length) assert.unreachable(`no end: ${story.join('\n')}`);
    if (made.kind === 'transfer') {
      input = { ...input, leader: made.to };
      continue;
    }
    const planned = planChange(input.configuration, made.changes, 99, made.reason);
    if (!planned.ok) throw new Error(planned.message);
    const [before, after] = [
      setOf(input.configuration.voters),
      setOf(planned.configuration.voters),
    ];
    const isOrdered = sizeOf(before) > votersWanted || sizeOf(before) % 2 === 0;
    if (!isOrdered && judge.safety(after) < judge.safety(before)) {
      assert.unreachable(`a step lowers the safety: ${story.join('\n')}`);
    }
    if (after !== before) changes++;
    input = { ...input, configuration: leaveJoint(planned.configuration) };
  }
  const [reached, best] = [
    judge.safety(setOf(input.configuration.voters)),
    judge.best(votersWanted),
  ];
  if (reached !== best) assert.unreachable(`safety ${reached}, not ${best}: ${story.join('\n')}`);
  return changes;
}

/** All ways to write `total` as a sum of at most `parts` numbers, the largest first. */
function* partitions(total: number, parts: number, most = total): Generator<readonly number[]> {
  if (total === 0) return yield [];
  for (let first = Math.min(total, most); parts > 0 && first > 0; first--) {
    for (const rest of partitions(total - first, parts - 1, first)) yield [first, ...rest];
  }
}

/** All ways to choose one item of each list. */
function product<T>(lists: readonly (readonly T[])[]): readonly (readonly T[])[] {
  return lists.reduce<T[][]>(
    (all, list) => all.flatMap((one) => list.map((x) => [...one, x])),
    [[]],
  );
}

/** All clusters of up to 9 servers in up to 4 zones, as the sizes of the zones. */
const zoneSizes = [1, 2, 3, 4, 5, 6, 7, 8, 9].flatMap((servers) => [...partitions(servers, 4)]);

/** A set that takes so many of the first servers of each group. */
function firstOfEach(sizes: readonly number[], counts: readonly number[]): number {
  let [set, at] = [0, 0];
  for (const [group, size] of sizes.entries()) {
    set |= ((1 << (counts[group] as number)) - 1) << at;
    at += size;
  }
  return set;
}

/** All counts from 0 to each size. */
const countsUpTo = (sizes: readonly number[]) =>
  product(sizes.map((size) => Array.from({ length: size + 1 }, (_, count) => count)));

test('from any voters in all clusters of up to 9 servers in 4 zones, it finds a safest set', () => {
  let runs = 0;
  for (const sizes of zoneSizes) {
    const zones = sizes.flatMap((size, zone) => Array<number>(size).fill(zone));
    for (const hostOf of [(at: number) => at, () => 0]) {
      const servers = zones.map((zone, at) => ({ zone, host: hostOf(at) }));
      const judge = new Judge(servers);
      for (const counts of countsUpTo(sizes).slice(1)) {
        for (const wanted of [3, 5, 7]) heal(servers, judge, firstOfEach(sizes, counts), wanted);
        runs += 3;
      }
    }
  }
  assert.is(zoneSizes.length, 70);
  assert.ok(runs > 7000, `only ${runs} runs`);
});

/** A random set of servers in which the live ones are a majority. */
function drawVoters(rng: Rng, count: number, live: number): number {
  for (;;) {
    const set = rng.below(2 ** count);
    if (sizeOf(set & live) * 2 > sizeOf(set)) return set;
  }
}

test('so it does for all ways in which the servers of a zone can share hosts', () => {
  const rng = new Rng(1);
  let clusters = 0;
  for (const sizes of zoneSizes) {
    for (const hostSizes of product(sizes.map((size) => [...partitions(size, size)]))) {
      const servers = hostSizes.flatMap((hosts, zone) =>
        hosts.flatMap((size, at) => Array<Server>(size).fill({ zone, host: 10 * zone + at })),
      );
      const judge = new Judge(servers);
      for (const wanted of [3, 5, 7]) {
        heal(servers, judge, drawVoters(rng, servers.length, judge.live), wanted);
      }
      clusters++;
    }
  }
  assert.is(clusters, 884);
});

test('so it does with dead servers, and with hosts that belong to several zones', () => {
  const rng = new Rng(2);
  let changes = 0;
  for (let run = 0; run < 1500; run++) {
    const [zones, hosts] = [rng.between(1, 4), rng.between(1, 9)];
    const servers = Array.from({ length: rng.between(3, 9) }, (_, at) => {
      return {
        zone: rng.below(zones),
        host: rng.below(hosts),
        isDead: at > 2 && rng.below(3) === 0,
      };
    });
    const judge = new Judge(servers);
    const start = drawVoters(rng, servers.length, judge.live);
    changes += heal(servers, judge, start, 3 + 2 * rng.below(3));
  }
  assert.ok(changes > 1000, `only ${changes} changes`);
});

test('so it does in larger clusters, of which it searches only a part', () => {
  const rng = new Rng(3);
  for (let run = 0; run < 60; run++) {
    const zones = rng.between(1, 4);
    const servers = Array.from({ length: rng.between(11, 13) }, () => {
      const zone = rng.below(1 + rng.below(zones));
      return { zone, host: 10 * zone + rng.below(1 + rng.below(6)) };
    });
    const judge = new Judge(servers);
    heal(servers, judge, drawVoters(rng, servers.length, judge.live), run % 2 === 0 ? 3 : 5);
  }
});

test('99 servers that have created a cluster together keep five votes, in three zones', () => {
  const ids = Array.from({ length: 99 }, (_, at) => at + 1);
  const views = Object.fromEntries(
    ids.map((id) => [id, reporting({ zone: `z${Math.ceil(id / 33)}` })]),
  );
  const made = plan(world(ids, [], views));
  assert.ok(made.kind === 'change');
  const planned = planChange(
    world(ids, []).configuration,
    made.kind === 'change' ? made.changes : [],
    100,
    '',
  );
  assert.equal(planned.ok && planned.configuration.voters, [1, 2, 34, 35, 67]);
});

test.run();

/**
 * What a server reports about itself when things do not go on: who is missing, since when, and what
 * would be needed.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { durationText } from '../../../../../src/core/base/text/units.ts';
import type { ClusterReplica } from '../../../../../src/core/cluster/membership/membership-runner.ts';
import {
  clusterStatus,
  type StatusSources,
} from '../../../../../src/core/cluster/wiring/status.ts';
import type { Configuration } from '../../../../../src/core/raft/types.ts';
import type { ScrubReport } from '../../../../../src/core/replica/health/scrub-report.ts';
import type { Peers } from '../../../../../src/core/replica/links/peers.ts';
import { noService } from '../../../../../src/core/replica/replica-service.ts';
import type { MemberRecord } from '../../../../../src/core/transport/messages/member-record.ts';
import type {
  ObservedStatus,
  SnapshotOnItsWay,
} from '../../../../../src/core/wire/status/status.ts';
import { configurationOf } from '../../../../support/state/fixtures.ts';
import { noGossip } from '../no-gossip.ts';

/** For how long each peer has been silent; one that is not here never was heard. */
type Silence = Readonly<Record<string, number>>;

type HealthAndRecords = StatusSources['gossip'];

/** Gossip that has heard nothing. */
const unheard: HealthAndRecords = { ...noGossip, record: () => null };

const roster = { isDead: () => false };

/** What was measured of the clocks. */
const clock = { offsetMillis: (peer: string) => (peer === 'p2' ? -1500 : null) };

/** Who leads, whom the asked server calls standbys, and which snapshots are on their way: to
 * others, from a leader, and to itself. */
interface Leads {
  readonly leader: number;
  readonly standbys: readonly number[];
  readonly unhealthy?: MemberRecord['unhealthy'];
  readonly orders?: ReadonlyMap<number, SnapshotOnItsWay>;
  readonly incoming?: SnapshotOnItsWay;
  readonly error?: string;
  readonly scrub?: Pick<ScrubReport, 'status' | 'line' | 'ranges'>;
  readonly progress?: ReadonlyMap<number, { readonly match: number }>;
}

/** The status of member 1, who knows no leader. */
function statusOf(
  configuration: Configuration,
  silence: Silence,
  self = 'p1',
  gossip: HealthAndRecords = unheard,
  leads: Leads = { leader: 0, standbys: [] },
): ObservedStatus {
  const peers = {
    recentHandshakes: () => [],
    self: { clusterName: 'c', version: '1', name: self.replace('p', 'n') },
    silentForMillis: (peer: string) => silence[peer] ?? Number.POSITIVE_INFINITY,
    addressesOf: () => [],
  };
  const core = {
    role: leads.leader === Number(self.slice(1)) ? 'leader' : 'follower',
    term: 3,
    leader: leads.leader,
    commit: 1,
    applied: 1,
    lastIndex: 1,
    configuration,
    configurationIndex: 17,
    votersOutgoing: configuration.votersOutgoing,
    progress: leads.progress ?? new Map(),
  };
  const member = {
    core: { status: () => core },
    identity: { clusterId: 'aa', memberId: Number(self.slice(1)) },
    membership: { standbys: () => leads.standbys, unhealthy: () => leads.unhealthy ?? [] },
    alarm: { line: 'the disk is full' },
    service: noService,
    snapshots: {
      receiver: { status: leads.incoming ?? null },
      orders: { statusOf: (id: number) => leads.orders?.get(id) ?? null },
      scrub: leads.scrub ?? { status: null, line: null },
    },
    versions: { status: () => ({ version: 1, waitsFor: null }) },
    states: { alikeAt: 5, line: null },
  };
  return clusterStatus({
    peers: peers as unknown as Peers,
    selfPeerId: self,
    replica: member as unknown as ClusterReplica,
    waitingFor: null,
    otherClusters: [],
    leaderless: { millis: 40, lastLeader: 'n2' },
    gossipSent: { frames: 20, bytes: 300 },
    gossip,
    roster,
    clock,
    clients: 3,
    error: leads.error ?? null,
    isStopped: false,
  });
}

test('how far the scrubbing of files is, and what it found', () => {
  const scrubOf = (bytes: number, total: number): unknown => {
    const scrub = { status: { bytes, total, rounds: 3 }, line: 'damaged', ranges: 2 };
    const leads = { leader: 0, standbys: [], scrub };
    return statusOf(configurationOf([1]), {}, 'p1', unheard, leads).self.scrub;
  };
  assert.equal(scrubOf(299, 1000), { rounds: 3, percent: 29, damagedPlaces: 2 });
  assert.equal(scrubOf(0, 0), { rounds: 3, percent: 0, damagedPlaces: 2 });
});

const joint: Configuration = {
  ...configurationOf([1, 2, 3, 4, 5]),
  voters: [1, 4, 5],
  votersOutgoing: [1, 2, 3],
};

const rows: readonly (readonly [string, Configuration, Silence, string])[] = [
  [
    'most are missing',
    configurationOf([1, 2, 3]),
    { p2: 12_400 },
    'n2 or n3 to answer (1 of 3 voters reachable: no writes until then)',
  ],
  [
    'enough are there',
    configurationOf([1, 2, 3]),
    { p2: 0, p3: 300_000 },
    'an election to end (2 of 3 voters reachable)',
  ],
  [
    'all are there',
    configurationOf([1, 2, 3]),
    { p2: 0, p3: 0 },
    'an election to end (3 of 3 voters reachable)',
  ],
  [
    'learners do not help',
    configurationOf([1, 2], [3]),
    { p2: 900, p3: 0 },
    'n2 to answer (1 of 2 voters reachable: no writes until then)',
  ],
  [
    'one half of a change is not enough',
    joint,
    { p2: 5000, p3: 5000, p4: 0, p5: 0 },
    'enough of n2, n3 to answer (3 of 5 voters reachable: no writes until then)',
  ],
];

for (const [what, configuration, silence, expected] of rows) {
  test(`without a leader it says why: ${what}`, () => {
    assert.is(statusOf(configuration, silence).self.waitingFor, expected);
  });
}

test('a learner does not count itself', () => {
  const { self } = statusOf(configurationOf([1, 2], [3]), { p1: 2000, p2: 2000 }, 'p3');
  const waits = 'n1 and n2 to answer (0 of 2 voters reachable: no writes until then)';
  assert.is(self.waitingFor, waits);
});

test('what is not known of a member is not shown as a number', () => {
  const heard = { recentlyActive: true, match: 7 };
  const progress = new Map([
    [2, heard],
    [3, { recentlyActive: false, match: 0 }],
  ]);
  const record = (peer: string) =>
    (peer === 'p2' ? { version: '0.2.0' } : null) as MemberRecord | null;
  const leads = { leader: 1, standbys: [], progress };
  const { members } = statusOf(
    configurationOf([1, 2, 3]),
    { p2: 0 },
    'p1',
    { ...unheard, record },
    leads,
  );
  assert.equal(
    members.map(({ matchIndex, version }) => [matchIndex, version]),
    [
      [1, '1'],
      [7, '0.2.0'],
      [null, null],
    ],
  );
});

test('it says its configuration, when it heard each member, and who led last', () => {
  const status = statusOf(configurationOf([1, 2, 3]), { p2: 12_400.7 });
  assert.is(status.configurationIndex, 17);
  assert.equal(
    status.members.map(({ silentMillis }) => silentMillis),
    [0, 12_401, null],
  );
  assert.equal(status.self.leaderless, { millis: 40, lastLeader: 'n2' });
  assert.is(status.self.alarm, 'the disk is full');
});

test('a member that said that it stops has left; one that just died is dead', () => {
  for (const update of ['left', 'dead'] as const) {
    const gossip = { ...unheard, health: () => ({ update, deadForMillis: 1 }) };
    const { members } = statusOf(configurationOf([1, 2]), { p2: 100 }, 'p1', gossip);
    assert.equal(
      members.map(({ health }) => health),
      ['alive', update],
    );
  }
});

test('a member that is down is no standby, whatever the last leader has said', () => {
  const roles = (['alive', 'suspect', 'dead', 'left'] as const).map((update) => {
    const gossip = { ...unheard, health: () => ({ update, deadForMillis: 0 }) };
    const leads = { leader: 0, standbys: [2] };
    return statusOf(configurationOf([1], [2]), { p2: 100 }, 'p1', gossip, leads).members[1]?.role;
  });
  assert.equal(roles, ['standby', 'standby', 'learner', 'learner']);
});

test('where a member stands, and how its disk is, is what its record says', () => {
  const records = new Map([
    ['p1', { zone: 'eu-1', host: 'h1', disk: 'slow' }],
    ['p2', { zone: null, host: null, disk: 'well' }],
  ]);
  const record = (peer: string) => (records.get(peer) ?? null) as MemberRecord | null;
  const { members } = statusOf(configurationOf([1, 2, 3]), {}, 'p1', { ...unheard, record });
  assert.equal(
    members.map(({ zone, host, disk }) => [zone, host, disk]),
    [
      ['eu-1', 'h1', 'slow'],
      [null, null, 'well'],
      [null, null, null],
    ],
  );
});

test('what was measured of the clocks is in it', () => {
  const { members } = statusOf(configurationOf([1, 2]), {});
  assert.equal(
    members.map(({ clockOffsetMillis }) => clockOffsetMillis),
    [null, -1500],
  );
});

test('a snapshot on its way is told by who sends it and by who gets it', () => {
  const snapshot = { index: 900, percent: 43 };
  const shown = (self: string, leads: Partial<Leads>): readonly (number | null)[] => {
    const all = { leader: 1, standbys: [], ...leads };
    const { members } = statusOf(configurationOf([1, 2], [3]), {}, self, unheard, all);
    return members.map((member) => member.snapshot?.percent ?? null);
  };
  assert.equal(shown('p1', { orders: new Map([[3, snapshot]]) }), [null, null, 43]);
  assert.equal(shown('p3', { incoming: snapshot }), [null, null, 43]);
  assert.equal(shown('p2', {}), [null, null, null]);
});

/** Gossip to which all members are alive. Their records are in the order of their ids. */
function hearing(records: readonly Partial<MemberRecord>[]): HealthAndRecords {
  return {
    health: () => ({ update: 'alive', deadForMillis: 0 }),
    record: (peer) => (records[Number(peer.slice(1)) - 1] ?? null) as MemberRecord | null,
  };
}

const allHeard: Silence = { p1: 0, p2: 0, p3: 0, p4: 0, p5: 0, p6: 0 };
const five = configurationOf([1, 2, 3, 4, 5], [6]);

test('it says how many servers, hosts and zones may fail', () => {
  // A letter for each member, in which "-" is none.
  const rows: readonly (readonly [Configuration, string, string, readonly (number | null)[]])[] = [
    [five, '------', '------', [2, 2, null]],
    [five, 'xxxxxy', '------', [2, 0, null]],
    [five, 'xxyzuv', 'aabbcc', [2, 1, 1]],
    [five, '------', 'aaabbc', [2, 2, 0]],
    [five, '------', '---abc', [2, 2, 0]],
    [joint, '-----', 'abcbc', [1, 1, 1]],
    [joint, '-----', 'aacbc', [1, 1, 0]],
    [joint, 'xyzxu', 'abcbc', [1, 0, 1]],
  ];
  const named = (letter = '-') => (letter === '-' ? null : letter);
  for (const [configuration, hosts, zones, expected] of rows) {
    const records = [...hosts].map((host, at) => ({ host: named(host), zone: named(zones[at]) }));
    const status = statusOf(configuration, allHeard, 'p1', hearing(records));
    const { faultTolerance, hostTolerance, zoneTolerance } = status;
    assert.equal([faultTolerance, hostTolerance, zoneTolerance], expected, `${hosts} ${zones}`);
  }
});

test('voters without a link are named, and tolerate less', () => {
  const shown = (unlinked: readonly number[]) => {
    const records = five.members.map(({ id }) => ({ unlinked: id === 3 ? unlinked : [] }));
    const { faultTolerance, missingLinks } = statusOf(five, allHeard, 'p1', hearing(records));
    return [faultTolerance, missingLinks?.split(':')[0]];
  };
  assert.equal(shown([6]), [2, undefined], 'a learner does not count');
  assert.equal(shown([2, 4]), [1, 'there is no link between n2 and n3, or n3 and n4']);
});

test('a voter that is drained, unhealthy or has a full disk counts as failed', () => {
  const shown = (drainedId: number, unhealthyId: number, fullId: number): number => {
    const members = five.members.map((one) => {
      return one.id === drainedId ? { ...one, drained: true as const } : one;
    });
    const records = members.map(({ id }) => ({ disk: id === fullId ? 'full' : 'slow' }) as const);
    const unhealthy = [{ id: unhealthyId, problem: 'behind' as const }];
    const leads = { leader: 1, standbys: [], unhealthy };
    const status = statusOf({ ...five, members }, allHeard, 'p1', hearing(records), leads);
    const marked = status.members.filter(({ drained }) => drained).map(({ memberId }) => memberId);
    assert.equal(marked, [drainedId]);
    return status.faultTolerance;
  };
  assert.is(shown(6, 6, 6), 2, 'a learner does not count');
  assert.is(shown(2, 6, 6), 1, 'drained');
  assert.is(shown(6, 2, 6), 1, 'unhealthy');
  assert.is(shown(6, 6, 2), 1, 'full');
  assert.is(shown(2, 2, 2), 1, 'one voter counts once');
  assert.is(shown(2, 3, 4), 0, 'it is never negative');
});

test('who is unhealthy is told by the leader, and elsewhere by what the leader says', () => {
  const gossip = hearing([{ unhealthy: [{ id: 3, problem: 'crashing' }] }, { unhealthy: [] }]);
  const problems = (self: string, leader: number): readonly unknown[] => {
    const leads = { leader, standbys: [], unhealthy: [{ id: 2, problem: 'full' as const }] };
    const { members } = statusOf(configurationOf([1, 2, 3]), allHeard, self, gossip, leads);
    return members.map(({ problem }) => problem);
  };
  assert.equal(problems('p1', 1), [null, 'full', null]);
  assert.equal(problems('p2', 1), [null, null, 'crashing']);
  assert.equal(problems('p3', 2), [null, null, null]);
  assert.equal(problems('p3', 0), [null, null, null]);
});

test('a server with the role replica is shown as one once it has no vote', () => {
  const gossip = hearing([{}, { role: 'replica' }, { role: 'replica' }, { role: 'follower' }]);
  const { members } = statusOf(configurationOf([1, 2], [3, 4]), allHeard, 'p1', gossip);
  assert.equal(
    members.map(({ role }) => role),
    ['voter', 'voter', 'replica', 'learner'],
  );
});

test('what gossip has sent is told, in a cluster and on the way to one', () => {
  assert.equal(statusOf(configurationOf([1]), {}).self.gossipSent, { frames: 20, bytes: 300 });
  const peers = {
    self: { clusterName: 'c', version: '1', name: 'n1' },
    recentHandshakes: () => [],
  };
  const { self } = clusterStatus({
    peers: peers as unknown as Peers,
    selfPeerId: 'p1',
    replica: null,
    waitingFor: 'a cluster',
    leaderless: null,
    gossipSent: { frames: 2, bytes: 30 },
    gossip: unheard,
    roster,
    clock,
    otherClusters: [],
    clients: 0,
    error: null,
    isStopped: false,
  });
  assert.equal(self.gossipSent, { frames: 2, bytes: 30 });
});

test('a server that cannot start over says why, and names no leader', () => {
  const leads = { leader: 1, standbys: [], error: 'its log is damaged' };
  const { leader, self } = statusOf(configurationOf([1, 2]), {}, 'p1', unheard, leads);
  assert.is(leader, null);
  assert.is(self.alarm, 'its log is damaged');
  assert.is(self.waitingFor, 'a leader of its cluster, to join again');
  assert.is(self.clients, 3);
});

test('times that went by', () => {
  const hour = 3_600_000;
  const texts = [0, 999, 1000, 119_999, 120_000, 2 * hour - 1, 2 * hour].map(durationText);
  assert.equal(texts, ['0 ms', '999 ms', '1 s', '119 s', '2 min', '119 min', '2 h']);
  assert.equal([48 * hour - 1, 48 * hour].map(durationText), ['47 h', '2 days']);
});

test.run();

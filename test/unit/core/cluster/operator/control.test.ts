/**
 * Who is told that he was removed, and when: his own log may never report it. And how a
 * leader answers the requests about maintenance that other servers pass on, and a member those
 * about itself.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PeerAddresses } from '../../../../../src/core/base/encoding/address-list.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { Control, type ControlDeps } from '../../../../../src/core/cluster/operator/control.ts';
import { givenUpError } from '../../../../../src/core/machine/cluster-stage.ts';
import { Refs } from '../../../../../src/core/replica/consensus/driver.ts';
import type { ReplicaView } from '../../../../../src/core/replica/replica-ports.ts';
import {
  decodeControl,
  encodeControl,
} from '../../../../../src/core/transport/messages/control-codec.ts';
import type { ControlMessage } from '../../../../../src/core/transport/messages/peer-messages.ts';
import type {
  LeaderMethod,
  OperatorRequest,
} from '../../../../../src/core/wire/operator-methods.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { configurationOf } from '../../../../support/state/fixtures.ts';

const book = [{ peerId: 'q1', addresses: ['10.0.0.1:5', '127.0.0.1:5'] }];

const tombstone = { id: 7, peerId: 'q7', name: 's7', removedAtIndex: 9, mayRejoin: false };

/** A member whose machine knows one removed member, and a peer that sends its handshake as
 * `memberId`. */
function stage(peer: string, memberId: number | null, isOnThisHost = true, parts: object = {}) {
  const reported: ControlMessage[] = [];
  const learned: PeerAddresses[] = [];
  const peerHandshake = { memberId, clusterId: 'c1' };
  const deps = {
    clock: new FakeClock(),
    transport: {
      send: (_to: string, _channel: string, [frame]: readonly Uint8Array[]) => {
        reported.push(decodeControl(frame as Uint8Array));
        return true;
      },
    },
    peers: {
      peerHandshake: () => peerHandshake,
      self: { name: 's2' },
      peerOf: () => peer,
      addressesOfMembers: () => book,
      isOnThisHost: () => isOnThisHost,
      learn: (peers: readonly PeerAddresses[]) => learned.push(...peers),
    },
    refs: new Refs(new Rng(1)),
    replica: () =>
      ({ machine: { members: { tombstones: [tombstone] } }, ...parts }) as unknown as ReplicaView,
  };
  const control = new Control(deps as unknown as ControlDeps);
  return { control, deps, reported, learned, peerHandshake, peer, clock: deps.clock };
}

const removed = { type: 'removed', memberId: 7, index: 9, mayRejoin: false };

test('a removed member is notified when its link comes up, others get addresses', () => {
  const gone = stage('q7', 7);
  gone.control.linkUp(gone.peer);
  assert.equal(gone.reported, [removed]);
  const member = stage('q8', 8);
  member.control.linkUp(member.peer);
  assert.equal(member.reported, [{ type: 'peers', peers: book }]);
});

test('loopback addresses are told to servers of this machine, and believed of them', () => {
  for (const isOnThisHost of [true, false]) {
    const { control, reported, learned, peer } = stage('q8', 8, isOnThisHost);
    control.linkUp(peer);
    control.frame(peer, encodeControl({ type: 'peers', peers: book }));
    const addresses = isOnThisHost ? ['10.0.0.1:5', '127.0.0.1:5'] : ['10.0.0.1:5'];
    assert.equal(reported, [{ type: 'peers', peers: [{ peerId: 'q1', addresses }] }]);
    assert.equal(learned, [{ peerId: 'q1', addresses }]);
  }
});

test('one that was removed before it learned of its admission is told when it reconnects', () => {
  const { control, reported, peerHandshake, peer } = stage('q7', null);
  control.linkUp(peer);
  control.configured(9);
  // It was in no cluster when that came, and took it for another's.
  reported.length = 0;
  peerHandshake.memberId = 7;
  control.handshakeRepeated(peer);
  assert.equal(reported, [removed]);
});

test('nobody is told for handshake with an id that was another key\u2019s', () => {
  const { control, reported, peer } = stage('q9', 7);
  control.handshakeRepeated(peer);
  assert.equal(reported, []);
});

test('an admission that follows giveUp in the log is reported as a rejection', () => {
  const machine = { stage: 'unused' };
  const join = (_server: unknown, answer: (outcome: unknown) => void): void => {
    machine.stage = 'givenUp';
    answer({ ok: true, value: 4 });
  };
  const { control, reported, peer } = stage('q8', null, true, {
    machine,
    identity: { clusterId: 'c1' },
    core: { status: () => ({ role: 'leader' }) },
    versions: { validateJoiningServer: () => null },
    membership: { join },
  });
  const member = { peerId: peer, incarnation: 'a'.repeat(16), name: 's8' };
  control.frame(peer, encodeControl({ type: 'join', ref: 1, member, machineVersion: 1 }));
  assert.equal(reported, [{ type: 'rejected', ref: 1, error: givenUpError }]);
});

test('a newcomer is checked after a read barrier, but no member and no former member', () => {
  const refused = { code: 'PERMISSION_DENIED', message: 'not announced' };
  const noLeader = { code: 'NO_LEADER', message: 'no leader' };
  for (const [peer, handshake, barrier, wanted] of [
    ['q8', { clusterId: null }, null, refused],
    ['q8', { clusterId: 'c1' }, null, refused],
    ['q8', { clusterId: null, formerClusterId: 'c2' }, null, refused],
    ['q8', { clusterId: null, addresses: ['announced:1'] }, noLeader, noLeader],
    ['q8', { clusterId: null, addresses: ['announced:1'] }, null, 'asked'],
    ['q8', { clusterId: null, formerClusterId: 'c1' }, null, 'asked'],
    ['q2', { clusterId: 'c1' }, null, 'asked'],
  ] as const) {
    const asked: string[] = [];
    const { control, deps, reported, peerHandshake } = stage(peer, null, true, {
      identity: { clusterId: 'c1' },
      core: { status: () => ({ role: 'leader' }), configuration: { members: [{ peerId: 'q2' }] } },
      reads: { barrier: (then: (error: unknown) => void) => then(barrier) },
      versions: { validateJoiningServer: () => null },
      membership: { join: () => asked.push('asked') },
    });
    const validateNewcomer = ([address]: string[]) => (address === 'announced:1' ? null : refused);
    Object.assign(deps, { validateNewcomer });
    Object.assign(peerHandshake, handshake);
    const member = { peerId: 'q8', incarnation: 'a'.repeat(16), name: 's8' };
    control.frame(peer, encodeControl({ type: 'join', ref: 1, member, machineVersion: 1 }));
    assert.equal([...asked, ...reported.map((one) => 'error' in one && one.error)], [wanted]);
  }
});

/** What the leader of n1, n2 and n3 answers through a follower. Its planner replies with what it
 * was asked. @param damage what happens to the answer on its way */
function answerTo(
  request: OperatorRequest<LeaderMethod>,
  damage = (sent: ControlMessage) => sent,
): string {
  const echo = (...asked: unknown[]) => ({ ok: true, value: asked.join(' ') });
  const change = (what: string) => (id: number, answer: (outcome: unknown) => void) =>
    answer(echo(what, id));
  const status = { role: 'leader', leader: 1, configuration: configurationOf([1, 2, 3]) };
  const leader = stage('q8', 8, true, {
    identity: { clusterId: 'c1' },
    core: { status: () => status },
    membership: {
      drain: change('drain'),
      undrain: change('undrain'),
      transfer: change('transfer'),
      remove: (id: number, force: boolean, answer: (outcome: unknown) => void) =>
        answer(echo('remove', id, force)),
      canStop: (...asked: unknown[]) => ({ ok: true, value: { message: asked.join(' ') } }),
      why: (name: string) => ({ name, lines: Array(Number(name)).fill('x'.repeat(1000)) }),
      nameOf: (id: number) => `n${id}`,
      whyNotLeader: (id: number) => (id === 3 ? 'is drained' : null),
    },
  });
  const core = { status: () => ({ ...status, role: 'follower' }) };
  const follower = stage('q1', 1, true, { core, identity: { memberId: 8 } });
  const answers: string[] = [];
  follower.control.administer(request, (outcome) => {
    if (!outcome.ok) answers.push(`${outcome.error.code}: ${outcome.error.message}`);
    else if ('lines' in outcome.value) answers.push(`${outcome.value.lines.length} lines`);
    else if ('message' in outcome.value) answers.push(outcome.value.message);
  });
  for (const sent of follower.reported) leader.control.frame(leader.peer, encodeControl(sent));
  assert.is(leader.reported.length, 1);
  follower.control.frame(
    follower.peer,
    encodeControl(damage(leader.reported[0] as ControlMessage)),
  );
  return answers.join();
}

test('the leader finds the members that a request names, or says which one is unknown', () => {
  const unknown = 'NOT_FOUND: no member is named "x"; there are n1, n2, n3';
  const rows: readonly (readonly [OperatorRequest<LeaderMethod>, string])[] = [
    [{ type: 'drain', name: 'n2' }, 'drain 2'],
    [{ type: 'undrain', name: 'id:3' }, 'undrain 3'],
    [{ type: 'removeMember', name: 'n2', force: true }, 'remove 2 true'],
    [{ type: 'drain', name: 'x' }, unknown],
    [{ type: 'canStop', names: ['n3', '1'], zone: 'eu' }, '3,1 eu'],
    [{ type: 'canStop', names: ['n3', 'x'], zone: '' }, unknown],
    [{ type: 'transferLeader', name: 'n2' }, 'transfer 2'],
    [
      { type: 'transferLeader', name: 'n3' },
      'CHANGE_REFUSED: n3 is drained, so it cannot lead; see "quorate members"',
    ],
  ];
  for (const [request, expected] of rows) assert.is(answerTo(request), expected);
});

test('an answer of the leader that is too large for a message is an error', () => {
  assert.is(answerTo({ type: 'why', name: '250' }), '250 lines');
  assert.match(answerTo({ type: 'why', name: '270' }), /^TOO_LARGE: /);
});

test('an answer of the leader that cannot be read is an error', () => {
  const cut = (sent: ControlMessage): ControlMessage =>
    sent.type === 'response' ? { ...sent, response: sent.response.subarray(0, -1) } : sent;
  assert.match(answerTo({ type: 'drain', name: 'n2' }, cut), /^BAD_REQUEST: .* unexpected answer/);
});

/** The member q1 and its peer, who is a member too if it is q2. */
function memberStage(peer: string) {
  const members = [{ peerId: 'q1' }, { peerId: 'q2' }];
  const made = stage(peer, 2, true, { core: { configuration: { members } } });
  made.control.memberMethods.set('Top', (request, answer) => answer(request.toReversed()));
  return made;
}

test('a member answers for itself only to members', () => {
  const typeOfAnswer = (from: string, name: string) => {
    const { control, reported } = memberStage(from);
    const request = Uint8Array.of(1, 2);
    control.frame(from, encodeControl({ type: 'memberRequest', ref: 1, name, request }));
    return reported.map((one) => (one.type === 'response' ? `${one.response}` : one.type));
  };
  assert.equal(typeOfAnswer('q2', 'Top'), ['2,1']);
  assert.equal(typeOfAnswer('q9', 'Top'), ['rejected']);
  assert.equal(typeOfAnswer('q2', 'Other'), ['rejected']);
});

test('a member that is silent, or whose link ends, does not keep the asker waiting', () => {
  const { control, clock } = memberStage('q2');
  const reasons: string[] = [];
  const ask = () =>
    control.askMember(2, 'Top', new Uint8Array(), (outcome) => {
      reasons.push(outcome.ok ? 'ok' : outcome.error.message);
    });
  ask();
  clock.pass(2000);
  ask();
  control.linkDown('q2');
  assert.equal(reasons, ['no answer in 2000 ms', 'there is no connection to it']);
});

test('the outcome of a drain is unknown if its leader steps down, and no other follows', () => {
  const status = { role: 'leader', leader: 1, configuration: configurationOf([1, 2, 3]) };
  const drain = (_id: number, answer: (outcome: unknown) => void): void => {
    Object.assign(status, { role: 'follower', leader: 0 });
    answer({ ok: false, error: { code: 'NOT_LEADER', message: 'it stepped down' } });
  };
  const { control, clock } = stage('q8', 8, true, {
    core: { status: () => status },
    membership: { drain },
    links: { noLeader: () => ({ code: 'NO_LEADER', message: 'no majority' }) },
  });
  const codes: string[] = [];
  for (const name of ['n2', 'n3']) {
    control.administer(
      { type: 'drain', name },
      (outcome) => outcome.ok || codes.push(outcome.error.code),
    );
    clock.pass(60_000);
  }
  assert.equal(codes, ['TIMEOUT', 'NO_LEADER']);
});

test('a server answers the request for its own removal before it stops', () => {
  const configuration = configurationOf([1, 2]);
  const core = { status: () => ({ role: 'follower', leader: 1, configuration }) };
  const { control } = stage('q1', 1, true, { core, identity: { memberId: 2 } });
  const answers: string[] = [];
  for (const name of ['1', '2']) {
    control.administer({ type: 'leave', name }, (outcome) => {
      answers.push(`${name}: ${outcome.ok ? outcome.value.message : outcome.error.code}`);
    });
  }
  control.removed();
  control.stop();
  assert.equal(answers, ['2: s2 is not a member any more', '1: DISCONNECTED']);
});

test.run();

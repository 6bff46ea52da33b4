/**
 * Creating a cluster together, step by step: one server's answers to what may reach it, and its
 * words to people. Whole runs of several servers are in bootstrap.long.test.ts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Bootstrap } from '../../../../../src/core/cluster/bootstrap/rules/bootstrap.ts';
import type {
  BootstrapInput,
  BootstrapOptions,
  BootstrapOutput,
  SeenServer,
  Sighting,
} from '../../../../../src/core/cluster/bootstrap/rules/bootstrap-io.ts';
import {
  bootstrapRecord,
  clusterIdOf,
  signRecord,
} from '../../../../../src/core/cluster/bootstrap/rules/bootstrap-record.ts';
import type {
  BootstrapMember,
  BootstrapRecord,
  SignedBootstrap,
} from '../../../../../src/core/wire/bootstrap-record.ts';
import { hash } from './bootstrap-judge.ts';
import { falseSigner } from './bootstrap-world.ts';

const bootstrapMember = (name: string): BootstrapMember => ({
  peerId: `p${name}`,
  incarnation: 'aa11',
  name,
});
const [a, b, c] = [bootstrapMember('a'), bootstrapMember('b'), bootstrapMember('c')];
const record = (...bootstrapMembers: BootstrapMember[]): BootstrapRecord =>
  bootstrapRecord('test', bootstrapMembers, 'cafe');
const abc = record(a, b, c);
const abcId = clusterIdOf(abc, hash);
const bcd = record(b, c, bootstrapMember('d'));

function signedBy(what: BootstrapRecord, ...signers: BootstrapMember[]): SignedBootstrap {
  const signatures = signers.map(({ peerId }) => signRecord(what, falseSigner(peerId)));
  return { record: what, signatures };
}

/** A server `b` of three, told what happens; time is paused but for `pass`. */
class Bench {
  readonly bootstrap: Bootstrap;
  #now = 0;

  constructor(options: Partial<BootstrapOptions> = {}, self: BootstrapMember = b) {
    this.bootstrap = new Bootstrap(
      {
        clusterName: 'test',
        version: '1',
        self,
        expect: 3,
        clusterId: null,
        signed: null,
        nonce: 'cafe',
        marginMillis: 400,
        repeatMillis: 500,
        ...options,
      },
      { signer: falseSigner(self.peerId), hash },
    );
  }

  step(input: BootstrapInput): readonly BootstrapOutput[] {
    return this.bootstrap.step(input, this.#now);
  }

  pass(millis: number): readonly BootstrapOutput[] {
    this.#now += millis;
    return this.step({ type: 'tick' });
  }

  sees(server: BootstrapMember, more: Partial<SeenServer> = {}): readonly BootstrapOutput[] {
    return this.step({
      type: 'seen',
      server: { ...server, version: '1', clusterId: null, ...more },
    });
  }

  hears(
    from: BootstrapMember,
    sees: readonly BootstrapMember[],
    more: Partial<Sighting> = {},
  ): void {
    const sighting = { expect: 3, sawCluster: false, isSigned: false, sees, ...more };
    this.step({ type: 'sighted', peerId: from.peerId, sighting });
  }

  offer(from: BootstrapMember, bootstrap: SignedBootstrap): readonly BootstrapOutput[] {
    return this.step({ type: 'offered', peerId: from.peerId, bootstrap });
  }

  error(from: BootstrapMember, never: boolean): readonly BootstrapOutput[] {
    const { peerId } = from;
    const reason = `${from.name} will not`;
    return this.step({ type: 'rejected', peerId, recordId: abcId, never, reason });
  }

  get word(): string {
    return this.bootstrap.waitingFor();
  }
}

/** The kinds of the outputs but what is told, and whether an error is for good. */
function kinds(outputs: readonly BootstrapOutput[]): string {
  return outputs
    .filter(({ type }) => type !== 'report')
    .map((output) => (output.type === 'reject' && output.never ? 'never' : output.type))
    .join(' ');
}

/** `a`, the lowest, that sees two others which see everyone. */
function proposer(): Bench {
  const bench = new Bench({}, a);
  for (const other of [b, c]) bench.sees(other);
  bench.hears(b, [a, c]);
  bench.hears(c, [a, b]);
  return bench;
}

test('the lowest proposes once all have seen one another for the margin', () => {
  const bench = proposer();
  assert.is(kinds(bench.pass(399)), '');
  bench.step({ type: 'lost', peerId: 'pc' });
  bench.sees(c);
  bench.hears(c, [a, b]);
  assert.is(kinds(bench.pass(399)), '', 'the margin starts over');
  assert.is(kinds(bench.pass(1)), 'write');
  assert.is(kinds(bench.step({ type: 'written' })), 'offer offer');
});

test('the lowest alone proposes, and not beside a cluster or someone who has signed', () => {
  const rows: [string, (bench: Bench) => void][] = [
    ['c does not see b', (bench) => bench.hears(c, [a])],
    ['an older incarnation was seen', (bench) => bench.hears(c, [a, { ...b, incarnation: 'old' }])],
    ['c saw a cluster', (bench) => bench.hears(c, [a, b], { sawCluster: true })],
    ['c has signed', (bench) => bench.hears(c, [a, b], { isSigned: true })],
    ['c wants five', (bench) => bench.hears(c, [a, b], { expect: 5 })],
    ['c is of another version', (bench) => void bench.sees(c, { version: '2' })],
    ['c is in a cluster', (bench) => void bench.sees(c, { clusterId: 'beef' })],
    [
      'a fourth is in a cluster',
      (bench) => void bench.sees(bootstrapMember('d'), { clusterId: 'beef' }),
    ],
    ['c has the name of b', (bench) => void bench.sees({ ...c, name: 'b' })],
  ];
  for (const [why, change] of rows) {
    const bench = proposer();
    change(bench);
    assert.is(kinds([...bench.pass(500), ...bench.pass(500)]), '', why);
  }
  const second = new Bench();
  for (const other of [a, c]) second.sees(other);
  second.hears(a, [b, c]);
  second.hears(c, [a, b]);
  assert.is(kinds([...second.pass(500), ...second.pass(500)]), '');
});

test('a server that saw a cluster creates no other, though the cluster is gone', () => {
  const bench = proposer();
  bench.sees(bootstrapMember('d'), { clusterId: 'beef' });
  bench.step({ type: 'lost', peerId: 'pd' });
  assert.is(kinds([...bench.pass(500), ...bench.pass(500)]), '');
  assert.match(
    bench.word,
    /^the cluster of d: a server that has seen a cluster does not create another one/,
  );
});

test('a signature is given once it is on disk, and to the record that came first', () => {
  const bench = new Bench();
  bench.sees(a);
  assert.is(kinds(bench.offer(a, signedBy(abc, a))), 'write');
  assert.not.ok(bench.bootstrap.mayJoin);
  // Not on disk yet: neither a signature nor a "never" may leave.
  assert.is(kinds(bench.offer(a, signedBy(abc, a))), '');
  assert.is(kinds(bench.offer(c, signedBy(bcd, b, c))), '');
  assert.is(kinds(bench.step({ type: 'written' })), 'offer');
  assert.is(kinds(bench.offer(c, signedBy(bcd, c))), 'never');
});

test('what is not signed now, and why', () => {
  const rows: [Partial<BootstrapOptions>, SignedBootstrap, RegExp][] = [
    [{ expect: 5 }, signedBy(abc, a), /started with EXPECT=5/],
    [{ expect: null }, signedBy(abc, a), /without EXPECT/],
    [{ clusterName: 'x' }, signedBy(abc, a), /is for cluster "x"/],
    [{ self: { ...b, name: 'x' } }, signedBy(abc, a), /b is named x now/],
    [{}, signedBy(abc, c), /the server that proposed it has not signed it/],
    [{}, { ...signedBy(bcd, a), record: abc }, /the server that proposed it has not signed it/],
  ];
  for (const [options, bootstrap, reason] of rows) {
    const outputs = new Bench(options).offer(a, bootstrap);
    assert.is(kinds(outputs), 'reject', String(reason));
    const [error] = outputs.filter(({ type }) => type === 'reject');
    assert.match(error?.type === 'reject' ? error.reason : '', reason);
  }
  const beside = new Bench();
  beside.sees(bootstrapMember('d'), { clusterId: 'beef' });
  assert.is(kinds(beside.offer(a, signedBy(abc, a))), 'reject');
  const changed = new Bench();
  changed.sees({ ...a, incarnation: 'bb22' });
  assert.is(kinds(changed.offer(a, signedBy(abc, a))), 'reject');
});

test('what is never signed: the disk holds why', () => {
  const other = record(a, { ...b, incarnation: 'bb22' }, c);
  assert.is(kinds(new Bench().offer(a, signedBy(other, a))), 'never');
  assert.is(kinds(new Bench({ clusterId: 'beef' }).offer(a, signedBy(abc, a))), 'never');
  assert.is(kinds(new Bench({ signed: signedBy(bcd, b) }).offer(a, signedBy(abc, a))), 'never');
  // Records without this server, and nonsense, get no answer.
  assert.is(kinds(new Bench().offer(a, signedBy(record(a, c), a))), '');
  assert.is(
    kinds(new Bench().offer(a, { ...signedBy(abc, a), record: { ...abc, format: 9 } })),
    '',
  );
});

test('a record is dead by the word "never" of a bootstrap member, and by nothing else', () => {
  const bench = new Bench({ signed: signedBy(abc, b) });
  for (const other of [a, c]) bench.sees(other);
  assert.is(kinds(bench.error(c, false)), '');
  assert.match(bench.word, /missing: a \(asked\), c \(c will not\)$/);
  assert.is(kinds(bench.error(bootstrapMember('d'), true)), '');
  assert.is(kinds(bench.error(c, true)), 'renew');
  // Until the new incarnation is on disk it neither signs nor joins, nor gives its old signature.
  assert.not.ok(bench.bootstrap.mayJoin);
  assert.is(kinds(bench.offer(a, signedBy(abc, a))), '');
  assert.is(kinds(bench.offer(c, signedBy(bcd, c))), 'never');
  assert.is(kinds(bench.step({ type: 'renewed', incarnation: 'bb22', nonce: 'f00d' })), '');
  assert.ok(bench.bootstrap.mayJoin);
  assert.is(kinds(bench.offer(a, signedBy(abc, a))), 'never');
  const anew = record(a, { ...b, incarnation: 'bb22' }, c);
  assert.is(kinds(bench.offer(a, signedBy(anew, a))), 'write');
});

test('a signer goes on after a restart, for ever, and one of an older life does not', () => {
  const bench = new Bench({ signed: signedBy(abc, b), expect: null });
  assert.not.ok(bench.bootstrap.mayJoin);
  assert.is(kinds(bench.sees(a)), 'offer');
  for (let i = 0; i < 5; i++) assert.is(kinds(bench.pass(500)), 'offer');
  assert.is(
    kinds(bench.offer(a, signedBy(abc, a, c))),
    'offer write',
    'all three: the certificate',
  );
  const [found] = bench.step({ type: 'written' }).filter(({ type }) => type === 'found');
  assert.ok(found?.type === 'found' && found.memberId === 2 && found.clusterId === abcId);
  const older = new Bench({ signed: signedBy(abc, b) }, { ...b, incarnation: 'bb22' });
  assert.ok(older.bootstrap.mayJoin);
});

test('a certificate is made of signatures that hold, whatever the file says', () => {
  const forged = {
    record: abc,
    signatures: signedBy(abc, a, b, c).signatures.map((each) => {
      return each.peerId === 'pc' ? { ...each, signature: '00' } : each;
    }),
  };
  assert.is(kinds(new Bench({ signed: forged }).pass(50)), '');
  assert.is(kinds(new Bench({ signed: signedBy(abc, a, b, c) }).pass(50)), 'write');
});

test('a late bootstrap member gets the certificate from any member that has it', () => {
  const member = new Bench({ signed: signedBy(abc, a, b, c), clusterId: abcId });
  assert.ok(member.bootstrap.isClosed);
  const [answer] = member.offer(c, signedBy(abc, c));
  assert.ok(answer?.type === 'offer' && answer.to === 'pc');
  assert.is(answer.bootstrap.signatures.length, 3);
  assert.is(kinds(member.offer(c, signedBy(abc, a, b, c))), '', 'nothing to add, nothing said');
});

test('a signer that sees another cluster does not join it: its signature is out', () => {
  const bench = new Bench({ signed: signedBy(abc, b) });
  bench.sees(bootstrapMember('d'), { clusterId: 'beef' });
  assert.not.ok(bench.bootstrap.mayJoin);
  assert.match(
    bench.word,
    /d is in another cluster of this name\. If a server that is not reached/,
  );
});

test('what it waits for, in words', () => {
  const bench = new Bench();
  assert.is(bench.word, '2 more servers (1 of 3 bootstrap members found: b)');
  bench.sees(a);
  assert.is(bench.word, '2 more servers (1 of 3 bootstrap members found: b)');
  bench.hears(a, [b]);
  assert.is(bench.word, 'one more server (2 of 3 bootstrap members found: a, b)');
  bench.sees(c);
  bench.pass(1000);
  assert.match(
    bench.word,
    /^one more server \(.*\); c waits for its peers, is slow, or was started without EXPECT$/,
  );
  bench.hears(c, [], { expect: 5 });
  assert.match(bench.word, /; c was started with EXPECT=5, this server with 3$/);
  bench.hears(c, []);
  assert.is(bench.word, 'all servers to find each other (3 of 3 bootstrap members found: a, b, c)');
  bench.sees({ ...c, name: 'a' });
  assert.is(
    bench.word,
    '2 more servers (1 of 3 bootstrap members found: b); two servers are named a: give ' +
      'them different names (SERVER_ID)',
  );
  bench.sees(c, { version: '2' });
  assert.match(bench.word, /; c is of version 2, this server of 1$/);
  bench.sees(c);
  bench.hears(c, [], { isSigned: true });
  assert.match(bench.word, /^the cluster that other servers are already creating \(/);
  bench.offer(a, signedBy(abc, a));
  bench.step({ type: 'lost', peerId: 'pc' });
  assert.match(
    bench.word,
    /^signatures for the cluster of a, b, c; missing: c \(not reached\)\. If/,
  );
  bench.sees({ ...c, peerId: 'another' });
  assert.match(bench.word, /missing: c \(not reached; another server has its name\)\. If/);
});

const at = ({ peerId }: BootstrapMember, address = `${peerId}:1`) => ({
  peerId,
  addresses: [address],
});

// [the other server, what it reports of its PEERS, whether `a` proposes a record]
const namingRows = [
  ['names this one', { named: { peers: [at(a)] } }, true],
  ['names a third one instead', { named: { peers: [at(c)] } }, false],
  [
    'reaches this one at the same address, as by a load balancer',
    { named: { peers: [at(a, 'pb:1')] } },
    false,
  ],
  ['has EXPECT', {}, false],
] as const;

for (const [what, naming, proposes] of namingRows) {
  test(`without EXPECT it proposes ${proposes ? 'a' : 'no'} record if its peer ${what}`, () => {
    const bench = new Bench({ expect: null }, a);
    bench.step({ type: 'counted', expect: 2, named: [at(b)] });
    bench.sees(b);
    bench.hears(b, [a], { expect: 2, ...naming });
    assert.is(
      bench.pass(400).some(({ type }) => type === 'write'),
      proposes,
    );
  });
}

test('without EXPECT it signs no record that names another server than its peers', () => {
  const bench = new Bench({ expect: null });
  bench.step({ type: 'counted', expect: 2, named: [at(c)] });
  const [answer] = bench.offer(a, signedBy(record(a, b), a));
  assert.equal(answer?.type === 'reject' && [answer.never, answer.reason], [
    false,
    'b has other PEERS',
  ]);
});

for (const mayGiveUp of [true, false]) {
  const what = mayGiveUp ? 'unused cluster is' : 'used cluster is not';
  test(`a peer's ${what} forgotten when it is empty again`, () => {
    const bench = new Bench({ expect: 2 }, a);
    bench.sees(b, { clusterId: 'c1', mayGiveUp });
    bench.sees(b);
    bench.hears(b, [a], { expect: 2 });
    assert.is(
      bench.pass(400).some(({ type }) => type === 'write'),
      mayGiveUp,
    );
  });
}

test('a server whose name another one has says that first', () => {
  const bench = new Bench();
  const copy = { ...c, name: 'b' };
  bench.sees(copy);
  bench.hears(copy, [b]);
  assert.match(bench.word, /^a name of its own: a copy of this machine.* is also named b; give/);
});

test.run();

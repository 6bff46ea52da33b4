/**
 * The checker of bootstraps: it detects each broken guarantee, and accepts valid bootstraps.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  bootstrapBase,
  bootstrapRecord,
  clusterIdOf,
  signRecord,
} from '../../../src/core/cluster/bootstrap/rules/bootstrap-record.ts';
import type { Membership } from '../../../src/core/raft/types.ts';
import type {
  BootstrapMember,
  BootstrapRecord,
  SignedBootstrap,
} from '../../../src/core/wire/bootstrap-record.ts';
import { simSigner } from '../env/sim-signer.ts';
import { BootstrapChecker, sha256 } from './bootstrap-checker.ts';

const [a, b, c] = ['a', 'b', 'c'].map((name) => bootstrapMember(name)) as [
  BootstrapMember,
  BootstrapMember,
  BootstrapMember,
];

function bootstrapMember(name: string, incarnation = 'aa'): BootstrapMember {
  return { peerId: `p${name}`, incarnation, name };
}

function recordOf(bootstrapMembers: readonly BootstrapMember[], nonce = '01'): BootstrapRecord {
  return bootstrapRecord('sim', bootstrapMembers, nonce);
}

function signedBy(record: BootstrapRecord, signers: readonly BootstrapMember[]): SignedBootstrap {
  const signatures = signers.map(({ peerId }) => signRecord(record, simSigner(peerId)));
  return { record, signatures };
}

function idOf(record: BootstrapRecord): string {
  return clusterIdOf(record, sha256);
}

function placeIn(record: BootstrapRecord): Membership {
  return { clusterName: 'sim', clusterId: idOf(record), memberId: 1, joinIndex: 0 };
}

/** Records the signatures of all bootstrap members on their disks. */
function complete(checker: BootstrapChecker, record: BootstrapRecord): void {
  for (const one of record.bootstrapMembers) checker.signed(one, signedBy(record, [one]));
}

test('a bootstrap in order breaks nothing, told twice or not', () => {
  const checker = new BootstrapChecker();
  const record = recordOf([a, b, c]);
  complete(checker, record);
  complete(checker, record);
  checker.said(a, { type: 'bootstrapOffer', bootstrap: signedBy(record, [a, b]) });
  checker.opened(placeIn(record), bootstrapBase(record));
  assert.is(checker.clusterId, idOf(record));
  assert.equal(checker.bootstrapped, record);
  assert.equal(checker.recordOf(b), record);
});

test('an incarnation that signs twice is caught; one that has started over may', () => {
  const checker = new BootstrapChecker();
  checker.signed(a, signedBy(recordOf([a, b]), [a]));
  const other = recordOf([a, c]);
  assert.throws(() => checker.signed(a, signedBy(other, [a])), /signed two bootstrap records/);
  const anew = bootstrapMember('a', 'bb');
  checker.signed(anew, signedBy(recordOf([anew, c]), [anew]));
});

test('a signature that leaves before it is on disk is caught; that of another may pass', () => {
  const checker = new BootstrapChecker();
  const record = recordOf([a, b]);
  checker.said(b, { type: 'bootstrapOffer', bootstrap: signedBy(record, [a]) });
  const early = { type: 'bootstrapOffer', bootstrap: signedBy(record, [a]) } as const;
  assert.throws(() => checker.said(a, early), /before that is on its disk/);
});

test('a "never" of what all have signed, or that is not kept, is caught', () => {
  const record = recordOf([a, b]);
  const error = { type: 'bootstrapRejected', recordId: idOf(record), reason: '' } as const;
  const late = new BootstrapChecker();
  complete(late, record);
  late.said(b, { ...error, never: false });
  assert.throws(() => late.said(b, { ...error, never: true }), /says never of a record/);
  const broken = new BootstrapChecker();
  broken.said(b, { ...error, never: true });
  assert.throws(() => broken.signed(b, signedBy(record, [b])), /of which it said never/);
});

test('two clusters over one directory are caught, even where it has started over between', () => {
  const checker = new BootstrapChecker();
  complete(checker, recordOf([a, b]));
  const anew = bootstrapMember('b', 'bb');
  assert.throws(() => complete(checker, recordOf([anew, c])), /two clusters are created over pb/);
});

test('a log that not all have signed, or with another base, is caught', () => {
  const checker = new BootstrapChecker();
  const record = recordOf([a, b, c]);
  checker.signed(a, signedBy(record, [a]));
  checker.signed(b, signedBy(record, [b]));
  const base = bootstrapBase(record);
  assert.throws(() => checker.opened(placeIn(record), base), /not all its bootstrap members/);
  checker.signed(c, signedBy(record, [c]));
  assert.throws(() => checker.opened(placeIn(record), { ...base, index: 1 }), /begins otherwise/);
  checker.opened(placeIn(record), base);
});

test('a second cluster in one world is caught', () => {
  const checker = new BootstrapChecker();
  const first = recordOf([a]);
  const second = recordOf([b]);
  complete(checker, first);
  complete(checker, second);
  checker.opened(placeIn(first), bootstrapBase(first));
  assert.throws(() => checker.opened(placeIn(second), bootstrapBase(second)), /clusters .* and /);
});

test.run();

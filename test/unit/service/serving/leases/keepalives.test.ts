/**
 * Keepalives that are led to the log together: who waits for how long, and who is told what.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { LeaseId } from '../../../../../src/service/model/lease-id.ts';
import { leasesPerCommandMax } from '../../../../../src/service/model/limits.ts';
import type { CommandOutcome } from '../../../../../src/service/serving/api.ts';
import { Keepalives } from '../../../../../src/service/serving/leases/lease-manager.ts';
import {
  decodeCommand,
  encodeCommand,
  isKeepalive,
} from '../../../../../src/service/state/commands/command-codec.ts';
import type { Reply } from '../../../../../src/service/state/commands/commands.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const error = { code: 'NO_LEADER', message: 'none' } as const;

class Stage {
  readonly clock = new FakeClock();
  readonly sent: { leases: readonly LeaseId[]; answer: (outcome: CommandOutcome) => void }[] = [];
  readonly answers: unknown[] = [];
  readonly keepalives = new Keepalives({
    clock: this.clock,
    requests: {
      execute: (bytes, answer) => {
        const command = decodeCommand(bytes);
        if (command.op === 'renewLeases') this.sent.push({ leases: command.leases, answer });
      },
    },
  });

  renew(name: string, ...leases: number[]): void {
    this.keepalives.execute(encodeCommand({ op: 'renewLeases', leases }), (outcome) => {
      const word = outcome.ok ? 'ttls' in outcome.value && outcome.value.ttls : outcome.error.code;
      this.answers.push([name, word]);
    });
  }
}

test('the first goes at once, with those of its turn; the others wait for the next', () => {
  const stage = new Stage();
  stage.renew('a', 1, 2);
  stage.renew('b', 3);
  assert.is(stage.sent.length, 0);
  stage.clock.settle();
  assert.equal(
    stage.sent.map(({ leases }) => leases),
    [[1, 2, 3]],
  );
  stage.renew('c', 4);
  stage.clock.pass(20);
  stage.renew('d', 5);
  stage.clock.pass(20);
  assert.is(stage.sent.length, 1);
  stage.clock.pass(10);
  assert.equal(stage.sent[1]?.leases, [4, 5]);
  stage.clock.pass(1000);
  stage.renew('e', 6);
  stage.clock.settle();
  assert.equal(stage.sent[2]?.leases, [6]);
});

test('each is notified of its own leases, or of what went wrong with all', () => {
  const stage = new Stage();
  stage.renew('a', 1, 2);
  stage.renew('none');
  stage.renew('b', 3);
  stage.clock.settle();
  const reply: Reply = { kind: 'leasesRenewed', ttls: [10, 0, 30], index: 5, term: 1 };
  stage.sent[0]?.answer({ ok: true, value: reply, entry: { index: 5, term: 1 } });
  assert.equal(stage.answers.splice(0), [
    ['a', [10, 0]],
    ['none', []],
    ['b', [30]],
  ]);
  stage.renew('c', 1);
  stage.renew('d', 2);
  stage.clock.pass(50);
  stage.sent[1]?.answer({ ok: false, error });
  assert.equal(stage.answers, [
    ['c', 'NO_LEADER'],
    ['d', 'NO_LEADER'],
  ]);
});

test('no command has more leases than one may have', () => {
  const stage = new Stage();
  const many = Array.from({ length: leasesPerCommandMax - 1 }, (_, i) => i);
  stage.renew('a', ...many);
  stage.renew('b', 1);
  stage.renew('c', 2, 3);
  stage.clock.settle();
  stage.clock.pass(100);
  assert.equal(
    stage.sent.map(({ leases }) => leases.length),
    [leasesPerCommandMax, 2],
  );
});

test('a server that stops rejects what waits', () => {
  const stage = new Stage();
  stage.renew('a', 1);
  stage.clock.settle();
  stage.renew('b', 1);
  stage.keepalives.stop(error);
  stage.clock.pass(1000);
  assert.equal(stage.answers, [['b', 'NO_LEADER']]);
  assert.is(stage.sent.length, 1);
});

test('keepalives are told from other commands by their first byte', () => {
  assert.ok(isKeepalive(encodeCommand({ op: 'renewLeases', leases: [] })));
  assert.not.ok(isKeepalive(encodeCommand({ op: 'revokeLease', tag: null, lease: 1 })));
  assert.not.ok(isKeepalive(new Uint8Array(0)));
});

test.run();

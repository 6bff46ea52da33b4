/**
 * Space made by commands where disks are full: which the leader takes, and when a full follower
 * listens to them.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { configurationOf, entry } from '../../raft/lone-core.ts';
import { append, longTrim, peerOf, Stage, shortage, trim } from './alarm-stage.ts';

test('a leader without space takes what frees some, for as long as that can be written', () => {
  const stage = new Stage();
  stage.configuration = configurationOf(1);
  stage.alarm.roleChanged(true);
  stage.alarm.changed(shortage);
  assert.is(stage.rejected?.code, 'DISK_FAILED');
  assert.match(stage.rejected?.message as string, /no writes except those that free space \(trim/);
  assert.equal([stage.passes(trim), stage.passes(append)], [true, false]);
  assert.ok(stage.passes(longTrim));
  stage.pass(50);
  stage.left = 1 / 64 + 2048 / 2 ** 20;
  assert.equal([stage.passes(longTrim), stage.passes(trim)], [false, true]);
  assert.is(stage.passes(trim), false, 'the log has not got the first one yet');
  stage.pass(50);
  assert.ok(stage.passes(trim));
  stage.pass(50);
  stage.left = 1 / 64;
  assert.is(stage.passes(trim), false, 'the rest is for terms and votes');
  stage.pass(600);
  assert.match(stage.rejected?.message as string, /accepts no writes$/);
});

test('a leader takes nothing more once nothing comes to be committed', () => {
  const stage = new Stage();
  stage.alarm.roleChanged(true);
  for (const id of [2, 3]) stage.full.add(peerOf(stage, id));
  stage.pass(600);
  assert.match(
    stage.rejected?.message as string,
    /free some space there, trim streams or delete keys/,
  );
  stage.lastIndex = 10;
  for (let i = 0; i < 7; i++) stage.pass(600);
  assert.ok(stage.passes(trim), 'the full ones may need a while');
  for (let i = 0; i < 2; i++) stage.pass(600);
  assert.is(stage.passes(trim), false);
  assert.match(stage.rejected?.message as string, /free some space there$/);
  stage.commit = 10;
  stage.pass(600);
  assert.ok(stage.passes(trim));
});

test('a full member listens where no majority has space, if it could write what it lacks', () => {
  const stage = new Stage();
  const at = { prevIndex: 9, prevTerm: 1, sequence: 1, entries: [entry(10, 1, 'command')] };
  const hears = (commit: number): boolean =>
    stage.alarm.admits({ type: 'append', from: 2, to: 1, term: 1, ...at, commit });
  stage.alarm.changed(shortage);
  for (let i = 0; i < 9; i++) stage.pass(600);
  assert.is(hears(9), false, 'the others can do without it');
  assert.match(stage.alarm.line ?? '', /accepts no writes$/);
  stage.full.add(peerOf(stage, 3));
  stage.pass(600);
  assert.is(hears(9), false, 'its leader may not know yet, and take what adds');
  for (let i = 0; i < 3; i++) stage.pass(600);
  assert.ok(hears(9));
  assert.match(stage.alarm.line ?? '', /no writes except those that free space/);
  assert.ok(hears(22), 'twelve more are missing');
  assert.is(hears(23), false, 'so many would take the space of votes, without success');
  stage.pass(1500);
  assert.ok(hears(9));
  stage.full.clear();
  stage.pass(600);
  assert.is(hears(9), false);
});

test('a full follower takes the appends that fit, and asks for no other one at once', () => {
  const stage = new Stage();
  const hears = (...kibibytes: readonly number[]): boolean => {
    const entries = kibibytes.map((size, i) => {
      return { ...entry(10 + i, 1, 'command'), data: new Uint8Array(size * 1024) };
    });
    const at = { prevIndex: 9, prevTerm: 1, sequence: 1, commit: 9, entries };
    return stage.alarm.admits({ type: 'append', from: 2, to: 1, term: 1, ...at });
  };
  stage.full.add(peerOf(stage, 3));
  stage.alarm.changed(shortage);
  stage.pass(1500);
  // 128 KiB, of which 16 are kept.
  stage.left = 1 / 8;
  assert.equal([hears(), hears(30, 30), hears(30), hears(30)], [true, true, true, false]);
  stage.pass(1400);
  assert.is(hears(), false, 'an answer would bring the same commands again');
  stage.pass(100);
  assert.equal([hears(), hears(100)], [true, true]);
});

test.run();

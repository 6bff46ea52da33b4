/**
 * A data directory that ran twice is not used again before someone has looked.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { nodeClock } from '../../../../../src/core/base/node-clock.ts';
import { markCopied } from '../../../../../src/service/server/data-directory/copy-mark.ts';
import {
  type OpenDirectory,
  openDataDirectory,
} from '../../../../../src/service/server/data-directory/data-directory.ts';
import { messageOf } from '../../../../support/caught-errors.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

const reason =
  'a rejects it: the data directory of member 3 (c) is in use, at c:1 and at d:1; stop one';
const time = '2026-11-20T12:00:00.000Z';

/** A directory that was opened and closed before, and the incarnation in it. */
async function withDirectory(
  use: (directory: string, incarnation: string, mark: string) => Promise<void>,
): Promise<void> {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-twice-'));
  try {
    const location = await open(directory);
    const { incarnation } = location.identity;
    await new Promise((done) => location.keepIdentity(done));
    await location.close();
    await use(directory, incarnation, `${directory}/ran-twice.json`);
  } finally {
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

function open(directory: string): Promise<OpenDirectory> {
  const deps = { clock: nodeClock, log: new EventLog(), fatal: assert.unreachable };
  return openDataDirectory({ path: directory, serverName: 'c', clusterName: 'test' }, deps);
}

test('a directory that is marked is not opened, and says why and what to do in one line', () =>
  withDirectory(async (directory, incarnation, mark) => {
    markCopied(directory, { incarnation, time, reason }, new EventLog());
    for (let again = 0; again < 2; again++) {
      const reported = await messageOf(open(directory));
      for (const part of [
        directory,
        reason,
        mark,
        'move the directory away',
        'move that file away',
      ]) {
        assert.ok(reported.includes(part), `${part} in ${reported}`);
      }
      assert.not.match(reported, /\n/);
    }
    fs.rmSync(mark);
    await (await open(directory)).close();
  }));

test('a mark of an incarnation that is gone is void', () =>
  withDirectory(async (directory, incarnation, mark) => {
    markCopied(directory, { incarnation: `${incarnation}0`, time, reason }, new EventLog());
    assert.ok(fs.existsSync(mark));
    await (await open(directory)).close();
  }));

test('a mark that does not read keeps the directory closed', () =>
  withDirectory(async (directory, incarnation, mark) => {
    for (const text of ['', '{', 'null', '[]', `{"incarnation":"${incarnation}"}`]) {
      fs.writeFileSync(mark, text);
      assert.match(await messageOf(open(directory)), /was in use \(/, text);
    }
  }));

test('a directory that cannot be marked does not keep the process from its end', () =>
  withDirectory(async (directory, incarnation) => {
    const log = new EventLog();
    markCopied(`${directory}/none`, { incarnation, time, reason }, log);
    assert.equal(log.events, ['the data directory could not be marked']);
  }));

test.run();

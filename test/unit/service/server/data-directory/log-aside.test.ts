/**
 * Logs that were set aside must leave space for the new one.
 */

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../../../src/core/base/log.ts';
import {
  asideName,
  setLogAside,
} from '../../../../../src/service/server/data-directory/log-aside.ts';
import { withDirectory } from '../../../../support/server/with-directory.ts';

test('the older log is kept only if the disk has space for a new one', () =>
  withDirectory(async (directory) => {
    const setAside = (bytes: number): string => {
      fs.mkdirSync(`${directory}/log`, { recursive: true });
      fs.writeFileSync(`${directory}/log/sparse`, '');
      fs.truncateSync(`${directory}/log/sparse`, bytes);
      const log = asideName(directory, 1, 0);
      setLogAside(directory, { log }, silentLog);
      return log;
    };
    const small = [setAside(1), setAside(1)];
    assert.equal(fs.readdirSync(directory).sort(), small);
    const { bavail, bsize } = fs.statfsSync(directory);
    const large = setAside(bavail * bsize);
    assert.equal(fs.readdirSync(directory), [large]);
  }));

test.run();

/**
 * The import of a ZooKeeper that has written no snapshot yet.
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  adler32,
  fileHeader,
} from '../../../../../src/addons/zookeeper/migrate/zookeeper-files.ts';
import { importZooKeeper } from '../../../../../src/addons/zookeeper/migrate/zookeeper-import.ts';
import { withDirectory } from '../../../../support/server/with-directory.ts';

const int = (value: number) => Buffer.from(value.toString(16).padStart(8, '0'), 'hex');
const long = (value: number) => Buffer.from(value.toString(16).padStart(16, '0'), 'hex');
const text = (value: string) => Buffer.concat([int(value.length), Buffer.from(value)]);

/** A log whose only transaction creates `/a`, and has this zxid. */
function logWith(zxid: number): Buffer {
  const header = [long(7), int(0), long(zxid), long(1000), int(1)];
  const acl = [int(1), int(31), text('world'), text('anyone')];
  const body = Buffer.concat([...header, text('/a'), text('b'), ...acl, Buffer.of(0), int(1)]);
  const start = [int(fileHeader.log), int(fileHeader.version), long(0)];
  return Buffer.concat([...start, long(adler32(body)), int(body.length), body, Buffer.from('B')]);
}

const epoch = 2 ** 32;

const rows: readonly (readonly [string, number, boolean, string])[] = [
  ['the whole log of a single server is imported', 1, false, '/a=b'],
  ['a log that lacks its start is refused', 2, true, 'the log lacks the first transactions'],
  ['the log of an ensemble is refused', 3 * epoch + 1, false, 'add --without-snapshot'],
  ['the log of an ensemble is imported on request', 3 * epoch + 1, true, '/a=b'],
];

for (const [name, zxid, withoutSnapshot, expected] of rows) {
  test(`without a snapshot, ${name}`, () =>
    withDirectory(async (directory) => {
      fs.mkdirSync(directory, { recursive: true });
      fs.writeFileSync(join(directory, `log.${zxid.toString(16)}`), logWith(zxid));
      const found = await importZooKeeper({ directory, withoutSnapshot }).then(({ machine }) => {
        const { tree } = machine.znodes;
        const node = tree.find('/a');
        return `/a=${Buffer.from((node && tree.dataOf(node)) ?? [])}`;
      }, String);
      assert.match(found, expected);
    }));
}

test.run();

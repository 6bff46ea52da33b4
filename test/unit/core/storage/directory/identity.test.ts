/**
 * The small files of a data directory: identity and address book.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  type Identity,
  loadAddressBook,
  loadIdentity,
  saveAddressBook,
  saveIdentity,
} from '../../../../../src/core/storage/directory/directory-files.ts';
import type { CheckedDirectory } from '../../../../../src/core/storage/disk/checked-file.ts';
import type { DiskError } from '../../../../../src/core/storage/disk/disk.ts';
import { type Fate, MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { checksum, EventLog } from '../../../../support/storage/wal-fixture.ts';

const path = 'data/identity.json';
const young: Identity = {
  privateKey: Uint8Array.of(1, 0, 255),
  incarnation: 'abcd',
  membership: null,
};
const grown: Identity = {
  ...young,
  membership: { clusterName: 'grün', clusterId: 'id-1', memberId: 3, joinIndex: 3 },
};

function directoryOf(disk: MemoryDisk): CheckedDirectory {
  disk.isManual = true;
  return { disk, directory: 'data', checksum };
}

function save(disk: MemoryDisk, identity: Identity): boolean {
  let isDone = false;
  saveIdentity(directoryOf(disk), identity, (error) => {
    assert.is(error, null);
    isDone = true;
  });
  disk.drain();
  return isDone;
}

function load(disk: MemoryDisk): Identity | null | string {
  let found: Identity | null | string = 'no answer';
  loadIdentity(directoryOf(disk), (error: DiskError | null, identity) => {
    found = error?.code ?? identity;
  });
  disk.drain();
  return found;
}

test('an identity comes back, and a directory without one has none', () => {
  const disk = new MemoryDisk();
  assert.is(load(disk), null);
  const former = { clusterName: 'c', clusterId: 'id-1', memberId: 3, log: 'put-out' };
  const fault = 'its state is wrong';
  const marked = { ...young, former, error: fault };
  const restored = { clusterName: 'c', index: 7, peers: ['db2:2380'], group: ['a', 'b'] };
  const special = [
    { ...young, former },
    { ...grown, error: fault },
    marked,
    { ...grown, restored },
  ];
  for (const identity of [young, grown, ...special]) {
    save(disk, identity);
    assert.equal(load(disk), identity);
  }
});

test('a crash at every step of saving leaves the old identity or the new', () => {
  const seen = new Set<string>();
  for (let crashAt = 1; crashAt <= 8; crashAt++) {
    for (const fate of ['old', 'new', 'zero'] as readonly Fate[]) {
      const disk = new MemoryDisk();
      save(disk, young);
      disk.crashAt = disk.operations + crashAt;
      const isDone = save(disk, grown);
      const found = load(disk.afterCrash(() => fate));
      const isNew = JSON.stringify(found) === JSON.stringify(grown);
      const isOld = JSON.stringify(found) === JSON.stringify(young);
      assert.ok(
        isNew || (isOld && !isDone),
        `crash at ${crashAt}, ${fate}: ${JSON.stringify(found)}`,
      );
      seen.add(`${isDone} ${isNew}`);
    }
  }
  assert.equal([...seen].sort(), ['false false', 'false true', 'true true']);
});

test('every flipped bit and every cut of the file is noticed', () => {
  const disk = new MemoryDisk();
  save(disk, grown);
  const bytes = disk.peek(path);
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const at = bit >> 3;
    bytes[at] = (bytes[at] as number) ^ (1 << (bit & 7));
    assert.is(load(disk), 'DAMAGED', `bit ${bit}`);
    bytes[at] = (bytes[at] as number) ^ (1 << (bit & 7));
  }
  for (let length = 0; length < bytes.length; length++) {
    const cut = new MemoryDisk();
    cut.put(path, bytes.slice(0, length));
    assert.is(load(cut), 'DAMAGED', `cut to ${length}`);
  }
});

test('a newer or older format is rejected as such, and missing fields are damage', () => {
  const rows: [string, string][] = [
    ['{"format":12}', 'NEWER_FORMAT'],
    ['{"format":9,"privateKey":"00","incarnation":"a","membership":null}', 'OLDER_FORMAT'],
    ['{"format":11}', 'DAMAGED'],
    ['{"format":11,"privateKey":"00","incarnation":"a","membership":null,"error":7}', 'DAMAGED'],
    ['{}', 'NEWER_FORMAT'],
    ['{"format":11}', 'DAMAGED'],
    ['{"format":11,"privateKey":"0g","incarnation":"a","membership":null}', 'DAMAGED'],
    ['{"format":11,"privateKey":"00","incarnation":"a","membership":{}}', 'DAMAGED'],
    [withFormer('{}'), 'DAMAGED'],
    [withFormer('{"clusterName":"c","clusterId":"c","memberId":1,"log":"../x"}'), 'DAMAGED'],
    ['[1]', 'NEWER_FORMAT'],
    ['3', 'DAMAGED'],
    ['{', 'DAMAGED'],
  ];
  for (const [body, expected] of rows) {
    const disk = new MemoryDisk();
    const crc = checksum(new TextEncoder().encode(body), 0).toString(16).padStart(8, '0');
    disk.put(path, new TextEncoder().encode(`${body}\n${crc}\n`));
    assert.is(load(disk), expected, body);
  }
});

test('an address book comes back; one that cannot be read is empty, with a warning', () => {
  const disk = new MemoryDisk();
  const directory = directoryOf(disk);
  const log = new EventLog();
  const book = () => {
    let found: unknown = null;
    loadAddressBook(directory, log, (peers) => {
      found = peers;
    });
    disk.drain();
    return found;
  };
  assert.equal(book(), []);
  const peers = [{ peerId: 'p1', addresses: ['/ip4/10.0.0.1/tcp/4000', '/dns4/a/tcp/1'] }];
  saveAddressBook(directory, peers, (error) => assert.is(error, null));
  disk.drain();
  assert.equal(book(), peers);
  assert.equal(log.events, []);
  disk.peek('data/peers.json')[5] = 0;
  assert.equal(book(), []);
  assert.equal(log.events, ['address book unreadable, starting over']);
});

function withFormer(former: string): string {
  return `{"format":11,"privateKey":"00","incarnation":"a","membership":null,"former":${former}}`;
}

test.run();

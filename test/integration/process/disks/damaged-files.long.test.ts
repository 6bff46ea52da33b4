/**
 * Disks that rot under real servers: what was acknowledged is still there, a damaged server says
 * which file and place and changes nothing, and the others go on without it. Disks that fill up:
 * full-disk.long.test.ts.
 */

// time limit: 150 s

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sectorBytes } from '../../../../src/core/storage/segments/segment-header.ts';
import { endOfNonZero } from '../../../../src/core/storage/segments/segment-scan.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { recordBytesMaxDefault } from '../../../../src/service/model/limits.ts';
import { sample } from '../../../soak.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { assertLines, quorate } from '../../../support/process/commands.ts';
import { recordsAt, type ServerProcess, Servers } from '../../../support/process/servers.ts';

const quick = ['--stabilisation', '300'];
const mebibyte = 1024 * 1024;

test('damage in the middle stops that server, says where, and changes nothing', async () => {
  const servers = await Servers.cluster(3, quick);
  try {
    await servers.untilVoters(3);
    const client = await servers.client();
    const expected: string[] = [];
    await append(client, expected, 200);
    const victim = await servers.leader();
    await victim.kill();
    await append(client, expected, 50);
    const file = lastSegment(victim);
    const sound = fs.readFileSync(file);
    const middle = writtenSector(sound, sectorOf(Math.floor(endOf(file) / 2)));
    const damages: [string, () => void][] = [
      ['a flipped bit', () => write(file, middle + 70, flipped(sound, middle + 70))],
      ['a sector of zeros', () => write(file, middle, zeros())],
      ['a header that rotted', () => write(file, 12, flipped(sound, 12))],
    ];
    for (const [what, damage] of sample(damages.slice(0, 1), damages)) {
      damage();
      const before = fingerprint(victim);
      victim.plain.length = 0;
      const peers = servers.running.map(({ address }) => address);
      victim.launch({ peers, flags: ['--no-repair'] });
      assert.is(await victim.exit(), 1, what);
      const place =
        /log\/\S+: damaged at byte \d+, entries (from )?\d+ .*nothing was changed; .*join/;
      assertLines(victim.plain.join('\n'), [place], what);
      assert.is(fingerprint(victim), before, `${what}: the directory was changed`);
      const seen = await quorate(['inspect', victim.data]);
      assert.is(seen.code, 1, what);
      assertLines(seen.err, [/is damaged: see the objects of type damage/], what);
      assert.ok(seen.out.includes('"type":"damage"'), what);
      await append(client, expected, 10);
      fs.writeFileSync(file, sound);
    }
    await servers.start(victim);
    await append(client, expected, 5);
    assert.equal(await recordsAt(victim.address), expected);
  } finally {
    await servers.stopAll();
  }
});

test('a damaged or missing part is one line, and putting it back is all it takes', async () => {
  const servers = await Servers.cluster(1);
  try {
    const [server] = servers.all as [ServerProcess];
    const client = await servers.client();
    await client.append('kept');
    await server.stop();
    const identity = path.join(server.data, 'identity.json');
    const sound = fs.readFileSync(identity, 'utf8');
    const away = path.join(servers.directory, 'away');
    const identities = fs.readdirSync(server.data).filter((name) => name.startsWith('identity'));
    const rows: [string, () => void, () => void, RegExp][] = [
      [
        'one character of the identity',
        () => fs.writeFileSync(identity, sound.replace(/"incarnation": ?"./, '"incarnation":"z')),
        () => fs.writeFileSync(identity, sound),
        /identity\.json: damaged; restore that file .*start again/,
      ],
      [
        'the identity cut short',
        () => fs.writeFileSync(identity, sound.slice(0, 40)),
        () => fs.writeFileSync(identity, sound),
        /identity\.json: damaged; restore that file .*start again/,
      ],
      [
        'no identity',
        () => fs.renameSync(identity, away),
        () => fs.renameSync(away, identity),
        /has a log but no identity\.json: restore that file/,
      ],
      [
        'no log',
        () => fs.renameSync(logOf(server), away),
        () => fs.renameSync(away, logOf(server)),
        /\/log.*(no log here|ENOENT).*; restore that directory .*start again/,
      ],
    ];
    assert.equal(identities, ['identity.json']);
    for (const [what, spoil, mend, pattern] of rows) {
      spoil();
      server.plain.length = 0;
      server.launch();
      assert.is(await server.exit(), 1, what);
      assertLines(server.plain.join('\n'), [pattern], what);
      mend();
    }
    await servers.start(server);
    await servers.leader();
    assert.equal(await recordsAt(server.address), ['kept']);
  } finally {
    await servers.stopAll();
  }
});

test('records at the limit pass, one byte more is rejected; a restart has them all', async () => {
  const limits: [number, string[]][] = [
    [recordBytesMaxDefault, []],
    [2 * mebibyte, ['--record-bytes-max', String(2 * mebibyte)]],
    [1, ['--record-bytes-max', '1']],
  ];
  for (const [limit, flags] of sample(limits.slice(0, 1), limits)) {
    const servers = await Servers.cluster(1, [...quick, ...flags]);
    try {
      const [server] = servers.all as [ServerProcess];
      const client = await servers.client();
      const record = 'r'.repeat(limit);
      const sizes = await Promise.all([1, 2, 3].map(() => client.append(record)));
      assert.equal(
        sizes.map(({ seq }) => seq),
        [1, 2, 3],
      );
      await client.put('value', record);
      for (const rejected of [
        () => client.append(`${record}x`),
        () => client.appendBatch(['', `${record}x`]),
        () => client.put('value', `${record}x`),
      ]) {
        const error = await errorOf(rejected());
        assert.is(error.code, 'TOO_LARGE', String(error));
        assert.match(error.message, new RegExp(`${limit + 1} bytes; .*at most ${limit}`));
      }
      await server.kill();
      await servers.start(server);
      await servers.leader();
      assert.ok((await recordsAt(server.address)).every((found) => found === record));
      const value = await (await servers.client()).get('value');
      assert.is(Buffer.from(value?.value ?? []).toString(), record);
      // And all of it goes to another server.
      const other = await servers.add('server2');
      await other.says('caught up with the cluster');
      assert.equal(
        (await recordsAt(other.address)).map(({ length }) => length),
        [limit, limit, limit],
      );
    } finally {
      await servers.stopAll();
    }
  }
});

async function append(client: Client, expected: string[], count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const record = `record ${expected.length}`;
    await client.append(record);
    expected.push(record);
  }
}

function logOf(server: ServerProcess): string {
  return path.join(server.data, 'log');
}

/** The segment that is written to: the last one that is not all zeros. */
function lastSegment(server: ServerProcess): string {
  const files = fs
    .readdirSync(logOf(server))
    .filter((name) => name.endsWith('.wal'))
    .map((name) => path.join(logOf(server), name))
    .sort()
    .filter((file) => endOf(file) > 0);
  const last = files.at(-1);
  if (last === undefined) throw new Error(`${server.name} has no log`);
  return last;
}

/** Offset after the last byte that is not zero. */
function endOf(file: string): number {
  return endOfNonZero(fs.readFileSync(file), 0);
}

/** The first sector from `from` on that holds a batch's bytes at its 70th: the end of a batch's
 * last sector is unused, and what rots there harms nobody. */
function writtenSector(bytes: Uint8Array, from: number): number {
  let sector = from;
  while (bytes[sector + 70] === 0) sector += 512;
  return sector;
}

/** The start of the sector that holds a byte. */
function sectorOf(at: number): number {
  return at - (at % sectorBytes);
}

function zeros(): Uint8Array {
  return new Uint8Array(sectorBytes);
}

function flipped(bytes: Uint8Array, at: number): Uint8Array {
  return Uint8Array.of((bytes[at] as number) ^ 0x10);
}

function write(file: string, at: number, bytes: Uint8Array): void {
  const target = fs.openSync(file, 'r+');
  fs.writeSync(target, bytes, 0, bytes.length, at);
  fs.closeSync(target);
}

/** All that the log's files hold, as one text. */
function fingerprint(server: ServerProcess): string {
  const hash = createHash('sha256');
  for (const name of fs.readdirSync(logOf(server)).sort()) {
    hash.update(name).update(fs.readFileSync(path.join(logOf(server), name)));
  }
  return hash.digest('hex');
}

test.run();

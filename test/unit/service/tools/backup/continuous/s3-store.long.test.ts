/**
 * What S3 and stores with its API do differently from each other, and AWS's settings.
 */

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { StoredFile } from '../../../../../../src/service/tools/backup/continuous/backup-folder.ts';
import {
  tryWriting,
  writeOnce,
} from '../../../../../../src/service/tools/backup/continuous/write-once.ts';
import { temporaryPath } from '../../../../../../src/service/tools/temporary-path.ts';
import { openssl, testWith } from '../../../../../requirements.ts';
import { type Call, faults, OddS3 } from '../../../../../support/backup/odd-s3.ts';
import { messageOf } from '../../../../../support/caught-errors.ts';

const point = { index: 1, revision: 1, timeMillis: 0 };

test('a listing that is cut anywhere is repeated', async () => {
  using s3 = await OddS3.start();
  for (const name of ['a', 'b', 'c']) s3.objects.set(name, Buffer.from(name));
  const folder = s3.open();
  for (let [bytes, isCut] = [0, true]; isCut; bytes += 3) {
    s3.heal();
    const cut = ({ serve }: Call) => {
      const body = String(serve().body);
      isCut = bytes < body.length;
      return { status: 200, body: body.slice(0, bytes) };
    };
    s3.faultAt = (at) => (at === 0 ? cut : null);
    assert.equal(await folder.names(), ['a', 'b', 'c'], `${bytes} bytes`);
  }
  const body = '<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>';
  s3.faultAt = () => () => ({ status: 200, body });
  assert.is(await messageOf(folder.names()), 's3://bucket: a listing breaks off');
});

test('a failed part of a large upload is repeated alone', async () => {
  using s3 = await OddS3.start();
  const [file, content] = [path.join(s3.directory, 'full'), Buffer.alloc(17 << 20, 'content')];
  fs.writeFileSync(file, content);
  const spoiled = new Map([
    [2, faults['renewed credentials']],
    [4, faults['success with an error in it']],
  ]);
  s3.faultAt = (at) => spoiled.get(at) ?? null;
  await s3.open().putFull(point, file);
  assert.ok([...s3.objects.values()][0]?.equals(content));
  assert.is(s3.requests.filter(({ url }) => url?.includes('uploads')).length, 1);
});

for (const extras of ['obeyed', 'ignored', 'refused'] as const) {
  test(`a download that breaks off is completed if ranges are ${extras}`, async () => {
    using s3 = await OddS3.start();
    s3.extras = extras;
    const content = randomBytes(200_000);
    s3.objects.set('file', content);
    s3.faultAt = (at) => (at === 0 ? faults['a reply that breaks off'] : null);
    assert.ok(content.equals(await s3.open().getLog({ name: 'file' } as StoredFile)));
    assert.ok(s3.requests[1]?.headers.range);
  });

  test(`one of several writers wins if conditions are ${extras}`, async () => {
    using s3 = await OddS3.start();
    s3.extras = extras;
    const folder = s3.open();
    assert.is((await tryWriting(folder)).isConditional, extras === 'obeyed');
    const write = (writer: string) => writeOnce(folder, { name: 'claim', text: writer, writer });
    const texts = await Promise.all(['b', 'c', 'a'].map(write));
    assert.equal([...texts, await write('late')], Array(4).fill(String(s3.objects.get('claim'))));
    assert.equal([...s3.objects.keys()], ['claim']);
  });
}

test('a writer that was killed during its turn holds up the others, but not itself', async () => {
  using s3 = await OddS3.start();
  s3.extras = 'ignored';
  s3.objects.set('claim.by-b.flag', Buffer.from('\n'));
  const write = (writer: string) => writeOnce(s3.open(), { name: 'claim', text: writer, writer });
  assert.match(await messageOf(write('a')), 'another server has left claim.by-b.flag');
  assert.is(await write('b'), 'b');
});

test("the region and the endpoint come from variables, or from AWS's config file", async () => {
  using s3 = await OddS3.start();
  delete process.env['AWS_ENDPOINT_URL'];
  const endpoint = `endpoint_url = http://localhost:${s3.port}`;
  for (const [config, variables, region] of [
    [`${endpoint}`, {}, 'us-east-1'],
    [`region = eu-west-1\n${endpoint}`, {}, 'eu-west-1'],
    [`region = eu-west-2\nservices = own\n[services own]\ns3 =\n  ${endpoint}`, {}, 'eu-west-2'],
    [`region = eu-west-1\n${endpoint}`, { AWS_DEFAULT_REGION: 'eu-north-1' }, 'eu-north-1'],
  ] as const) {
    fs.writeFileSync(path.join(s3.directory, 'config'), `[default]\n${config}\n`);
    Object.assign(process.env, variables);
    await s3.open().names();
    const { url, headers } = s3.requests.pop() ?? {};
    assert.equal([url?.split('?')[0], headers?.authorization?.split('/')[2]], ['/bucket/', region]);
  }
});

testWith(openssl)('a private certificate authority is trusted by AWS_CA_BUNDLE', async () => {
  using directory = temporaryPath(fs.mkdtempSync(path.join(tmpdir(), 'quorate-ca-')));
  const [key, cert] = [`${directory.path}/key`, `${directory.path}/cert`];
  const words = 'req -x509 -newkey ed25519 -nodes -subj /CN=s3 -addext subjectAltName=IP:127.0.0.1';
  execFileSync('openssl', [...words.split(' '), '-keyout', key, '-out', cert], { stdio: 'ignore' });
  using s3 = await OddS3.start({ key: fs.readFileSync(key), cert: fs.readFileSync(cert) });
  assert.match(await messageOf(s3.open().names()), /self.signed.*AWS_CA_BUNDLE$/);
  process.env['AWS_CA_BUNDLE'] = key;
  assert.match(await messageOf(s3.open().names()), 'has no certificate');
  process.env['AWS_CA_BUNDLE'] = cert;
  // From 2 MiB on, the SDK treats an upload differently.
  await s3.open().writeText('large', 'x'.repeat(3 << 20));
  assert.equal(await s3.open().names(), ['large']);
});

test.run();

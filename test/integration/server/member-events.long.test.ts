/**
 * Tags and the events of members, at embedded servers and at clients, also without a majority.
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../src/service/client/connect.ts';
import { quorate } from '../../support/process/commands.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';
import { Servers } from '../../support/process/servers.ts';
import { SeenEvents, TestFleet, untilAllMet } from '../../support/server/test-fleet.ts';

test('servers and clients see joins, tags and leaves, and a slow loop the present', async () => {
  await using fleet = new TestFleet();
  const a = await fleet.start('a', { tags: { http: '8080', old: 'yes' } });
  await using client = await connect({ targets: a.addresses });
  const views = [new SeenEvents(a.watchMembers()), new SeenEvents(client.watchMembers())];
  const slow = a.watchMembers();
  assert.is((await slow.next()).value?.member.name, 'a');
  const b = await fleet.start('b', { role: 'replica' });
  views.push(new SeenEvents(b.watchMembers()));
  for (const view of views) await Promise.all([view.until('a', 'join'), view.until('b', 'join')]);
  for (let n = 0; n <= 1000; n++) a.setTags({ version: `${n}`, old: null });
  const tags = { http: '8080', version: '1000' };
  for (const { events } of views) {
    await eventually('the last tags', () => events.at(-1)?.member.tags['version'] === '1000');
    assert.equal([events.at(-1)?.type, events.at(-1)?.member.tags], ['update', tags]);
  }
  assert.equal((await client.status()).members[0]?.tags, tags);
  await b.stop();
  assert.is(await views.pop()?.ended, null);
  for (const view of views) await view.until('b', 'join leave');
  const { value } = await slow.next();
  assert.equal([value?.type, value?.member.tags], ['update', tags]);
  const nothingMore = slow.next();
  slow.close();
  assert.is((await nothingMore).done, true);
  await client.close();
  assert.is(await views[1]?.ended, null);
});

test('wrong tags change nothing, and a signal ends a loop with its reason', async () => {
  await using fleet = new TestFleet();
  const a = await fleet.start('a', { tags: { kept: 'x'.repeat(1000) } });
  const many = Object.fromEntries(Array.from({ length: 32 }, (_, n) => [`${n}`, '']));
  const wrong = [{ more: 'x'.repeat(17) }, many, { 'a b': '' }, { n: 5 }, { n: 'a\nb' }, 'a=b'];
  for (const tags of wrong) {
    assert.throws(
      () => a.setTags(tags as never),
      (error: { code: string }) => error.code === 'BAD_REQUEST',
    );
  }
  assert.equal(Object.keys(a.status().members[0]?.tags ?? {}), ['kept']);
  await using client = await connect({ server: a });
  for (const source of [a, client]) {
    const signal = AbortSignal.abort('enough');
    const seen = new SeenEvents(source.watchMembers({ signal }));
    assert.equal([await seen.ended, seen.events], ['enough', []]);
  }
});

test('a standalone server reloads its tags, and the command shows them', async () => {
  const servers = new Servers();
  try {
    const config = join(servers.directory, 'server.yaml');
    fs.writeFileSync(config, 'tags: { old: "1", http: "80" }');
    const server = await servers.add('x', { flags: ['--config', config] });
    const client = await servers.client();
    const seen = new SeenEvents(client.watchMembers());
    await seen.until('x', 'join');
    fs.writeFileSync(config, 'tags: { http: "8080", appId: "2" }');
    server.signal('SIGHUP');
    await seen.until('x', 'join update');
    const { out } = await quorate(['members', '-t', server.address]);
    assert.match(out, /TAGS\n.* appId=2,http=8080\n$/);
    const json = await fetch(`http://${server.address}/v1/members`, { method: 'POST', body: '{}' });
    assert.match(await json.text(), '"tags":{"http":"8080","appId":"2"}');
  } finally {
    await servers.stopAll();
  }
});

test('without a majority, also after a restart, events, tags and messages work', async () => {
  const servers = new Servers(['--stabilisation', '300']);
  await using fleet = new TestFleet();
  try {
    for (const name of ['x', 'y', 'z']) {
      await servers.start(await servers.place(name), { flags: ['--tags', `kind=plain,n=${name}`] });
    }
    await servers.untilVoters(3);
    const [x, y, z] = servers.all;
    if (!x || !y || !z) throw new Error('a server is missing');
    const options = { peers: [x.address], role: 'replica' } as const;
    const listen = `127.0.0.1:${await freePort()}`;
    const a = await fleet.start('a', options);
    const first = await fleet.start('b', { ...options, listen });
    await using client = await connect({ targets: a.addresses });
    const views = [new SeenEvents(a.watchMembers()), new SeenEvents(client.watchMembers())];
    for (const view of views) for (const name of 'xyzab') await view.until(name, 'join');
    const ofY = views[1]?.events.find(({ member }) => member.name === 'y');
    assert.equal(ofY?.member.tags, { kind: 'plain', n: 'y' });
    await Promise.all([y.kill(), z.kill()]);
    for (const view of views) for (const name of 'yz') await view.until(name, 'join fail');
    await first.stop();
    const b = await fleet.restart('b', { ...options, listen });
    for (const view of views) await view.until('b', 'join leave join');
    await untilAllMet([b], 3);
    b.setTags({ back: 'yes' });
    for (const view of views) await view.until('b', 'join leave join update');
    a.handle('who', (_, from) => from);
    assert.is(await b.call('a', 'who'), 'b');
    await servers.start(y);
    for (const view of views) await view.until('y', 'join fail recover');
    assert.equal(
      views.map((view) => view.of('x')),
      ['join', 'join'],
    );
  } finally {
    await servers.stopAll();
  }
});

test.run();

/**
 * Real servers behind a secret: who lacks it is told so in one line, on both ends; a key is changed
 * server by server under load; an operator carries a secret to another account.
 */

// time limit: 240 s

import * as fs from 'node:fs';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  readSecretFile,
  writeNewSecret,
} from '../../../../src/core/transport/network/secret-file.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { connect } from '../../../../src/service/client/connect.ts';
import type { ClusterStatus } from '../../../../src/service/proto/client/client-messages.ts';
import { terminal, testWith } from '../../../requirements.ts';
import { soak } from '../../../soak.ts';
import { assertLines, quorate, quorateOnTerminal } from '../../../support/process/commands.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { type ServerProcess, Servers } from '../../../support/process/servers.ts';

const quick = ['--stabilisation', '200'];
const rejected = 'connections rejected: they have no valid secret, certificate or login';

/** A new secret file below the directory of the servers. */
function newSecret(servers: Servers, name: string): string {
  const file = path.join(servers.directory, name);
  writeNewSecret(file);
  return file;
}

async function closedClient(servers: Servers, secretFile: string): Promise<Client> {
  const targets = servers.all.map(({ address }) => address);
  return connect({ targets, timeoutMillis: 15_000, secret: readSecretFile(secretFile) });
}

function untilStatus(client: Client, what: string, wanted: (status: ClusterStatus) => boolean) {
  return eventually(what, () => client.status().then(wanted, () => false));
}

const threeVote = ({ leader, joint, members }: ClusterStatus): boolean =>
  leader !== null &&
  !joint &&
  members.filter(({ role, health }) => role === 'voter' && health === 'alive').length === 3;

test('a closed cluster serves who has the secret, and tells the others in one line', async () => {
  const servers = new Servers(quick);
  try {
    const secretFile = newSecret(servers, 'secret.key');
    const otherFile = newSecret(servers, 'other.key');
    const closed = ['--secret-file', secretFile];
    const first = await servers.add('server1', { flags: closed });
    // A secret is also named by the environment.
    await servers.add('server2', { environment: { QUORATE_SECRET_FILE: secretFile } });
    const reported = await first.says('only servers and clients with the secret can connect');
    assert.match(JSON.stringify(reported['secretIds']), /^\["[0-9a-f]{16}"\]$/);
    const client = await closedClient(servers, secretFile);
    assert.is((await client.append('a')).seq, 1);
    await untilStatus(client, 'both', ({ members }) => members.length === 2);
    await client.close();

    const target = ['-t', first.address, '--timeout', '4s'];
    const good = await quorate(['append', '-c', 'b', ...target, ...closed]);
    assert.is(good.code, 0, good.err);
    const environment = { QUORATE_SECRET_FILE: secretFile };
    assert.is((await quorate(['status', ...target], { environment })).code, 0);

    const without = await quorate(['append', '-c', 'x', ...target]);
    assert.is(without.code, 1);
    assertLines(without.err, [/the server needs its secret: .*quorate secret show.*--secret-file/]);
    const wrong = await quorate(['append', '-c', 'x', ...target, '--secret-file', otherFile]);
    assert.is(wrong.code, 1);
    assertLines(wrong.err, [/the secret is wrong: the server has another one/]);
    const warned = await first.says(rejected);
    assert.match(String(warned['last']), /^127\.0\.0\.1:\d+$/);
    const none = await quorate(['append', '-c', 'x', ...target, '--secret-file', '/no/such']);
    assert.is(none.code, 2);
    assertLines(none.err, [/\/no\/such: no such file; to make one: quorate secret new/]);

    const digits = [secretFile, otherFile].map((file) => readSecretFile(file).split('\n')[2]);
    const shown = JSON.stringify([first.lines, first.plain, without.err, wrong.err, none.err]);
    for (const one of digits) assert.not.ok(shown.includes(one as string));
  } finally {
    await servers.stopAll();
  }
});

test('a server without the secret, or with another, does not join and says why', async () => {
  const servers = new Servers(quick);
  try {
    const secretFile = newSecret(servers, 'secret.key');
    const first = await servers.add('server1', { flags: ['--secret-file', secretFile] });
    const another = ['--secret-file', newSecret(servers, 'other.key')];
    const rows: [string, string[], string, RegExp][] = [
      ['server2', [], 'this server is not let in yet', /quorate secret show/],
      ['server3', another, 'not in a cluster yet; still looking', /may have another one/],
    ];
    for (const [name, flags, event, expected] of rows) {
      const server = await servers.place(name);
      await server.start({ peers: [first.address], flags: [...quick, ...flags] });
      await server.says(event, { where: ({ waitingFor }) => expected.test(String(waitingFor)) });
    }
    const client = await closedClient(servers, secretFile);
    assert.is((await client.status()).members.length, 1);
    await client.close();
  } finally {
    await servers.stopAll();
  }
});

/** Appends one record after the other until told to stop; the records that were acknowledged. */
function write(client: Client): { stop: () => Promise<readonly string[]> } {
  let going = true;
  const done = (async () => {
    const acknowledged: string[] = [];
    for (let i = 0; going; i += 1) {
      await client.append(`record ${i}`);
      acknowledged.push(`record ${i}`);
    }
    return acknowledged;
  })();
  // Awaited at the end: a failure before that must not end the process.
  done.catch(() => {});
  return {
    stop: () => {
      going = false;
      return done;
    },
  };
}

async function recordsOf(client: Client): Promise<readonly string[]> {
  const found: string[] = [];
  for (;;) {
    const { records } = await client.read({ from: found.length + 1, limit: 10_000 });
    if (records.length === 0) return found;
    for (const { data } of records) found.push(Buffer.from(data).toString('utf8'));
  }
}

soak('the key is changed by rolling restarts, under load, and nothing is lost', async () => {
  const servers = new Servers(quick);
  try {
    const file = path.join(servers.directory, 'secret.key');
    const [oldKey, newKey] = ['old.key', 'new.key'].map((name) =>
      readSecretFile(newSecret(servers, name)),
    ) as [string, string];
    const put = (text: string): void => fs.writeFileSync(file, text, { mode: 0o600 });
    put(oldKey);
    const closed = { flags: ['--secret-file', file] };
    for (const name of ['server1', 'server2', 'server3']) await servers.add(name, closed);
    const targets = servers.all.map(({ address }) => address);
    const options = { targets, timeoutMillis: 15_000 };
    let watcher = await connect({ ...options, secret: oldKey });
    await untilStatus(watcher, 'three voters', threeVote);
    // It knows the old key alone until the last step, when it could not stay.
    const writer = await connect({ ...options, secret: oldKey });
    const writing = write(writer);
    let acknowledged: readonly string[] = [];
    for (const step of [oldKey + newKey, newKey + oldKey, newKey]) {
      if (step === newKey) {
        await watcher.close();
        watcher = await connect({ ...options, secret: newKey });
        acknowledged = await writing.stop();
        await writer.close();
      }
      put(step);
      for (const server of servers.all as ServerProcess[]) {
        assert.is(await server.stop(), 0);
        await servers.start(server, closed);
        await untilStatus(watcher, `three voters after ${server.name}`, threeVote);
      }
    }
    assert.ok(acknowledged.length > 20, `only ${acknowledged.length} records were written`);
    assert.equal(await recordsOf(watcher), acknowledged);
    const late = await connect({ ...options, timeoutMillis: 1500, secret: oldKey }).catch(
      (error: Error) => error,
    );
    assert.match(String(late), /the secret is wrong/);
    await watcher.close();
  } finally {
    await servers.stopAll();
  }
});

/** The variables of an account of its own. */
function accountIn({ directory }: Servers, name: string) {
  return {
    XDG_CONFIG_HOME: path.join(directory, name),
    XDG_STATE_HOME: path.join(directory, name),
  };
}

testWith(terminal)(
  'a new server asks for the secret without echo, keeps it, and joins',
  async () => {
    const servers = new Servers(quick);
    try {
      const [ann, bob] = [accountIn(servers, 'ann'), accountIn(servers, 'bob')];
      const [first, second] = [await servers.place('server1'), await servers.place('server2')];
      const everywhere = ({ port }: ServerProcess) => ['--listen', `0.0.0.0:${port}`];
      await first.start({ flags: everywhere(first), environment: ann });
      const { toAddMachine } = await first.says('this server has made a secret for its cluster');
      const [, words = ''] = /"npx quorate (.*)" prints here/.exec(String(toAddMachine)) ?? [];
      const { out: secret } = await quorate(words.split(' '), { environment: ann });
      assert.match(secret, /^[0-9a-f]{64}\n$/);
      const start = ['start', '--id', second.name, '--data', second.data, '--no-mdns'];
      const { code, out } = await quorateOnTerminal(
        [...start, ...everywhere(second), '--peers', first.address],
        [
          { after: 'not shown): ', type: `${'ab'.repeat(32)}\r` },
          { after: 'this is not the secret', type: '' },
          { after: 'not shown): ', type: `${secret.trim()}\r` },
          { after: 'joined the cluster', type: '\x03' },
        ],
        { environment: bob, millis: 60_000 },
      );
      assert.is(code, 0, out);
      assert.not.match(out + JSON.stringify(first.lines), new RegExp(`${secret.trim()}|abababab`));
      assert.equal(fs.readdirSync(`${bob.XDG_CONFIG_HOME}/quorate/secrets`), ['quorate.key']);
      assert.is((await quorate(['secret', 'show'], { environment: bob })).out, secret);
    } finally {
      await servers.stopAll();
    }
  },
);

test('a secret that the account keeps is carried by a pipe, and changed in its file', async () => {
  const servers = new Servers(quick);
  try {
    const [ann, bob] = [accountIn(servers, 'ann'), accountIn(servers, 'bob')];
    const server = await servers.place('server1');
    const options = { flags: ['--listen', `0.0.0.0:${server.port}`], environment: ann };
    await server.start(options);
    const { file } = await server.says('this server has made a secret for its cluster');
    const at = (environment: typeof ann, ...words: string[]) =>
      quorate([...words, '-t', server.address], { environment });
    assert.is((await at(bob, 'put', 'k', 'v')).code, 1);
    assertLines((await at(bob, 'secret', 'show')).err, [/this account has no such secret/]);
    const { out: input } = await at(ann, 'secret', 'show');
    assert.is((await quorate(['secret', 'add'], { input, environment: bob })).code, 0);
    assert.is((await at(bob, 'put', 'k', 'v')).code, 0);
    fs.copyFileSync(newSecret(servers, 'next.key'), String(file));
    await server.says('the secret was read again');
    assert.is(await server.stop(), 0);
    await server.start(options);
    assert.equal([(await at(ann, 'get', 'k')).out, (await at(bob, 'get', 'k')).code], ['v', 1]);
  } finally {
    await servers.stopAll();
  }
});

test('--open warns, and a secret ends that', async () => {
  const servers = new Servers(quick);
  try {
    const secretFile = newSecret(servers, 'secret.key');
    const server = await servers.place('server1');
    const everywhere = ['--listen', `0.0.0.0:${server.port}`];
    const warning =
      'this server is open: anyone who can reach 0.0.0.0 (listen) can join, read and write';
    await server.start({ flags: [...everywhere, '--open'] });
    await server.says(warning);
    assert.is(await server.stop(), 0);
    const from = server.lines.length;
    await server.start({ flags: [...everywhere, '--secret-file', secretFile] });
    await server.says('only servers and clients with the secret can connect', { from });
    assert.not.ok(server.lines.slice(from).some(({ msg }) => msg === warning));
  } finally {
    await servers.stopAll();
  }
});

test('secret new makes one and says its id; show-id tells keys apart and shows none', async () => {
  const servers = new Servers();
  try {
    const file = path.join(servers.directory, 'made.key');
    const made = await quorate(['secret', 'new', file]);
    assert.is(made.code, 0, made.err);
    const [, id] = /new secret with id ([0-9a-f]{16});/.exec(made.out) ?? [];
    const again = await quorate(['secret', 'new', file]);
    assert.is(again.code, 1);
    assertLines(again.err, [/made\.key is there already and is left as it is/]);
    fs.appendFileSync(file, readSecretFile(newSecret(servers, 'next.key')));
    const shown = await quorate(['secret', 'show-id', file]);
    assert.match(shown.out, new RegExp(`^${id} {2}used\n[0-9a-f]{16} {2}accepted\n$`));
    const asJson = await quorate(['secret', 'show-id', file, '--json']);
    assert.is(JSON.parse(asJson.out).ids[0], id);
    for (const line of readSecretFile(file)
      .split('\n')
      .filter((one) => one.length === 64)) {
      assert.not.ok([made.out, shown.out, asJson.out].join('').includes(line));
    }
    fs.chmodSync(file, 0o644);
    const open = await quorate(['secret', 'show-id', file]);
    assert.is(open.code, 1);
    assertLines(open.err, [/others may read it \(mode 0644\): chmod 600/]);
  } finally {
    await servers.stopAll();
  }
});

test.run();

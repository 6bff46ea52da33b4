/**
 * The child processes of a server's backups work whoever else may connect, and have no credential
 * that another program could use.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { newSecretText } from '../../../src/core/transport/network/network-secret.ts';
import { type Client, connect } from '../../../src/service/client/connect.ts';
import type { ServerOptions } from '../../../src/service/server/embed.ts';
import {
  BackupFolder,
  restorableSpans,
} from '../../../src/service/tools/backup/continuous/backup-folder.ts';
import { linux, testWith } from '../../requirements.ts';
import { changeAuth } from '../../support/client/auth-changes.ts';
import { ConsoleStage } from '../../support/console/console-stage.ts';
import { AuthClient } from '../../support/etcd/auth-client.ts';
import { eventually } from '../../support/process/eventually.ts';
import { createTestServer } from '../../support/server/test-server.ts';

/** A server with continuous backups, and a client in its process. */
async function startShipping(options: ServerOptions) {
  const stack = new AsyncDisposableStack();
  const root = stack.use(fs.mkdtempDisposableSync(path.join(os.tmpdir(), 'quorate-children-')));
  const backupTo = path.join(root.path, 'backups');
  const data = path.join(root.path, 'data');
  const server = stack.use(await createTestServer({ id: 'a', data, backupTo, ...options }));
  const client = stack.use(await connect({ server, timeoutMillis: 30_000 }));
  const writeAndShip = async (value: string): Promise<void> => {
    const { revision } = await client.put('key', value);
    await eventually(`revision ${revision} is shipped`, async () => {
      const [folder] = await (await BackupFolder.open(backupTo)).clusters();
      const spans = folder === undefined ? [] : await restorableSpans(folder);
      return (spans.at(-1)?.to.revision ?? 0) >= revision;
    });
  };
  return Object.assign(stack, { server, client, backupTo, writeAndShip });
}

async function enableAuthentication(client: Client): Promise<void> {
  await changeAuth(client, { kind: 'addUser', user: 'root', hash: null });
  await changeAuth(client, { kind: 'grantRole', user: 'root', role: 'root' });
  await changeAuth(client, { kind: 'enable' });
}

const servers: Readonly<Record<string, ServerOptions>> = {
  'without a secret': {},
  'that is open': { open: true },
  'with TLS, no admitted account, and its secret in no file': {
    secret: newSecretText(),
    tls: true,
    localAccounts: ['none'],
  },
};

for (const [what, options] of Object.entries(servers)) {
  test(`with authentication, a server ${what} takes a full backup, and ships its log`, async () => {
    await using shipping = await startShipping(options);
    // The store appears only now, so that the first full backup needs a permission too.
    await enableAuthentication(shipping.client);
    fs.mkdirSync(shipping.backupTo);
    await shipping.writeAndShip('first');
    // This value is larger than a read of the channel, and than a buffer of its socket.
    await shipping.writeAndShip('v'.repeat(900_000));
  });
}

/** The process ids of this process's backup agents. */
function agents(): string[] {
  const children = fs.readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').split(' ');
  return children.filter((pid) => pid !== '' && wordsOf(pid, 'cmdline').includes('agent'));
}

function wordsOf(pid: string, file: 'cmdline' | 'environ'): string[] {
  return fs.readFileSync(`/proc/${pid}/${file}`, 'utf8').split('\0');
}

testWith(linux)('an agent gets nothing but its channel, and ends with its server', async () => {
  // The login and the targets in a server's environment are meant for other commands.
  const foreign = { QUORATE_USER: 'nobody', QUORATE_TARGETS: ',', QUORATE_CLUSTER_ID: '12345678' };
  Object.assign(process.env, foreign);
  try {
    await using shipping = await startShipping({});
    fs.mkdirSync(shipping.backupTo);
    await shipping.writeAndShip('before');
    const [agent = ''] = agents();
    await enableAuthentication(shipping.client);
    await shipping.writeAndShip('after');
    assert.equal(agents(), [agent]);
    const flags = wordsOf(agent, 'cmdline').filter((word) => word.startsWith('--'));
    const usual = '--location --temporary --every --retention';
    assert.is(flags.join(' '), `${usual} --via-parent --timeout --cluster-id --json`);
    const names = wordsOf(agent, 'environ').map((entry) => entry.split('=')[0] ?? '');
    const added = names.filter((name) => !(name in process.env) && !/^(?:NODE_|$)/.test(name));
    assert.equal(added, ['MALLOC_MMAP_THRESHOLD_']);
    await shipping.server.stop();
    await eventually('the agent has ended', () => !fs.existsSync(`/proc/${agent}`));
  } finally {
    for (const name of Object.keys(foreign)) delete process.env[name];
  }
});

test('root downloads a backup from the console of a server without a secret', async () => {
  await using stage = await ConsoleStage.start({ console: 'write' });
  using _admin = await new AuthClient(stage.address).enable('ann');
  const session = await stage.json('/console/LogIn', { name: 'root', password: "root's" });
  stage.headers = { 'x-console-session': session.ticket };
  const saved = await stage.json('/console/SaveBackup', {});
  assert.is(await stage.status(`/console/download/${saved.ticket}`), 200, JSON.stringify(saved));
});

test.run();

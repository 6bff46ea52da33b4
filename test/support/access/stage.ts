/**
 * A server with a secret and with authentication on, and the operator's client that has the secret.
 */

import { hashSync } from 'bcryptjs';
import { type Client, connect } from '../../../src/service/client/connect.ts';
import type { ServerOptions } from '../../../src/service/server/embed.ts';
import type { Permission } from '../../../src/service/state/commands/auth-commands.ts';
import { type Change, changeAuth } from '../client/auth-changes.ts';
import { createTestServer } from '../server/test-server.ts';
import { withDirectory } from '../server/with-directory.ts';
import { ZkClient } from '../zookeeper/zk-client.ts';

/** The secret of the cluster. */
export const secret = `/key/swarm/psk/1.0.0/\n/base16/\n${'ab'.repeat(32)}\n`;

/** The password of all users. */
export const password = 'password';

const hash = hashSync(password, 4);

export class Stage {
  readonly address: string;
  readonly operator: Client;
  readonly #sessions: ZkClient[] = [];

  constructor(address: string, operator: Client) {
    this.address = address;
    this.operator = operator;
  }

  change(change: Change): Promise<void> {
    return changeAuth(this.operator, change);
  }

  /** Adds a user with the role root, or with a role of the same name that has these permissions. */
  async addUser(user: string, permissions: 'root' | readonly Permission[]): Promise<void> {
    const role = permissions === 'root' ? 'root' : user;
    const changes = [this.change({ kind: 'addUser', user, hash })];
    if (permissions !== 'root') {
      changes.push(this.change({ kind: 'addRole', role }));
      for (const permission of permissions) {
        changes.push(this.change({ kind: 'grantPermission', role, permission }));
      }
    }
    await Promise.all([...changes, this.change({ kind: 'grantRole', user, role })]);
  }

  /** Gives a user the same password again, which ends its logins. */
  renewPassword(user: string): Promise<void> {
    return this.change({ kind: 'setPassword', user, hash });
  }

  async token(name: string): Promise<string> {
    const init = { method: 'POST', body: JSON.stringify({ name, password }) };
    const response = await fetch(`http://${this.address}/v1/authenticate`, init);
    return ((await response.json()) as { token: string }).token;
  }

  /** Opens a session of ZooKeeper. @param digests each `name:password` */
  async zooKeeper(...digests: string[]): Promise<ZkClient> {
    const client = await ZkClient.connect(this.address, { timeoutMillis: 600_000 });
    this.#sessions.push(client);
    // As real clients do, it does not wait for the answers.
    for (const data of digests) void client.call({ op: 'auth', scheme: 'digest', data });
    return client;
  }

  [Symbol.dispose](): void {
    for (const client of this.#sessions) client.close();
  }
}

/** Runs a test with authentication on. The only user is root. */
export function withStage(options: ServerOptions, run: (stage: Stage) => Promise<void>) {
  return withDirectory(async (data) => {
    const own = { listen: '127.0.0.1:0', data, mdns: false, bcryptCost: 4, secret };
    await using server = await createTestServer({
      ...own,
      zookeeperTimeoutMax: 600_000,
      ...options,
    });
    await using operator = await connect({ server, timeoutMillis: 60_000 });
    using stage = new Stage(server.addresses[0] as string, operator);
    await stage.addUser('root', 'root');
    await stage.change({ kind: 'enable' });
    await run(stage);
  });
}

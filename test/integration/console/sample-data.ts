/**
 * Fills a cluster with something for each view of the console.
 */

import { hashSync } from 'bcryptjs';
import type { Client } from '../../../src/service/client/client.ts';
import { type Names, rangeOfNames } from '../../../src/service/state/commands/permission-names.ts';
import { changeAuth } from '../../support/client/auth-changes.ts';

/** The versions of one key, the oldest first. */
export const checkoutVersions = [
  {
    replicas: 3,
    timeoutMs: 2000,
    payments: { provider: 'acme', retries: 2 },
    regions: ['eu-west'],
  },
  {
    replicas: 3,
    timeoutMs: 2500,
    payments: { provider: 'acme', retries: 2 },
    regions: ['eu-west'],
  },
  {
    replicas: 5,
    timeoutMs: 2500,
    payments: { provider: 'acme', retries: 3 },
    regions: ['eu-west'],
  },
].map((version) => JSON.stringify(version));

/** Writes keys and records, and takes locks that last until the client is closed. */
export async function addSampleData(client: Client): Promise<void> {
  for (const version of checkoutVersions) await client.put('config/checkout', version);
  const users = Array.from({ length: 450 }, (_, at) => `users/${1000 + at}`);
  await Promise.all([
    client.put('config/gateway', '# The public entry\nport: 8443\nhosts:\n  - "shop.example"\n'),
    client.put('config/flags/dark-mode', 'on'),
    client.put('config/flags/new-search', '25 %'),
    client.put('certificates/root.der', Uint8Array.of(0x30, 0x82, 0x03, 0xff, 0x00, 0x0d)),
    ...users.map((key, at) => client.put(key, `{"plan":"${at % 50 === 7 ? 'Premium' : 'free'}"}`)),
    ...[4, 5, 6].map((n) => client.put(`services/api/10.0.0.${n}`, 'up', { ttlMillis: 3_600_000 })),
    ...Array.from({ length: 120 }, (_, at) => {
      const order = JSON.stringify({ order: 5001 + at, items: 1 + (at % 4), status: 'paid' });
      return client.append(order, { stream: 'orders' });
    }),
    client.append('deployed version 41', { stream: 'audit' }),
  ]);
  await addUsers(client);
  await client.elect('scheduler', 'worker-1', { ttlMillis: 60_000 });
  client.elect('scheduler', 'worker-2', { ttlMillis: 60_000 }).catch(() => undefined);
  await client.lock('nightly-report', { ttlMillis: 60_000 });
}

/** A name without a place at which a line could break. */
export const longName = 'payments_reconciliation_europe_west_production_primary_2';

/** Adds what strains a layout: long names of every kind, and 20,000 keys. */
export async function addLargeData(client: Client): Promise<void> {
  const long = longName;
  for (let from = 0; from < 20_000; from += 2000) {
    const keys = Array.from({ length: 2000 }, (_, at) => `${long}/${long}-${10_000 + from + at}`);
    await Promise.all(keys.map((key) => client.put(key, '紀伊國屋書店 Привет, мир '.repeat(3))));
  }
  await client.lock(`${long}/${long}`, { ttlMillis: 60_000 });
  await client.append('', { stream: long });
  const stop = new AbortController();
  await client.consume({ stream: 'orders', group: long, signal: stop.signal }, () => stop.abort());
  for (const value of [long, 'worker-2']) client.shards(long, { count: 64, value }, async () => {});
  await changeAuth(client, { kind: 'addUser', user: long, hash: null }, 60_000);
  await changeAuth(client, { kind: 'addRole', role: long }, 60_000);
  await changeAuth(client, { kind: 'grantRole', user: long, role: long }, 60_000);
}

async function addUsers(client: Client): Promise<void> {
  const grant = (role: string, access: 'read' | 'readWrite', on: Names['on'], name: string) => {
    const range = rangeOfNames({ on, name: Buffer.from(name), isPrefix: name.endsWith('/') });
    return { kind: 'grantPermission', role, permission: { access, ...range } } as const;
  };
  for (const change of [
    { kind: 'addRole', role: 'shop' },
    { kind: 'addRole', role: 'monitor' },
    grant('shop', 'read', 'keys', 'config/'),
    grant('shop', 'readWrite', 'streams', 'orders'),
    grant('monitor', 'read', 'actions', 'metrics'),
    { kind: 'addUser', user: 'ann', hash: hashSync('password', 4) },
    { kind: 'addUser', user: 'checkout', hash: null },
    { kind: 'grantRole', user: 'checkout', role: 'shop' },
    { kind: 'grantRole', user: 'checkout', role: 'monitor' },
  ] as const) {
    await changeAuth(client, change, 60_000);
  }
}

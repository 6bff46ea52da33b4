/**
 * Servers report their settings for backups and security, and `status` and `doctor` name those
 * that differ.
 */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { settingsBytesMax } from '../../../src/core/base/encoding/text-limits.ts';
import { differingSettings } from '../../../src/core/cluster/wiring/status.ts';
import type { MemberRecord } from '../../../src/core/transport/messages/member-record.ts';
import { statusText } from '../../../src/service/cli/cluster/status-text.ts';
import { generateBackupKey } from '../../../src/service/server/backup/backup-keys.ts';
import type { ServerConfig } from '../../../src/service/server/settings/config.ts';
import { settings } from '../../../src/service/server/settings/settings.ts';
import { settingsSummary } from '../../../src/service/server/settings/settings-summary.ts';
import { checkCluster } from '../../../src/service/tools/doctor/cluster-checks.ts';
import { Servers } from '../../support/process/servers.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

const defaults = Object.entries(settings).map(([name, { fallback }]) => [name, fallback]);

function summaryOf(given: Partial<ServerConfig>): Promise<string> {
  return settingsSummary({ ...Object.fromEntries(defaults), ...given });
}

/** What differs between servers a, b, … with these settings. Null: the server is stopped. */
async function differences(...all: readonly (Partial<ServerConfig> | null)[]): Promise<string> {
  const summaries = await Promise.all(all.map((given) => summaryOf(given ?? {})));
  const members = all.map((given, at) => {
    return { name: 'abc'.charAt(at), peerId: `${at}`, health: given ? 'alive' : 'left' } as const;
  });
  const record = (peerId: string) => ({ settings: summaries[Number(peerId)] }) as MemberRecord;
  return differingSettings(members, { record })?.replace(/.* differ in /, '') ?? '';
}

test('settings differ by their effect, not by their paths', () =>
  withDirectory(async (directory) => {
    const keyFile = (name: string, text: string) => {
      writeFileSync(join(directory, name), text);
      return { backupKeyFile: join(directory, name) };
    };
    const [key, other] = [await generateBackupKey(), await generateBackupKey()];
    const [whole, half] = [keyFile('private', key.text), keyFile('public', key.publicKey)];
    const [a, b] = [{ backupTo: 's3://a' }, { backupTo: 's3://b' }];
    const rows: readonly (readonly [readonly (Partial<ServerConfig> | null)[], string])[] = [
      [[{}, {}], ''],
      [[whole, half, null], ''],
      [[a, { backupTo: 's3://a/' }], ''],
      [[{ auditLog: '/a' }, { auditLog: '/b' }], ''],
      [[whole, {}, half], 'backup-key-file (set on a, c; not set on b)'],
      [[whole, keyFile('other', other.text)], 'backup-key-file (one value on a; another on b)'],
      [[whole, { backupKeyFile: '/missing' }], 'backup-key-file (one value on a; another on b)'],
      [[a, b, a], 'backup-to (one value on a, c; another on b)'],
      [[a, { ...a, backupRetention: 1 }], 'backup-retention (one value on a; another on b)'],
      [
        [{ tls: true }, { certUsers: false }],
        'no-cert-users (set on b; not set on a), tls (set on a; not set on b)',
      ],
    ];
    for (const [all, wanted] of rows) assert.is(await differences(...all), wanted);
  }));

test('the longest summary fits into a record, and quotes no value', async () => {
  const changed = defaults.map(([name, value]) => [name, value === true ? false : 'SECRET']);
  const summary = await summaryOf(Object.fromEntries(changed));
  assert.match(summary, /zookeeper-super-digest/);
  assert.not.match(summary, /SECRET/);
  assert.ok(summary.length <= settingsBytesMax, summary);
});

test('status and doctor warn until a server is restarted with the same settings', async () => {
  const servers = new Servers();
  try {
    mkdirSync(join(servers.directory, 'audit'));
    const audited = (name: string) => ({
      flags: ['--audit-log', join(servers.directory, 'audit', name)],
    });
    await servers.add('server1', audited('1'));
    const second = await servers.add('server2');
    const status = await servers.until('a warning', (one) => one.differingSettings !== undefined);
    const wanted = 'differ in audit-log (set on server1; not set on server2)';
    const text = (await statusText(status)).replace(/\s+/g, ' ');
    assert.match(text, `WARNING servers should have the same settings, but ${wanted}`);
    const findings = checkCluster([{ address: second.address, status, reason: '' }]);
    const found = findings.find(({ check }) => check === 'settings');
    assert.ok(found?.verdict === 'warning' && found.message.includes(wanted));
    await second.stop();
    await servers.start(second, audited('2'));
    await servers.until('no warning', ({ self, members, differingSettings }) => {
      const allRun = members.every(({ health }) => health === 'alive');
      return self.name === 'server1' && allRun && differingSettings === undefined;
    });
  } finally {
    await servers.stopAll();
  }
});

test.run();

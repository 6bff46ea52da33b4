/**
 * Passwords between two hosts: without TLS no client of ours sends one, and no server accepts one,
 * unless the operator allows that.
 */

// time limit: 300 s

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { newSecretText } from '../../src/core/transport/network/network-secret.ts';
import { testWith } from '../requirements.ts';
import { inLab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';
import { runTool } from './system-tool.ts';

const test = testWith(...labRequirements);

const password = 'a long password';
const allowed = 'QUORATE_CLEARTEXT_PASSWORDS=1';

test(
  'a password reaches another host only over TLS, with the secret, or if both sides allow it',
  inLab(1, async (lab) => {
    const server = lab.server(1);
    const [secretFile, passwordFile, caFile] = ['secret', 'password', 'ca'].map((name) =>
      join(lab.directory, name),
    ) as [string, string, string];
    writeFileSync(secretFile, newSecretText(), { mode: 0o600 });
    writeFileSync(passwordFile, password);
    const withSecret = ['--secret-file', secretFile];
    const metrics = `${lab.network.address(1)}:9000`;
    const start = (...more: string[]) =>
      server.start({ flags: [...withSecret, '--metrics-listen', metrics, ...more] });
    const target = ['-t', server.address, '--timeout', '20s'];
    /** The output of a program on the client's host, or its error. */
    const remote = (variables: readonly string[], words: readonly string[]): Promise<string> => {
      const own = ['env', `HOME=${lab.directory}`, ...variables, process.execPath, ...words];
      const [file = '', ...rest] = lab.network.command(lab.clientHost, own);
      return runTool(file, rest).catch(String);
    };
    const quorate = (variables: readonly string[], ...words: string[]) =>
      remote(
        [`QUORATE_PASSWORD=${password}`, ...variables],
        ['bin/quorate.js', ...words, ...target],
      );
    const get = ['get', 'k', '--user', 'root'];
    const fetched = (url: string, init: RequestInit) => {
      const call = `fetch(${JSON.stringify(url)}, ${JSON.stringify(init)})`;
      return remote([], ['-e', `${call}.then((one) => one.text()).then(console.log)`]);
    };
    const login = { method: 'POST', body: JSON.stringify({ name: 'root', password }) };
    const basic = { headers: { authorization: `Basic ${btoa(`root:${password}`)}` } };
    const byHttp = () =>
      Promise.all([
        fetched(`http://${server.address}/v1/authenticate`, login),
        fetched(`http://${server.address}/v3/auth/authenticate`, login),
        fetched(`http://${server.address}/metrics`, basic),
        fetched(`http://${metrics}/metrics`, basic),
      ]);

    await start();
    const setUp = ['put k stored', `user add root --password-file ${passwordFile}`, 'auth enable'];
    for (const line of setUp) {
      assert.is((await lab.quorate([...line.split(' '), ...withSecret, ...target])).code, 0, line);
    }
    const [notSent, notAccepted] = [/the login was not sent/, /only over TLS/];
    assert.match(await quorate([], ...get), notSent);
    assert.match(await quorate(['QUORATE_TOKEN=any'], 'get', 'k'), notSent);
    const mirror = ['mirror', '--from', `http://${server.address}`, ...withSecret];
    assert.match(await quorate(['ETCDCTL_USER=root:any'], ...mirror), notSent);
    assert.match(await quorate([allowed], ...get), notAccepted);
    for (const answer of await byHttp()) assert.match(answer, notAccepted);
    const page = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    assert.match(await fetched(`http://${server.address}/console/Search`, page), '"tls"');
    assert.match(await quorate([], ...get, ...withSecret), /^stored/);

    await server.stop();
    await start('--cleartext-passwords', '--zookeeper-open');
    assert.match(await quorate([], ...get), notSent);
    assert.match(await quorate([], 'zk', 'ls', '/', '--user', 'root'), notSent);
    assert.match(await quorate([allowed], ...get), /^stored/);
    assert.match(await quorate([allowed], 'zk', 'ls', '/', '--user', 'root'), /^zookeeper/);
    for (const answer of await byHttp()) assert.match(answer, /"token"|# HELP/);

    await server.stop();
    await start('--tls');
    writeFileSync(caFile, (await lab.quorate(['cert', 'ca', ...withSecret])).out);
    assert.match(await quorate([], ...get, '--tls-ca', caFile), /^stored/);
  }),
);

test.run();

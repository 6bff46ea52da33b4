/**
 * A variable that is almost an option of a server is rejected. If it were ignored, the server would
 * create a cluster of its own.
 */

import { spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { readConfig } from '../../../src/service/server/settings/config.ts';

/** What make says. The port is invalid, so that no server starts in any case. */
function make(words: string, variables: Readonly<Record<string, string>> = {}): string {
  const env = { ...process.env, MAKEFLAGS: '', MAKELEVEL: '', ...variables };
  const args = ['-s', 'PORT=none', ...words.split(' ')];
  const { status, stderr } = spawnSync('make', args, { env, encoding: 'utf8', timeout: 60_000 });
  assert.is(status, 2, stderr);
  return stderr;
}

test('make rejects a near miss of a variable, and names the right one', () => {
  const meant = {
    PEER: 'PEERS',
    peers: 'PEERS',
    SERVERID: 'SERVER_ID',
    EXCEPT: 'EXPECT',
    SECRET_FILE: 'SECRET',
    DATA_DIR: 'DATA',
  };
  const said = make(`run-server ${Object.keys(meant).join('=x ')}=x`);
  for (const [name, right] of Object.entries(meant)) {
    assert.match(said, `there is no variable ${name}; did you mean ${right}?`);
  }
  assert.not.match(said, 'none', 'the server was started');
  assert.match(make('run-server', { PEER: 'a:1' }), 'did you mean PEERS?');
});

test('make passes on variables that are meant for the program', () => {
  const said = make('run-server PEERS=a:1 TZ=UTC QUORATE_ZONE=a XDG_DATA_HOME=/x', { MODEL: 'x' });
  assert.not.match(said, 'there is no variable');
  assert.match(said, /--listen/);
});

test('a server rejects an environment variable with a typing error, and no other', () => {
  const errorsOf = (environment: Readonly<Record<string, string>>) => {
    const read = readConfig({ flags: {}, environment });
    return read.ok ? [] : read.errors;
  };
  for (const name of ['QUORATE_PEER', 'QUORATE_PERES', 'QUORATE_peers', 'QUORATE_PEERSS']) {
    const expected = [`there is no variable ${name}; did you mean QUORATE_PEERS?`];
    assert.equal(errorsOf({ [name]: 'a:1' }), expected);
  }
  const others = ['TARGETS', 'TOKEN', 'TLS_CA', 'CLUSTER_ID', 'PORT', 'SERVICE_HOST', 'IP', 'NODE'];
  const environment = Object.fromEntries(others.map((name) => [`QUORATE_${name}`, 'x']));
  assert.equal(errorsOf({ ...environment, QUORATE_PEER: '' }), []);
});

test.run();

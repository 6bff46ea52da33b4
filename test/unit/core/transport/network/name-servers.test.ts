/**
 * The files that configure lookups on Linux are read as the system's resolver reads them.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  fullNames,
  inHostsFile,
  type NameFiles,
  nameSources,
} from '../../../../../src/core/transport/network/name-servers.ts';

function files(texts: Partial<NameFiles>): NameFiles {
  return { hosts: '', resolvConf: '', nsswitchConf: '', ...texts };
}

test('the hosts file gives all addresses of a name, whatever its case and its line ends', () => {
  const hosts = [
    '# 10.0.0.9 db',
    '10.0.0.1\tDB.example.com  db # the first',
    '  10.0.0.2 db',
    '10.0.0.3 db2 # db',
    'nonsense db',
    '2001:db8::1 db',
    '',
  ].join('\r\n');
  const found = (name: string) => inHostsFile(name, files({ hosts })).map((one) => one.address);
  assert.equal(found('db'), ['10.0.0.1', '10.0.0.2', '2001:db8::1']);
  assert.equal(found('db.Example.com'), ['10.0.0.1']);
  assert.equal(found('example.com'), []);
});

const searches: readonly (readonly [resolvConf: string, name: string, tried: string])[] = [
  ['search a b', 'db', 'db.a db.b db'],
  ['search a b', 'db.x', 'db.x db.x.a db.x.b'],
  ['search a b', 'db.x.', 'db.x.'],
  ['search a\noptions timeout:1 ndots:5', 'db.x.y', 'db.x.y.a db.x.y'],
  ['search a\noptions ndots:0', 'db', 'db db.a'],
  ['search a b\ndomain c', 'db', 'db.c db'],
  ['search .', 'db', 'db'],
  ['search a # b\n;search c', 'db', 'db.a db'],
];

test('search domains are tried before or after the name, by its dots', () => {
  for (const [resolvConf, name, tried] of searches) {
    assert.is(fullNames(name, files({ resolvConf })).join(' '), tried, resolvConf);
  }
});

test('the sources of names are those of nsswitch.conf, without their actions', () => {
  const sources = (nsswitchConf: string) => nameSources(files({ nsswitchConf })).join(' ');
  assert.is(sources(''), 'files dns');
  assert.is(sources('# hosts: nis\nhosts:   files dns # nis'), 'files dns');
  assert.is(sources('hosts: files mdns4 [NOTFOUND=return] dns\nrpc: db'), 'files mdns4 dns');
});

test.run();

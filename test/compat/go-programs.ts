/**
 * Go and the source of etcd, as bin/install-tools.sh has unpacked them from Debian's packages.
 */

import { join } from 'node:path';
import { sources } from './suite.ts';

const root = join(sources, 'usr/lib/go-1.24');
const libraries = join(sources, 'usr/share/gocode');

/** The path of the program `go`. */
export const go = join(root, 'bin/go');

/** The environment for `go`. Debian's libraries are found by their folder, not as modules. */
export const goEnvironment = {
  GOROOT: root,
  GOPATH: libraries,
  GO111MODULE: 'off',
  CGO_ENABLED: '0',
};

/** The folder of etcd's source. */
export const etcdSource = join(libraries, 'src/go.etcd.io/etcd');

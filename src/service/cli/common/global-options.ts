/**
 * The options that every command takes.
 */

import { kind, readTargets } from './arguments.ts';
import { kindOf, type Values } from './parameters.ts';

const targets = kindOf<readonly string[]>((text, { before }) =>
  readTargets(text, before as readonly string[] | undefined),
);

/** The parameters of the root command. */
export const globalParameters = {
  '-t, --targets <host:port,...>': targets(
    'servers to connect to (default: QUORATE_TARGETS, or ports 5555 to 5557 here)',
  ),
  '--timeout <time>': kind.duration(
    'time limit, such as 5s or 500ms (default: 5s; changes of members: 30s)',
  ),
  '--cluster-id <id>': kind.name(
    'use only this cluster (default: QUORATE_CLUSTER_ID, or any cluster)',
  ),
  '--secret-file <file>': kind.name(
    "file with the secret of the cluster (default: QUORATE_SECRET_FILE, or this account's)",
  ),
  '--open': kind.flag('use no secret, even between machines'),
  '--user <name>': kind.name('log in; asks for the password unless QUORATE_PASSWORD is set'),
  '--tls-ca <file>': kind.name("connect by TLS, and trust this authority's certificate"),
  '--tls-cert <file>': kind.name('log in with this client certificate'),
  '--tls-key <file>': kind.name('private key of the client certificate'),
  '--json': kind.flag('print JSON, one object per line'),
  '--via-parent': kind.flag('use the server that has started this command', { hidden: true }),
};

/** The parsed values of the options that every command takes. Times are milliseconds. */
export type GlobalOptions = Values<typeof globalParameters>;

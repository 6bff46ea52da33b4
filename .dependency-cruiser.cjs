/**
 * Who may import whom. docs/ARCHITECTURE.md shows the layers; this table has the exact rules.
 * Whatever a row does not name is forbidden: files of other directories, Node's own modules,
 * packages. Imports of types count like all others.
 */

/** Packages of the libp2p family: for src/p2p. */
const libp2pFamily = [
  'libp2p',
  '@libp2p/[^/]+',
  '@chainsafe/[^/]+',
  '@multiformats/[^/]+',
  'dns-packet',
  'multiformats',
  'uint8arraylist',
  'uint8arrays',
  'it-[^/]+',
];

/** The runtime of the generated codecs: docs/adr/0036. */
const protobuf = '@bufbuild/protobuf';

/** The commands of the machine and their replies: plain data that clients and fronts speak of. */
const commands =
  'machine/(?:[a-z]+/[a-z-]*commands|commands/(?:session-tag|permission-names))\\.ts';

/** The bytes of the machine's kinds of state, for who speaks of them, and what is common to
 * them. */
const formats = 'machine/(?:formats|(?:command|reply)-format|[a-z]+/[a-z]+-format)\\.ts';

/** The messages of quorate.v1, and their encoding. */
const api = ['generated/(?:quorate|types)/', 'grpc/protobuf\\.ts'];

/** What all that serves clients may import. */
const front = ['base/', 'encoding/', 'wire/', commands, 'replica/api\\.ts', 'api/base/'];

/** Asks a server for its status without a whole client. */
const dialer = 'client/link/client-dialer\\.ts';

/** Imports that lead nowhere: a rule of their own speaks of them. */
const unfound = ['unknown', 'undetermined'];

/**
 * One row for each directory of src. `from`: the files the row speaks of (`except`: but these).
 * `files`: what they may import below src, beside their own directory. `node`: built-in modules.
 * `packages`: names in node_modules. All are parts of regular expressions.
 */
const table = [
  // valibot, here and elsewhere: it has no dependencies, clock or I/O. docs/adr/0034.
  { name: 'base', from: 'base/', files: [], packages: ['valibot'] },
  { name: 'encoding', from: 'encoding/', files: ['base/'], packages: ['valibot'] },
  { name: 'raft', from: 'raft/', files: ['base/'] },
  // sorted-btree: an ordered map without dependencies, a clock or I/O.
  {
    name: 'machine',
    from: 'machine/',
    files: ['base/', 'raft/types\\.ts', 'encoding/'],
    packages: ['sorted-btree'],
  },
  // generated/types: the planner's reports are messages of the API.
  {
    name: 'membership',
    from: 'membership/',
    files: ['base/', 'raft/types\\.ts', 'generated/types/'],
  },
  {
    name: 'wire',
    from: 'wire/',
    files: [
      'base/',
      'encoding/',
      'raft/',
      ...api,
      commands,
      formats,
      'machine/snapshot/state-rows\\.ts',
      'membership/gossip/table\\.ts',
      'membership/planner/report\\.ts',
      'membership/bootstrap/(?:first|restored)-start\\.ts',
    ],
    packages: ['valibot'],
  },
  {
    name: 'storage',
    from: 'storage/',
    except: 'storage/(?:disk/node-disk|directory/directory-lock|store/[^/]+)\\.ts',
    files: ['base/', 'encoding/', 'raft/types\\.ts', 'wire/'],
    packages: ['valibot'],
  },
  // Those that touch the system: the real disk, the lock on a data directory, and the store.
  {
    name: 'storage-node-disk',
    from: 'storage/disk/node-disk\\.ts',
    files: ['base/', 'storage/', 'encoding/', 'raft/types\\.ts', 'wire/'],
    node: ['fs'],
  },
  {
    name: 'storage-directory-lock',
    from: 'storage/directory/directory-lock\\.ts',
    files: ['base/', 'storage/'],
    node: ['crypto', 'fs', 'fs/promises', 'net', 'os', 'timers/promises'],
  },
  // esbuild: only until the build replaces the module that uses it.
  {
    name: 'storage-store',
    from: 'storage/store/',
    files: ['base/', 'encoding/', 'storage/disk/disk\\.ts'],
    node: ['[a-z_/]+'],
    packages: ['esbuild'],
  },
  {
    name: 'network',
    from: 'network/',
    files: ['base/', 'encoding/', 'wire/'],
    node: ['crypto', 'dgram', 'dns', 'dns/promises', 'net', 'os', 'tls'],
    packages: ['@multiformats/multiaddr'],
  },
  {
    name: 'p2p',
    from: 'p2p/',
    files: ['base/', 'encoding/', 'wire/', 'network/', 'listener/connections/'],
    node: ['crypto', 'dgram', 'dns', 'dns/promises', 'net', 'os', 'tls'],
    packages: libp2pFamily,
  },
  { name: 'generated', from: 'generated/', files: [], packages: [protobuf] },
  { name: 'grpc', from: 'grpc/', files: ['base/', 'generated/'], packages: [protobuf] },
  // wire: docs/adr/0001. Of storage and the network, only the interfaces.
  {
    name: 'replica',
    from: 'replica/',
    files: [
      'base/',
      'encoding/',
      'raft/',
      'machine/',
      'membership/',
      'wire/',
      'storage/(?:disk/disk|log/log-store|snapshots/snapshot-store)\\.ts',
      'network/transport\\.ts',
    ],
    // sorted-btree: merges the streams of a prefix by log index.
    packages: ['sorted-btree'],
  },
  // byte-order: to compare the keys in the queue of a lock.
  {
    name: 'api-base',
    from: 'api/base/',
    files: [...front, 'grpc/', 'machine/commands/byte-order\\.ts'],
  },
  {
    name: 'listener-connections',
    from: 'listener/connections/',
    files: ['base/', 'encoding/', 'network/'],
    node: ['crypto', 'net', 'tls'],
  },
  {
    name: 'listener-metrics',
    from: 'listener/metrics/',
    files: front,
    node: ['http', 'net'],
    packages: ['prom-client'],
  },
  // It serves methods of quorate.v1 through the JSON gateway: docs/adr/0033.
  {
    name: 'console-backend',
    from: 'console/backend/',
    files: [...front, 'api/quorate/', 'generated/quorate/', 'grpc/', 'listener/http/'],
    node: ['crypto', 'http', 'stream', 'stream/promises', 'zlib'],
  },
  // The page runs in a browser, and takes only types and pure functions from the server.
  {
    name: 'console-page',
    from: 'console/page/',
    // These let the page use the same words and formats as the command.
    files: [
      'base/(?:byte-text|cluster-advice|key-lines|lease-id|tolerance-text|utf8)\\.ts',
      'generated/json/',
      'grpc/protobuf\\.ts',
      'machine/commands/permission-names\\.ts',
    ],
    packages: ['preact', 'uplot', 'diff'],
  },
  {
    name: 'listener-http',
    from: 'listener/http/',
    files: [...front, 'grpc/'],
    node: ['http', 'http2', 'net', 'stream', 'zlib'],
    packages: [protobuf],
  },
  // The APIs know neither sockets nor Node: docs/adr/0023.
  ...['api/quorate', 'compat/etcd'].map((path) => ({
    name: path.replace('/', '-'),
    from: `${path}/`,
    files: [
      ...front,
      'generated/',
      'grpc/',
      'machine/commands/byte-order\\.ts',
      // The trees are read in place, for the methods that browse and search them.
      ...(path === 'api/quorate' ? ['machine/znodes/'] : []),
      'network/transport\\.ts',
    ],
  })),
  // It reads the tree in place, and knows neither sockets nor Node: docs/adr/0026.
  {
    name: 'compat-zookeeper',
    from: 'compat/zookeeper/',
    files: [...front, 'machine/znodes/'],
  },
  {
    name: 'client',
    from: 'client/',
    files: ['base/', 'encoding/', 'wire/', ...api, 'grpc/', 'network/'],
    // os: the holder of a lock names its host.
    node: ['crypto', 'http2', 'net', 'os', 'stream', 'tls'],
    packages: ['valibot'],
  },
  {
    name: 'server',
    from: 'server/',
    files: ['(?!client/|cli/|admin/|index\\.ts)', dialer],
    node: ['[a-z0-9_/]+'],
    // peculiar: Node cannot write certificates. opentelemetry: docs/adr/0033.
    // age-encryption: docs/adr/0031.
    packages: [
      '@opentelemetry/[^/]+',
      '@peculiar/asn1-[^/]+',
      'age-encryption',
      'pino',
      'pino-pretty',
      'yaml',
      'valibot',
    ],
  },
  {
    name: 'admin',
    from: 'admin/',
    files: ['(?!client/|cli/|index\\.ts)', dialer],
    node: ['[a-z0-9_/]+'],
    // it-pipe: a backup on its way into its file. sorted-btree: sorts etcd's versions in steps.
    // aws-sdk: docs/adr/0031. valibot: docs/adr/0034.
    packages: ['it-pipe', 'sorted-btree', '@aws-sdk/[^/]+', 'valibot'],
  },
  {
    name: 'cli',
    from: 'cli/',
    except: 'cli/zk/zookeeper-client\\.ts',
    files: [
      'base/',
      'client/',
      'server/',
      'admin/',
      'machine/commands/(?:auth-commands|permission-names)\\.ts',
    ],
    node: ['[a-z0-9_/]+'],
    packages: ['cli-progress', 'cli-table3', 'commander'],
  },
  // It shares the encoding and the codes of the protocol with the server: docs/adr/0026.
  {
    name: 'cli-zookeeper-client',
    from: 'cli/zk/zookeeper-client\\.ts',
    files: [
      'base/',
      'encoding/',
      commands,
      'machine/znodes/',
      'compat/zookeeper/',
      'cli/zk/znode-error\\.ts',
    ],
    node: ['net', 'tls'],
  },
  // The library's entry names what is public, wherever its types stand.
  {
    name: 'index',
    from: 'index\\.ts',
    files: [
      'base/',
      'client/',
      'server/',
      commands,
      'membership/gossip/table\\.ts',
      'wire/client/client-messages\\.ts',
    ],
  },
];

function rowRules(row) {
  const from = { path: `^src/${row.from}`, ...(row.except && { pathNot: `^src/${row.except}$` }) };
  const own = row.from.endsWith('/') ? [row.from] : [];
  const files = [...own, ...row.files].map(
    (file) => `^src/${file}${file.endsWith('.ts') ? '$' : ''}`,
  );
  const node = (row.node ?? []).map((module) => `^(?:node:)?${module}$`);
  const packages = (row.packages ?? []).map((name) => `(?:^|/)node_modules/${name}(?:/|$)`);
  return [
    {
      name: `${row.name}-imports-files`,
      comment: `src/${row.from} may import: ${row.files.join(', ') || 'nothing'}.`,
      severity: 'error',
      from,
      to: { path: '^src/', pathNot: files },
    },
    {
      name: `${row.name}-imports-outside`,
      comment: `src/${row.from} may use outside: ${[...node, ...packages].join(', ') || 'nothing'}.`,
      severity: 'error',
      from,
      to: { pathNot: ['^src/', ...node, ...packages], dependencyTypesNot: unfound },
    },
  ];
}

/** @type {import('dependency-cruiser').IConfiguration} */
module.exports = {
  forbidden: [
    ...table.flatMap(rowRules),
    {
      name: 'every-file-has-a-row',
      comment: 'A file of src that no row of the table speaks of may import nothing: add the row.',
      severity: 'error',
      from: { path: '^src/', pathNot: table.map((row) => `^src/${row.from}`) },
      to: {},
    },
    {
      name: 'no-cycles',
      comment: 'Files that import each other, even if only for types, are one file in pieces.',
      severity: 'error',
      from: { path: '^src/' },
      to: { circular: true },
    },
    {
      name: 'found-and-declared',
      comment: 'An import that cannot be found, or a package that package.json does not name.',
      severity: 'error',
      from: { path: '^src/' },
      to: { dependencyTypes: [...unfound, 'npm-no-pkg', 'npm-unknown'] },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    tsConfig: { fileName: 'tsconfig.json' },
    tsPreCompilationDeps: true,
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
    },
  },
};

/**
 * Who may import whom. docs/ARCHITECTURE.md shows the layers; this table has the exact rules.
 * Whatever a row does not name is forbidden: files of other folders, Node's own modules, packages.
 * Imports of types count like all others.
 */

/** Packages of the libp2p family: for src/transport and nobody else. */
const libp2pFamily = [
  'libp2p',
  '@libp2p/[^/]+',
  '@chainsafe/[^/]+',
  '@multiformats/[^/]+',
  'multiformats',
  'uint8arraylist',
  'uint8arrays',
  'it-[^/]+',
];

/** The runtime of the generated codecs: docs/adr/0129. */
const protobuf = '@bufbuild/protobuf';

/** The commands of the machine and their replies: plain data that clients and fronts speak of. */
const commands =
  'machine/(?:[a-z]+/[a-z-]*commands|commands/(?:session-tag|permission-names))\\.ts';

/** The bytes of the machine's kinds of state, for who speaks of them, and what is common to them. */
const formats = 'machine/(?:formats|command-format|[a-z]+/[a-z]+-format)\\.ts';

/** How bytes are read and written: a folder below all that uses it. */
const byteFormats = 'wire/bytes/(?:byte-(?:reader|writer)|format|refusal-format|wire-error)\\.ts';

/** The messages of quorate.v1, and their encoding. */
const api = ['generated/quorate/', 'grpc/protobuf\\.ts'];

/** What every front end may import. */
const front = ['base/', 'wire/', commands, 'replica/api\\.ts', 'front/base/'];

/** Imports that lead nowhere: a rule of their own speaks of them. */
const unfound = ['unknown', 'undetermined'];

/**
 * One row for each folder of src. `from`: the files the row speaks of (`except`: but these).
 * `files`: what they may import below src, beside their own folder. `node`: built-in modules.
 * `packages`: names in node_modules. All are parts of regular expressions.
 */
const table = [
  // valibot, here and elsewhere: it has no dependencies, clock or I/O. docs/adr/0130.
  { name: 'base', from: 'base/', files: [], packages: ['valibot'] },
  { name: 'raft', from: 'raft/', files: ['base/'] },
  // sorted-btree: an ordered map without dependencies, a clock or I/O.
  {
    name: 'machine',
    from: 'machine/',
    files: ['base/', 'raft/types\\.ts', byteFormats],
    packages: ['sorted-btree'],
  },
  { name: 'membership', from: 'membership/', files: ['base/', 'raft/types\\.ts'] },
  {
    name: 'wire',
    from: 'wire/',
    files: [
      'base/',
      'raft/',
      ...api,
      commands,
      formats,
      'machine/snapshot/state-rows\\.ts',
      'membership/gossip/table\\.ts',
      'membership/planner/report\\.ts',
      'membership/bootstrap/(?:first|restored)-start\\.ts',
      'transport/api/transport\\.ts',
    ],
    packages: ['valibot'],
  },
  {
    name: 'storage',
    from: 'storage/',
    except: 'storage/(?:disk/node-disk|folder/folder-lock|store/[^/]+)\\.ts',
    files: ['base/', 'raft/types\\.ts', 'wire/'],
    packages: ['valibot'],
  },
  // Those that touch the system: the real disk, the lock on a data folder, and the store.
  {
    name: 'storage-node-disk',
    from: 'storage/disk/node-disk\\.ts',
    files: ['base/', 'storage/', 'raft/types\\.ts', 'wire/'],
    node: ['fs'],
  },
  {
    name: 'storage-folder-lock',
    from: 'storage/folder/folder-lock\\.ts',
    files: ['base/', 'storage/'],
    node: ['crypto', 'fs', 'fs/promises', 'net', 'os', 'timers/promises'],
  },
  // esbuild: only until the build replaces the module that uses it. docs/adr/0114.
  {
    name: 'storage-store',
    from: 'storage/store/',
    files: ['base/', 'storage/disk/disk\\.ts'],
    node: ['[a-z_/]+'],
    packages: ['esbuild'],
  },
  {
    name: 'transport',
    from: 'transport/',
    files: ['base/', 'raft/types\\.ts', 'raft/messages\\.ts', 'wire/', 'grpc/'],
    node: ['crypto', 'dgram', 'dns', 'dns/promises', 'http2', 'net', 'os', 'tls'],
    // noble: the cipher of private networks (docs/operating.md).
    packages: [...libp2pFamily, '@noble/ciphers'],
  },
  { name: 'generated', from: 'generated/', files: [], packages: [protobuf] },
  { name: 'grpc', from: 'grpc/', files: ['base/', 'generated/'], packages: [protobuf] },
  // wire: docs/adr/0007. Of storage and transport the ports alone.
  {
    name: 'replica',
    from: 'replica/',
    files: [
      'base/',
      'raft/',
      'machine/',
      'membership/',
      'wire/',
      'storage/(?:disk/disk|log/log-store|snapshots/snapshot-store)\\.ts',
      'transport/api/transport\\.ts',
    ],
    // docs/adr/0067.
    packages: ['sorted-btree'],
  },
  { name: 'front-base', from: 'front/base/', files: front },
  {
    name: 'front-http',
    from: 'front/http/',
    files: front,
    node: ['http', 'net'],
    packages: ['prom-client'],
  },
  // It searches the keys where they are stored: docs/adr/0084.
  {
    name: 'front-console',
    from: 'front/console/',
    files: [
      ...front,
      'machine/commands/(?:byte-text|permission-names)\\.ts',
      'machine/znodes/',
      'machine/keys/(?:key-version|key-reader)\\.ts',
    ],
    node: ['crypto', 'http', 'stream', 'stream/promises', 'zlib'],
  },
  // The page runs in a browser, and takes only types from the server.
  {
    name: 'console',
    from: 'console/',
    // cluster-advice: docs/adr/0102.
    files: [
      'base/cluster-advice\\.ts',
      'front/console/messages\\.ts',
      'wire/client/client-messages\\.ts',
    ],
    packages: ['preact', 'uplot', 'diff'],
  },
  {
    name: 'front-grpc',
    from: 'front/grpc/',
    files: [...front, 'grpc/'],
    node: ['http', 'http2', 'net', 'stream', 'zlib'],
    packages: [protobuf],
  },
  // The APIs know neither sockets nor Node: docs/adr/0070.
  ...['etcd', 'quorate'].map((api) => ({
    name: `front-${api}`,
    from: `front/${api}/`,
    files: [
      ...front,
      'generated/',
      'grpc/',
      'front/grpc/(?:api|guarded-calls|lock-turn)\\.ts',
      'machine/commands/byte-(?:order|text)\\.ts',
      'transport/api/transport\\.ts',
    ],
  })),
  // It reads the tree in place, and knows neither sockets nor Node: docs/adr/0081.
  {
    name: 'front-zookeeper',
    from: 'front/zookeeper/',
    files: [...front, 'machine/znodes/', 'machine/commands/byte-text\\.ts'],
  },
  {
    name: 'client',
    from: 'client/',
    files: ['base/', 'wire/', ...api, commands, 'transport/'],
    packages: ['valibot'],
  },
  {
    name: 'server',
    from: 'server/',
    files: ['(?!client/|cli/|index\\.ts)'],
    node: ['[a-z0-9_/]+'],
    // it-pipe: a backup on its way into its file. sorted-btree: sorts etcd's versions in steps.
    // peculiar: docs/adr/0076. opentelemetry: docs/adr/0093. valibot: docs/adr/0130.
    packages: [
      '@opentelemetry/[^/]+',
      '@peculiar/asn1-[^/]+',
      'pino',
      'pino-pretty',
      'yaml',
      'valibot',
      'it-pipe',
      'sorted-btree',
    ],
  },
  {
    name: 'cli',
    from: 'cli/',
    except: 'cli/zk/zookeeper-client\\.ts',
    files: [
      'base/',
      'client/',
      'server/',
      'machine/commands/(?:auth-commands|permission-names)\\.ts',
    ],
    node: ['[a-z0-9_/]+'],
    packages: ['cli-progress', 'cli-table3', 'commander'],
  },
  // It shares the encoding and the codes of the protocol with the server: docs/adr/0092.
  {
    name: 'cli-zookeeper-client',
    from: 'cli/zk/zookeeper-client\\.ts',
    files: ['base/', 'wire/bytes/', commands, 'machine/znodes/', 'front/zookeeper/'],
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

/**
 * `quorate start`: the options of a server. They are passed on as written; server/config.ts checks
 * them together with the configuration file and the environment.
 */

import { type Command, Option } from 'commander';
import { consoleModes, logFormats, logLevels, modes } from '../../server/choices.js';
import type { GlobalOptions } from '../base/context.js';
import { type Ending, UsageError } from '../base/faults.js';

/** Adds the command. */
export function addStart(program: Command, ending: Ending): void {
  const start = program
    .command('start')
    .description('start a server, which creates a cluster or joins one')
    .option('-i, --id <name>', 'name of this server (default: server1)')
    .option('-a, --listen <host:port>', 'address to listen on (default: 127.0.0.1:5555)')
    .option('--advertise <host:port,...>', 'addresses for other machines (default: detected)')
    .option('-p, --peers <host:port,...>', 'addresses of servers in the cluster to join')
    .option('--open', 'allow other machines to connect without a secret')
    .option('--data <dir>', 'data folder (default: data/<id>)')
    .option('--cluster <name>', 'name of the cluster (default: quorate)')
    .option('--zone <name>', 'label for the location, such as a rack or a site')
    .option('--expect <n>', 'create the cluster with n − 1 other servers')
    .option('--no-mdns', 'do not search the local network for servers')
    .option('--no-repair', 'exit if the log is damaged, instead of rejoining')
    .addOption(listed('--console <mode>', 'off, read or write (default: read)', consoleModes))
    .option('--metrics-listen <host:port>', 'serve metrics, health and status over HTTP here')
    .option('--etcd-listen <host:port,...>', 'also serve gRPC and JSON here, such as :2379')
    .option('--allow-host <name,...>', 'other names of this server in HTTP requests')
    .option('--host-whitelist <name,...>', 'serve JSON only for these names, or * for all')
    .addOption(listed('--mode <mode>', 'not needed: all protocols are always served', modes))
    .option('--config <file>', 'YAML file with settings')
    .option('-l, --leader', 'create a cluster without searching for one')
    .option('--election-timeout-min <time>', 'minimum election timeout (default: 300ms)')
    .option('--election-timeout-max <time>', 'maximum election timeout (default: 600ms)')
    .option('--heartbeat-interval <time>', 'time between heartbeats (default: 50ms)')
    .option('--max-missed-heartbeats <n>', 'minimum election timeout in heartbeats')
    .addOption(
      listed('--log-level <level>', 'error, warn, info or debug (default: info)', logLevels),
    )
    .addOption(
      listed('--log-format <format>', 'text or json (default: text on a terminal)', logFormats),
    )
    .option('--backup-every <time>', 'back up the cluster, for instance every 6h (default: never)')
    .option('--backup-dir <dir>', 'folder for these backups')
    .option('--backup-keep <n>', 'how many of them to keep (default: 28)')
    .option('--record-bytes-max <size>', 'largest record or value (default: 1MiB)')
    .option('--voters <n>', 'number of voters, odd (default: 5)')
    .option('--stabilisation <time>', 'time until a healthy new server votes (default: 5s)')
    .option('--snapshot-entries <n>', 'log entries between checkpoints (default: 50000)')
    .option('--snapshot-bytes-per-second <size>', 'rate of sending snapshots (default: 128MiB)')
    .option('--catch-up-bytes <size>', 'log kept for servers that are behind (default: 512MiB)')
    .option('--state-check <time>', 'time between state corruption checks (default: 10m)')
    .option('--scrub-bytes-per-second <size>', 'rate of checking files for damage (default: 4MiB)')
    .option('--state-bytes-max <size>', 'limit of stored data (default: 1/3 of the disk; 0: none)')
    .option('--memory-bytes-max <size>', "memory to use (default: the container's, or 1/2 of all)")
    .addHelpText('after', examples)
    .action(async (_options: unknown, command: Command) => {
      const { runServer } = await import('../../server/process/run.js');
      ending.code = await runServer(givenFlags(command));
    });
  addSecurityOptions(start);
  addEtcdOptions(start);
  addZooKeeperOptions(start);
}

function addSecurityOptions(start: Command): void {
  start
    .option('--tls', "use TLS with the cluster's own certificates (quorate cert new)")
    .option('--require-client-cert', 'with --tls, accept no password without a certificate')
    .option('--auto-tls', 'use TLS with a certificate that clients cannot verify')
    .option('--cert-file <file>', 'certificate for TLS, for all clients')
    .option('--key-file <file>', 'private key of this certificate')
    .option('--trusted-ca-file <file>', 'require client certificates signed by these authorities')
    .option('--no-cert-users', 'do not take the name in a client certificate as its user')
    .option('--token-ttl <time>', 'time until an unused token expires (default: 5m)')
    .option('--bcrypt-cost <n>', 'cost of password hashes (default: 10)')
    .option('--audit-log <file>', 'append who changed what, as lines of JSON');
}

function addEtcdOptions(start: Command): void {
  start
    .option('--watch-progress-notify-interval <time>', "for etcd's watches (default: 10m)")
    .option('--advertise-client-urls <urls>', "client URLs that etcd's clients are told")
    .option('--advertise-peer-urls <urls>', "peer URLs that etcd's clients are told")
    .option('--max-txn-ops <n>', "operations in a transaction of etcd's API (default: 128)")
    .option('--max-request-bytes <size>', "largest write of etcd's API (default: 1.5MiB)")
    .option('--auto-compaction-mode <mode>', 'periodic (default) or revision')
    .option('--auto-compaction-retention <n>', 'history to keep: 30m, hours, or revisions')
    .option('--history-mib <n>', 'history of keys to keep, if the policy sets none');
}

function addZooKeeperOptions(start: Command): void {
  start
    .option('--zookeeper-listen <host:port,...>', "also serve ZooKeeper's clients here: :2181")
    .option('--zookeeper-open', "serve ZooKeeper's clients without secret or certificate")
    .option('--zookeeper-timeout-min <time>', 'shortest session timeout (default: 4s)')
    .option('--zookeeper-timeout-max <time>', 'longest session timeout (default: 40s)')
    .option('--zookeeper-request-bytes-max <size>', 'jute.maxbuffer (default: 1048575)')
    .option('--zookeeper-super-digest <user:hash>', 'the user that no ACL restricts')
    .option('--zookeeper-jaas-file <file>', 'users for SASL DIGEST-MD5');
}

/** An option with suggested values. server/config.ts checks the value. */
function listed(flags: string, description: string, values: readonly string[]): Option {
  const option = new Option(flags, description);
  option.argChoices = [...values];
  return option;
}

const examples = `
You can also set each option as an environment variable (--listen as QUORATE_LISTEN) or in the
--config file. Options override the environment, and the environment overrides the file.

Times and sizes take units, such as 500ms, 1s, 6h, 100MB or 2GiB. Without one, they are
milliseconds and bytes.

Examples:
  quorate start --id server1 --listen 0.0.0.0:5555 --secret-file secret.key
  quorate start -i server2 -a :5556 -p localhost:5555
  quorate start --config server.yaml --log-level debug`;

/** The options on the command line, without defaults of the parser. */
export function givenFlags(command: Command): Record<string, unknown> {
  const given: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(command.opts())) {
    if (command.getOptionValueSource(name) !== 'cli') continue;
    if (typeof value === 'string' && !value.isWellFormed())
      throw new UsageError(`the value of ${name} is not UTF-8`);
    given[name] = value;
  }
  // A global option, which the parser stores separately.
  const { secretFile } = command.optsWithGlobals<GlobalOptions>();
  if (secretFile !== undefined) given['secretFile'] = secretFile;
  return given;
}

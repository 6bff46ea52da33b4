/**
 * Every command of etcdctl. The same commands go to three servers of Quorate and to three of etcd,
 * and must print the same, apart from ids, addresses, times and sizes.
 */

import { spawn } from 'node:child_process';
import * as assert from 'uvu/assert';
import type { Cluster, Contender } from '../bench/peers/cluster.ts';
import { etcd } from '../bench/peers/etcd-cluster.ts';
import { quorate } from '../bench/quorate-cluster.ts';
import { etcdProgram } from '../support/etcd/etcd-programs.ts';
import { within } from '../support/process/servers.ts';
import type { Check, Stage } from './stage.ts';
import { outputOf, runProgram } from './suite.ts';

const program = etcdProgram('etcdctl');

/** Commands that need no server. */
const local = /^(?:help|version|completion)/;

/** What differs between any two clusters. */
const varying: readonly (readonly [RegExp, string])[] = [
  [/^\{"level".*\n/gm, ''],
  [/127\.0\.0\.1:\d{5}/g, 'ADDRESS'],
  [/\b(?:server|etcd)\d\b/g, 'NAME'],
  [/(cluster_id|member_id|raft_term|ClusterID|MemberID|RaftTerm)" ?: ?\d+/g, '$1'],
  [/ *\b[0-9a-f]{12,16}\b/g, ' ID'],
  [/remaining\(\d+s\)|took (?:= )?[\d.]+\S+/g, 'TIME'],
];

/** Runs commands, and notes what they print. */
class Transcript {
  readonly lines: string[] = [];
  readonly cluster: Cluster;
  readonly file: string;

  constructor(cluster: Cluster, file: string) {
    this.cluster = cluster;
    this.file = file;
  }

  /** Notes the command and its output. @param view selects what is compared @returns the output */
  async run(command: string, { input = '', view = (text: string): string => text } = {}) {
    const { isOk, output } = await runProgram([program, ...this.#words(command)], { input });
    this.#note(command, `${view(output)}${isOk ? '' : '(failed)'}`);
    return output;
  }

  async all(...commands: string[]): Promise<void> {
    for (const command of commands) await this.run(command);
  }

  /** Starts a command that does not end, and stops it after its output has matched. */
  async until(command: string, last: RegExp, meanwhile?: () => Promise<unknown>): Promise<void> {
    const child = spawn(program, this.#words(command), { stdio: ['ignore', 'pipe', 'inherit'] });
    const ended = new Promise((resolve) => child.once('close', resolve));
    let output = '';
    const matched = new Promise<void>((resolve) => {
      child.stdout.on('data', (bytes) => {
        output += bytes;
        if (last.test(output)) resolve();
      });
    });
    try {
      await within(60_000, command, Promise.race([matched, ended]));
      this.#note(command, output);
      await meanwhile?.();
    } finally {
      child.kill('SIGINT');
      await ended;
    }
  }

  #words(command: string): string[] {
    const all = `--endpoints=${this.cluster.servers.map(({ address }) => address)}`;
    const endpoints = command.includes('--endpoints') ? [] : [all];
    return [...endpoints, '--dial-timeout=30s', '--command-timeout=30s', ...command.split(' ')];
  }

  #note(command: string, output: string): void {
    const text = `$ ${command}\n${output}`.replaceAll(this.file, 'FILE');
    this.lines.push(varying.reduce((rest, [from, to]) => rest.replace(from, to), text));
  }
}

const sorted = (text: string): string => text.split('\n').toSorted().join('\n');

/** The first id in an output. */
const idIn = (output: string): string => /\b[0-9a-f]{12,16}\b/.exec(output)?.[0] ?? 'none';

async function keys(ctl: Transcript): Promise<void> {
  await ctl.all('put a 1', 'put b 2', 'put b 3 --prev-kv', 'put b --ignore-value', 'put c/d 0');
  await ctl.run('put large', { input: 'x'.repeat(1_500_000) });
  await ctl.run('put large', { input: 'x'.repeat(1_600_000) });
  await ctl.all('del large', 'put none --ignore-value', 'get a', 'get a c', 'get b --rev 3');
  await ctl.all('get a --from-key --keys-only', 'get c --prefix --print-value-only', 'get a --hex');
  await ctl.all('get a z --sort-by VALUE --order DESCEND --limit 2 -w json', 'get a --rev 99');
  await ctl.all('get a z --count-only -w fields');
  await ctl.run('txn', { input: 'value("a") = "1"\n\nput a 4\nget a\n\ndel a\n\n' });
  await ctl.run('txn -w json', { input: 'mod("a") < "2"\n\nput a 5\n\ndel c --prefix\n\n' });
  await ctl.run('txn', { input: '\nput a 1\nput a 2\n\n\n' });
  await ctl.until('watch a --rev 1 --prev-kv', /a\n4\n/);
  await ctl.until('watch c --prefix --rev 2', /DELETE\nc\/d\n\n/);
  await ctl.all('compaction 4 --physical', 'compaction 4', 'compaction 99', 'get b --rev 3');
  await ctl.all('watch a --rev 2', 'del b --prev-kv', 'del none', 'get a --consistency l');
}

async function leases(ctl: Transcript): Promise<void> {
  const lease = idIn(await ctl.run('lease grant 600'));
  await ctl.all(`put leased 1 --lease ${lease}`, 'put leased 2 --ignore-lease', 'lease list');
  await ctl.all(`lease timetolive ${lease} --keys`, `lease keep-alive ${lease} --once`);
  await ctl.until(`lease keep-alive ${lease}`, /keepalived.*\n/);
  await ctl.all(`lease revoke ${lease}`, `lease revoke ${lease}`, `lease timetolive ${lease}`);
  await ctl.all(`lease keep-alive ${lease}`, `put leased 3 --lease ${lease}`, 'get leased');
  await ctl.run('lock door echo inside');
  await ctl.until('lock door', /\n\n/, () => ctl.run('get door --prefix --keys-only'));
  await ctl.until('elect vote ann', /ann\n/, () => ctl.until('elect vote --listen', /ann\n/));
}

async function maintenance(ctl: Transcript): Promise<void> {
  const leader = await ctl.cluster.leader();
  const follower = ctl.cluster.servers.find((server) => server !== leader);
  const [atLeader, atFollower] = [leader, follower].map((one) => `--endpoints=${one?.address}`);
  // Only the roles and the errors are the same.
  const view = (text: string): string => sorted(text.replace(/^.*?B, |\d+, /gm, ''));
  await ctl.run('endpoint status --cluster', { view });
  await ctl.all('endpoint health --cluster', 'alarm list', 'alarm disarm', 'defrag --cluster');
  await ctl.run(`snapshot save ${ctl.file} ${atLeader}`);
  const revision = (text: string): string => /"revision":\d+/.exec(text)?.[0] ?? text;
  await ctl.run(`snapshot status ${ctl.file} -w json`, { view: revision });
  await ctl.run(`snapshot restore ${ctl.file} --data-dir ${ctl.file}.etcd`, { view: () => '' });
  // The ids of leases are part of the hash. Revision 11 is before the first lease.
  await ctl.run(`endpoint hashkv --rev 11 ${atLeader}`);
  const target = idIn(await ctl.run(`endpoint status ${atFollower}`, { view }));
  await ctl.all(`move-leader ${target} ${atFollower}`, `move-leader ${target}`);
  assert.is((await ctl.cluster.leader()).address, follower?.address);
  const mirror = `make-mirror ${leader.address} --prefix a --dest-prefix copy/`;
  await Promise.all([ctl.until(mirror, /\n/), ctl.until('watch copy/ --prefix --rev 5', /4\n/)]);
}

async function members(ctl: Transcript): Promise<void> {
  await ctl.run('member list');
  // What follows the first line is advice for the start of the new server.
  const view = (text: string): string => /^(?:Member|Error).*/m.exec(text)?.[0] ?? text;
  const add = 'member add new --learner --peer-urls http://127.0.0.1:1';
  const id = idIn(await ctl.run(add, { view }));
  // Within the same second, etcd makes the same id again, and reports that instead of the URL.
  await ctl.run(add, { view: (text) => /already exist/.exec(text)?.[0] ?? text });
  await ctl.all(`member update ${id} --peer-urls http://127.0.0.1:2`, `member promote ${id}`);
  await ctl.cluster.level();
  // Without the last column: etcd 3.5 forgets in an update that a member is a learner.
  await ctl.run('member list', { view: (text) => /.*unstarted.*,/.exec(text)?.[0] ?? text });
  await ctl.all(`member remove ${id}`, `member remove ${id}`);
}

async function users(ctl: Transcript): Promise<void> {
  // A member of etcd may reject a token that another one has just made.
  const endpoint = `--endpoints=${(await ctl.cluster.leader()).address}`;
  await ctl.all('auth status', 'auth enable', 'user add root:secret', 'user grant-role root root');
  await ctl.all('user add ann:old', 'user add ann:old', 'role add reader', 'role add root');
  await ctl.run('user passwd ann --interactive=false', { input: 'new\n' });
  await ctl.all('role grant-permission reader read a --prefix', 'user grant-role ann reader');
  await ctl.all('role grant-permission reader readwrite x z', 'role get reader', 'role list');
  await ctl.all('user get ann --detail', 'user list', 'auth enable', 'get a');
  const as = (user: string, ...commands: string[]): Promise<void> =>
    ctl.all(...commands.map((command) => `${command} --user ${user} ${endpoint}`));
  await as('ann:old', 'get a');
  await as('ann:new', 'get a', 'put a 1', 'put y 1', 'watch b', 'user list', 'user get ann');
  await as('root:secret', 'auth status', 'role revoke-permission reader x z', 'user delete root');
  await as('ann:new', 'put y 2');
  await as('root:secret', 'user revoke-role ann reader', 'role delete reader', 'auth disable');
  await ctl.all('user delete ann', 'user get ann', 'role get reader');
}

/** These loads end by themselves. Their speed depends on the machine, so only errors count. */
async function loads(ctl: Transcript): Promise<void> {
  const view = (text: string): string => `${text.match(/too many errors|Error.*|PASS: Approx/g)}`;
  await ctl.run('check datascale --auto-compact --auto-defrag', { view });
  await ctl.run('check perf', { view });
  ctl.lines.push(`${ctl.lines.pop()}`.replace('(failed)', ''));
}

async function transcriptOf(contender: Contender, stage: Stage): Promise<readonly string[]> {
  const cluster = await contender.cluster(3);
  try {
    await cluster.start();
    await cluster.level();
    const ctl = new Transcript(cluster, stage.path(`${contender.name}.db`));
    for (const part of [keys, leases, maintenance, members, users, loads]) await part(ctl);
    return ctl.lines;
  } finally {
    await cluster.stop();
  }
}

export const etcdctl: Check = {
  needs: [program, etcdProgram('etcd')],
  serverNames: [],
  run: async (stage) => {
    const [ours = [], theirs = []] = await Promise.all(
      [quorate, etcd].map((contender) => transcriptOf(contender, stage)),
    );
    const differences = ours.flatMap((line, at) =>
      line === theirs[at] ? [] : [`Quorate: ${line}\netcd: ${theirs[at]}`],
    );
    assert.not(differences.length, differences.join('\n'));
    const help = await outputOf([program, '--help']);
    const commands: readonly string[] = help.match(/(?<=^\t)[a-z][a-z -]*(?=\t)/gm) ?? [];
    assert.ok(commands.includes('lease grant'), help);
    for (const command of commands.filter((name) => !local.test(name))) {
      const isUsed = ours.some((line) => line.startsWith(`$ ${command}`));
      assert.ok(isUsed, `${command} was not run`);
    }
    return `${ours.length} runs of all its commands printed the same as with etcd`;
  },
};

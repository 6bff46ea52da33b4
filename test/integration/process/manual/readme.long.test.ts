/**
 * The README, as a newcomer follows it: every command and the program are run as they are printed,
 * in a copy of this repository, and must print what the README shows. Others check the rest:
 * fresh-clone.mjs runs `make test`, and lab/main-job.long.test.ts the commands for several
 * machines.
 */

// runs alone: it builds the program, with all cores
// time limit: 300 s

import { execFileSync, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import * as assert from 'uvu/assert';
import { gitClone, namespaces, terminal, testWith, tool } from '../../../requirements.ts';
import { terminalMaker } from '../../../support/process/commands.ts';
import { Running } from '../../../support/process/running.ts';
import { within } from '../../../support/process/servers.ts';
import { zooKeeper, zooKeeperJar } from '../../../support/zookeeper/real-zookeeper.ts';
import { blocksOf, type CodeBlock, commandsOf } from '../code-blocks.ts';

const test = testWith(terminal, gitClone);

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-readme-'));
const clone = path.join(directory, 'quorate');
const program = path.join(directory, 'program');
const temporary = path.join(directory, 'tmp');
// The make that runs the tests must not pass on its options.
const { MAKEFLAGS: _flags, MAKELEVEL: _level, ...inherited } = process.env;
const environment: NodeJS.ProcessEnv = { ...inherited, TMPDIR: temporary, NO_COLOR: '1' };
const servers: Running[] = [];
const ctrlC = '\u0003';

test.before(() => {
  for (const each of [clone, program, temporary]) fs.mkdirSync(each);
  const listed = execFileSync('git', ['ls-files', '-coz', '--exclude-standard'], {
    encoding: 'utf8',
  });
  for (const file of listed.split('\0')) {
    if (fs.existsSync(file) && file !== '') fs.cpSync(file, path.join(clone, file));
  }
  // What `npm install` would fetch. Links take no space; not every system or disk has them.
  const packages = path.join(clone, 'node_modules');
  if (spawnSync('cp', ['-al', 'node_modules', packages]).status !== 0)
    fs.cpSync('node_modules', packages, { recursive: true, verbatimSymlinks: true });
  // npm writes into this one.
  fs.rmSync(path.join(packages, '.package-lock.json'));
  fs.cpSync('node_modules/.package-lock.json', path.join(packages, '.package-lock.json'));
});
test.after(async () => {
  for (const server of servers) server.end('SIGKILL');
  await Promise.all(servers.map((server) => server.ended));
  fs.rmSync(directory, { recursive: true });
});

/** Runs a command to its end; what it printed. */
async function run(cwd: string, command: string): Promise<string> {
  const running = new Running(['sh', '-c', command], cwd, environment);
  const code = await within(120_000, command, running.ended);
  assert.is(code, 0, `${command}\n${running.out}`);
  return running.out;
}

/** Which server leads, and since which term, differs from run to run. */
function plain(text: string): string {
  return text.replace(/server\d/g, 'server').replace(/term \d+/g, 'term');
}

test('every command of a newcomer works, and prints what the README shows', async () => {
  let printed = '';
  for (const block of blocksOf('README.md')) {
    if (!['Start', 'Use'].includes(block.section) || block.text === 'make test\n') continue;
    const cwd = block.section === 'Use' ? program : clone;
    if (block.language === 'js') fs.writeFileSync(path.join(program, 'backup.mjs'), block.text);
    else if (block.language === 'text') assert.is(plain(printed), plain(block.text));
    else {
      printed = '';
      for (const command of commandsOf(block)) {
        if (command === 'make cluster') await startCluster(command);
        else printed += await run(cwd, command);
        // Until a person has typed the next command, a slow machine has elected a leader, too.
        if (command.endsWith('kill-leader')) await run(clone, 'npx quorate range --timeout 60s');
        // `get` prints the bytes of the value; the shell's next line begins below them.
        if (!printed.endsWith('\n')) printed += '\n';
      }
    }
  }
});

function isForOtherClients({ section, language }: CodeBlock): boolean {
  return section.startsWith('Compared') && language === 'sh';
}

const testWithClients = testWith(terminal, gitClone, tool('etcdctl', 'etcd'), zooKeeper);

testWithClients("etcd's and ZooKeeper's commands write to that cluster", async () => {
  // The server that was killed may not be back yet.
  const targets = environment['QUORATE_TARGETS'] ?? 'localhost:5555,localhost:5556';
  // Debian's library lacks the script, which only starts this class.
  const zkCli = `java -cp ${zooKeeperJar} org.apache.zookeeper.ZooKeeperMain`;
  for (const command of blocksOf('README.md').filter(isForOtherClients).flatMap(commandsOf)) {
    await run(clone, command.replace('localhost:5555', targets).replace('zkCli.sh', zkCli));
  }
  assert.match(await run(clone, 'node bin/quorate.js get shape'), 'round');
  assert.match(await run(clone, 'node bin/quorate.js zk get /shape'), 'square');
});

/** On a terminal of its own, for Ctrl-C reaches all processes of a command there. */
function startOnTerminal(command: string): Running {
  const server = new Running([terminalMaker, '-qefc', command, '/dev/null'], clone, environment);
  servers.push(server);
  return server;
}

async function startCluster(command: string): Promise<void> {
  const cluster = startOnTerminal(command);
  await cluster.says('In another terminal, type:');
  // Where the usual ports are in use, it says what to type first.
  const targets = /export QUORATE_TARGETS=(\S*)/.exec(cluster.out)?.[1];
  if (targets !== undefined) environment['QUORATE_TARGETS'] = targets;
}

test('Ctrl-C ends the cluster, and nothing is left', async () => {
  const [cluster] = servers as [Running];
  cluster.type(ctrlC);
  await within(10_000, 'the end', cluster.ended);
  const left = fs.readdirSync(temporary).filter((name) => name.startsWith('quorate'));
  assert.equal(left, []);
});

/** A network of its own: there the ports are free, and no machine has the addresses. */
const alone = ['--net', '--map-root-user'];
const testAlone = testWith(terminal, gitClone, namespaces(...alone));

testAlone('the command for three machines starts a server that waits for the others', async () => {
  const [secret, start] = blocksOf('README.md')
    .filter(({ section }) => section === 'Deploy')
    .flatMap(commandsOf) as [string, string];
  await run(clone, secret);
  environment['COMMAND'] = start;
  const server = startOnTerminal(`unshare ${alone.join(' ')} sh -c "$COMMAND"`);
  await server.says('more of its peers, which may have a cluster (0 of 3 are known to be empty)');
  server.type(ctrlC);
  await within(10_000, 'the end', server.ended);
});

test.run();

/**
 * Commands whose machine is cut off or suspended, without any reset of their connections. A watch
 * goes on at another server. The commands of two holders of a lock never work at the same time.
 */

// Left to the soak, because cli/locks and the simulator cut off clients in memory.
// runs alone: it measures times
// time limit: 400 s

import * as fs from 'node:fs';
import * as assert from 'uvu/assert';
import { testWith, tool } from '../requirements.ts';
import { eventually } from '../support/process/eventually.ts';
import { within } from '../support/process/servers.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { type Hosts, onHosts } from './hosts.ts';
import { labRequirements } from './lab-requirements.ts';
import { program } from './lab-server.ts';
import { runTool } from './system-tool.ts';

useShortTimeouts();

const test = testWith(...labRequirements, ...['unshare', 'mount', 'ss'].map((n) => tool(n, 'lab')));

const lost = 'the lock was lost, so the command was stopped';

test(
  'a watch whose packets vanish goes on at another server within 15 seconds',
  onHosts(3, async (hosts) => {
    const { lab } = hosts;
    await lab.found(3);
    const targets = ['-t', lab.addresses.join()];
    const put = (value: string) => hosts.quorate(['put', 'key', value, ...targets], 1);
    await put('before');
    const watch = hosts.launch(['watch', 'key', '--revision', '1', ...targets]);
    await watch.says('before');
    const namespace = lab.network.namespace(lab.clientHost);
    // The lab's agent has no connection between its calls.
    const sockets = await runTool('ss', ['-N', namespace, '-Htn', 'state', 'established']);
    const used = lab.servers.filter(({ address }) => sockets.includes(address));
    assert.ok(used.length === 1 || used.length === 2, sockets);
    await lab.network.partition(
      [lab.clientHost],
      used.map(({ host }) => host),
    );
    await put('during');
    await within(15_000, 'the change', watch.says('during'));
    assert.equal(watch.out.match(/before|during/g), ['before', 'during']);
  }),
);

/** Starts a server in host 1. @returns what runs a script under the lock in a host. */
async function lockIn(hosts: Hosts) {
  const server = await hosts.lab.server(1).start({ flags: ['--leader'] });
  const words = ['lock', 'job', '-t', server.address];
  return {
    hold: (host: number, script: string) =>
      hosts.launch([...words, '--ttl', '4s', '--', 'sh', '-c', script], host),
    untilOneWaits: () =>
      eventually('one waits', async () => /waits/.test(await hosts.quorate([...words, '--show']))),
  };
}

const commands: Readonly<Record<string, (work: string) => string>> = {
  'a plain command': (work) => work,
  'a command that ignores SIGTERM': (work) => `trap '' TERM; ${work}`,
  'a command with children': (work) => `(${work}) & (${work}) & wait`,
  'a command whose child ignores SIGTERM': (work) => `(trap '' TERM; ${work}) & wait`,
};

for (const [what, script] of Object.entries(commands)) {
  test(
    `a holder that is cut off ends ${what} before the next holder begins`,
    onHosts(2, async (hosts) => {
      const { lab } = hosts;
      const file = `${lab.server(1).data}.work`;
      const work = (who: string): string =>
        `echo working; while :; do echo ${who} >>'${file}'; sleep 0.02; done`;
      const turns = (): readonly string[] => fs.readFileSync(file, 'utf8').trimEnd().split('\n');
      const { hold, untilOneWaits } = await lockIn(hosts);
      const first = hold(2, script(work('first')));
      await first.says('working');
      const second = hold(lab.clientHost, work('second'));
      await untilOneWaits();
      await lab.network.isolate(2);
      await second.says('working');
      await eventually('50 turns', () => turns().filter((who) => who === 'second').length >= 50);
      const order = turns().filter((who, at, all) => who !== all[at - 1]);
      assert.equal(order.slice(0, 3), ['first', 'second']);
      assert.is(await within(30_000, 'the end of the first', first.ended), 1);
      assert.match(first.out, lost);
    }),
  );
}

test(
  'a holder whose machine was suspended ends its command when it wakes, and writes nothing',
  onHosts(2, async (hosts) => {
    const { lab } = hosts;
    const { hold, untilOneWaits } = await lockIn(hosts);
    const { address } = lab.server(1);
    const put = `'${process.execPath}' '${program}' put -t ${address} owner`;
    const first = hold(2, `while :; do ${put} first; done`);
    await first.says('revision');
    const second = hold(lab.clientHost, `${put} second && exec sleep 600`);
    await untilOneWaits();
    const signalAll = async (signal: string): Promise<void> => {
      const pids = (await lab.network.pids(2)).join(' ');
      // A `put` may have ended since it was listed.
      await runTool('sh', ['-c', `kill -${signal} ${pids} || true`]);
    };
    // The second time stops a process that was started meanwhile.
    await signalAll('STOP');
    await signalAll('STOP');
    await second.says('revision');
    await signalAll('CONT');
    assert.is(await within(2500, 'the end of the first', first.ended), 1);
    assert.match(first.out, lost);
    assert.is(await hosts.quorate(['get', 'owner', '-t', address]), 'second');
  }),
);

test.run();

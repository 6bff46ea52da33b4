/**
 * Real servers that stop in order: they leave for good and come back, and their handover has an
 * end. sim/scenarios/orderly-stops has the rest.
 */

// time limit: 480 s

import * as path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../../src/service/client/connect.ts';
import type { Server } from '../../../../src/service/server/server.ts';
import { withServers } from '../../../support/process/servers.ts';
import { createTestServer } from '../../../support/server/test-server.ts';

test('embedded servers leave down to the last, which keeps the data, and all join again', () =>
  withServers([], async ({ directory }) => {
    const servers = new Map<string, Server>();
    const start = async (id: string): Promise<Server> => {
      const peers = [...servers.values()].flatMap(({ addresses }) => addresses);
      const data = path.join(directory, id);
      const server = await createTestServer({ id, data, peers, stabilisation: 100 });
      servers.set(id, server);
      await server.ready({ signal: AbortSignal.timeout(60_000) });
      return server;
    };
    const leave = async (id: string): Promise<void> => {
      await servers.get(id)?.stop({ leave: true });
      servers.delete(id);
    };
    const names = (server: Server) => server.status().members.map(({ name }) => name);
    try {
      const first = await start('a');
      await using writer = await connect({ server: first });
      await writer.put('kept', 'yes');
      for (const id of 'bcd') await start(id);
      const wrong = await first.stop({ leave: 'yes' } as never).catch((error) => error.code);
      assert.is(wrong, 'BAD_REQUEST');
      for (const id of 'abcd') await leave(id);
      // The listener of a signal gets the signal's name.
      await first.stop('SIGTERM' as never);
      const last = await start('d');
      assert.equal(names(last), ['d']);
      for (const id of 'ab') await start(id);
      assert.equal(names(last), ['d', 'a', 'b']);
      await using reader = await connect({ server: servers.get('a') as Server });
      assert.is(Buffer.from((await reader.get('kept'))?.value ?? []).toString(), 'yes');
    } finally {
      await Promise.all([...servers.values()].map((server) => server.stop()));
    }
  }));

test('a process with leave-on-stop leaves at SIGTERM, and joins again at its next start', () =>
  withServers(['--leave-on-stop'], async (servers) => {
    const [first, second] = [await servers.add('a'), await servers.add('b')];
    await second.says('ready to serve client requests');
    assert.is(await first.stop(), 0);
    await servers.until('b alone', ({ members, leader }) => members.length === 1 && !!leader);
    await servers.start(first);
    await servers.until('both', ({ members }) => members.length === 2);
  }));

test('a handover ends at its limit, or at a second signal, but not at the echo of the first', () =>
  // With this timeout, the others never notice that their leader hangs.
  withServers(
    ['--election-timeout-min', '60s', '--election-timeout-max', '90s'],
    async (servers) => {
      const leader = await servers.add('a', { flags: ['--voters', '1'] });
      const [patient, hurried] = [await servers.add('b'), await servers.add('c')];
      for (const one of [patient, hurried]) await one.says('ready to serve client requests');
      leader.signal('SIGSTOP');
      for (const name of ['SIGSTOP', 'SIGTERM', 'SIGINT', 'SIGCONT'] as const) patient.signal(name);
      await patient.says('stopping');
      hurried.signal('SIGTERM');
      await hurried.says('stopping');
      await pause(300);
      assert.is(await hurried.stop(), 0);
      assert.not.ok(patient.lines.some(({ msg }) => msg === 'stopped'));
      assert.is(await patient.exit(10_000), 0);
    },
  ));

test.run();

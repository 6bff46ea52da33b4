/**
 * The main job with real processes: while a cluster grows, and while its servers are killed,
 * everything acknowledged is on every server, once, in order.
 */

// time limit: 300 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sample } from '../../../soak.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { recordsAt, Servers } from '../../../support/process/servers.ts';

const quick = ['--stabilisation', '300'];

test('a cluster grows from one voter to five under appends, and none fails', async () => {
  const servers = await Servers.cluster(1, [...quick, '--log-level', 'debug']);
  try {
    const client = await servers.client();
    let appended = 0;
    let isGrowing = true;
    const appending = (async () => {
      while (isGrowing) {
        await client.append(`record ${appended}`);
        appended += 1;
      }
    })();
    // Awaited at the end: a failure before that must not end the process.
    appending.catch(() => {});
    for (const count of [2, 3, 4, 5]) {
      const name = `server${count}`;
      await servers.add(name);
      await servers.until(`${name} is a member`, ({ members }) =>
        members.some((member) => member.name === name),
      );
    }
    await servers.untilVoters(5);
    isGrowing = false;
    await appending;
    assert.ok(appended > 50, `${appended} appends were made`);
    const expected = range(0, appended).map((n) => `record ${n}`);
    for (const server of servers.all) {
      assert.equal(await recordsAt(server.address), expected, server.name);
    }
    const joint = servers.all[0]?.lines.filter(
      (line) => line.msg === 'membership' && line['joint'] === true,
    );
    assert.is(joint?.length, 2, 'joint changes: 1 to 3 and 3 to 5');
  } catch (error) {
    for (const server of servers.all) console.log(server.tail());
    throw error;
  } finally {
    await servers.stopAll();
  }
});

const kills = sample(2, 6);

test('kill -9 of any server at any moment loses nothing that was acknowledged', async () => {
  const servers = await Servers.cluster(3, quick);
  try {
    await servers.untilVoters(3);
    const client = await servers.client({ timeoutMillis: 20_000 });
    const acknowledged: string[] = [];
    const watching = await servers.client();
    const watch = watching.watch({ key: 'round', revision: 1 });
    let isRunning = true;
    const appending = Promise.all(
      range(0, 16).map(async (lane) => {
        for (let n = 0; isRunning; n++) {
          const record = `lane ${lane} record ${n}`;
          await client.append(record);
          acknowledged.push(record);
        }
      }),
    );
    appending.catch(() => {});
    for (let round = 0; round < kills; round++) {
      // The leader every other time, so that both fail-over and a lost follower happen.
      const victim = round % 2 === 0 ? await servers.leader() : servers.all[round % 3];
      assert.ok(victim !== undefined);
      const before = acknowledged.length;
      await victim.kill();
      await Promise.race([appending, progressed(acknowledged, before + 200)]);
      await client.put('round', `${round}`);
      await servers.start(victim);
      await Promise.race([appending, progressed(acknowledged, acknowledged.length + 200)]);
    }
    isRunning = false;
    await appending;
    const rounds: string[] = [];
    for await (const { events } of watch) {
      for (const { value } of events) rounds.push(Buffer.from(value).toString());
      if (rounds.length >= kills) break;
    }
    assert.equal(rounds, range(0, kills).map(String), 'a watch has each change once');
    for (const server of servers.all) {
      const found = await recordsAt(server.address);
      assert.is(found.length, acknowledged.length, `${server.name}: each record once`);
      assert.equal(new Set(found), new Set(acknowledged), server.name);
      for (const lane of range(0, 16)) {
        const own = found.filter((record) => record.startsWith(`lane ${lane} `));
        assert.equal(
          own,
          range(0, own.length).map((n) => `lane ${lane} record ${n}`),
        );
      }
    }
  } catch (error) {
    for (const server of servers.all) console.log(server.tail());
    throw error;
  } finally {
    await servers.stopAll();
  }
});

function range(from: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => from + i);
}

/** Waits until so many records are acknowledged. */
async function progressed(acknowledged: readonly string[], count: number): Promise<void> {
  const what = () => `progress beyond ${acknowledged.length}`;
  await eventually(what, () => acknowledged.length >= count, 20_000, 10);
}

test.run();

/**
 * The console's timeline on real servers: each shows the events of the whole cluster.
 */

import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { TimelineResponse } from '../../../src/proto/generated/quorate/console/v1/console.ts';
import { type ServerProcess, Servers } from '../../support/process/servers.ts';

const servers = new Servers();
test.after(() => servers.stopAll());

/** Follows the timeline of a server as its page does, until a response is as wanted. */
async function timelineAt(
  { address }: ServerProcess,
  isWanted: (timeline: TimelineResponse) => boolean,
): Promise<TimelineResponse> {
  const { body } = await fetch(`http://${address}/console/Subscribe`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ queries: [{ get_timeline: { limit: 1000 } }] }),
    signal: AbortSignal.timeout(30_000),
  });
  const input = Readable.fromWeb(body as never);
  for await (const line of createInterface({ input })) {
    const response = JSON.parse(line).result?.get_timeline;
    const timeline = { events: [], missing: [], ...response };
    if (response === undefined || !isWanted(timeline)) continue;
    input.destroy();
    return timeline;
  }
  throw new Error('the stream has ended');
}

test('a restarted leader shows its own death, also while another member is down', async () => {
  for (const name of ['a', 'b', 'c']) await servers.add(name);
  await servers.untilVoters(3);
  const killed = await servers.leader();
  const [witness, other] = servers.all.filter((one) => one !== killed) as [
    ServerProcess,
    ServerProcess,
  ];
  const deaths = ({ events }: TimelineResponse) =>
    events.filter(({ text }) => text === `${killed.name} has failed`);
  await killed.kill();
  await timelineAt(witness, (timeline) => deaths(timeline)[0]?.servers.length === 2);

  await servers.start(killed);
  const isBack = ({ events }: TimelineResponse): boolean =>
    events.some(({ text }) => text.startsWith(`${killed.name} votes`));
  const whole = await timelineAt(killed, (one) => isBack(one) && one.missing.length === 0);
  assert.is(deaths(whole).length, 1);
  const own = whole.events.filter((event) => event.servers.includes(killed.name));
  assert.not.match(own.map(({ text }) => text).join(), /no leader|no writes|leader again/i);

  await other.kill();
  const partial = await timelineAt(killed, ({ missing }) => missing.length > 0);
  assert.equal(
    partial.missing.map(({ server }) => server),
    [other.name],
  );
  assert.equal(deaths(partial)[0]?.servers, [witness.name]);
});

test.run();

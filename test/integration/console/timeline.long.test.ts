/**
 * The timeline: what it keeps, and that each event that a server can log is shown in sentences.
 */

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  describeEvent,
  details,
  fieldsIn,
  rewordings,
} from '../../../src/addons/console/backend/event-sentences.ts';
import { clusterEvents, Timeline } from '../../../src/addons/console/backend/timeline.ts';
import type { Clock } from '../../../src/core/base/clock.ts';
import { type LogFields, silentLog } from '../../../src/core/base/log.ts';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import { logNote } from '../../../src/core/replica/consensus/driver.ts';
import { controlBytesMax } from '../../../src/core/transport/messages/control-codec.ts';
import { encode } from '../../../src/core/wire/protobuf.ts';
import { TimelineResponse } from '../../../src/proto/generated/quorate/console/v1/console.ts';
import type { ClusterStatus } from '../../../src/service/proto/client/client-messages.ts';
import { eventsIn, type LoggedEvent, loggedEvents } from './logged-events.ts';

/** A message that begins like this is a sentence, and the timeline shows it unchanged. */
const sentenceStart = /^(?:an?|the|this|there|another|all|only|two|\w+ (?:is|are|may|finds)) /;

function hasSentence(message: string): boolean {
  return Object.hasOwn(rewordings, message) || sentenceStart.test(message);
}

/** The places whose messages other code makes, by file. A person has checked that each of these is
 * a sentence, or is found or listed where it is written. */
const madeElsewhere = {
  // They pass on the events of others.
  'core/base/progress-log.ts': 1,
  'addons/zookeeper/front/connections.ts': 1,
  'addons/console/backend/timeline.ts': 1,
  'core/replica/consensus/driver.ts': 1,
  'core/replica/snapshots/snapshot-sender.ts': 1,
  'core/storage/log/log-cleaner.ts': 1,
  'service/server/thread/server-thread.ts': 1,
  // Their messages are in `unfound`.
  'core/cluster/join/catch-up.ts': 2,
  // They log the texts of errors and warnings.
  'core/transport/libp2p/connections/libp2p-transport.ts': 1,
  'core/replica/leader-tracker.ts': 2,
  'service/server/process/logger.ts': 1,
  'service/server/process/run.ts': 1,
  'service/server/auth/security.ts': 1,
  'service/server/running-server.ts': 1,
  'service/client/support/refusals.ts': 1,
  // It logs the sentences of client/fleet/program.ts.
  'service/server/with-program.ts': 1,
};

/** Events that are logged at the level `debug` or by way of a table, and their files. */
const unfound = {
  'catching up': 'core/cluster/join/catch-up.ts',
  'caught up with the cluster': 'core/cluster/join/catch-up.ts',
  'applying the log': 'core/cluster/join/catch-up.ts',
  'a member is suspected to be dead': 'core/cluster/gossip/gossip-sender.ts',
  'a suspected member is alive': 'core/cluster/gossip/gossip.ts',
};

const events = [
  ...loggedEvents(),
  ...Object.entries(unfound).map(([message, file]) => ({ file, message, fields: null })),
];

/** The events that reach the timeline, and have no sentence. */
function withoutSentence(all: readonly LoggedEvent[]): readonly string[] {
  return all.flatMap(({ file, message }) => {
    if (message === null || hasSentence(message)) return [];
    const timeline = new Timeline(nodeClock);
    const log = timeline.tee(silentLog);
    const note = { event: message, fields: {} } as Parameters<typeof logNote>[0];
    if (file.startsWith('core/raft/')) logNote(note, log, { member: () => undefined } as never);
    else log.info({}, message);
    return timeline.events.length === 0 ? [] : [`${file}: ${message}`];
  });
}

test('each event that the timeline can show has a sentence', () => {
  assert.ok(events.length > 150, `only ${events.length} events were found`);
  assert.equal(
    withoutSentence(events),
    [],
    'add them to addons/console/backend/event-sentences.ts',
  );
  const counts: Record<string, number> = {};
  for (const { file, message } of events) {
    if (message === null) counts[file] = (counts[file] ?? 0) + 1;
  }
  assert.equal(counts, madeElsewhere, 'write the message where it is logged');
});

test('a new event without a sentence is found, however it is written', () => {
  const source = `const event = 'upload stalled';
    this.#log.warn({ bytes }, event);
    log.info({}, isDone ? 'upload done' : 'the upload goes on');
    log.debug({}, 'chunk sent');
    new ProgressLog('uploading', deps);`;
  const missing = ['a.ts: upload stalled', 'a.ts: upload done', 'a.ts: uploading'];
  assert.equal(withoutSentence(eventsIn('a.ts', source)), missing);
});

test('each sentence belongs to an event, and uses only fields that it has', () => {
  for (const [message, file] of Object.entries(unfound)) {
    assert.ok(readFileSync(`src/${file}`, 'utf8').includes(`'${message}'`), message);
  }
  for (const [message, template] of Object.entries({ ...rewordings, ...details })) {
    const own = events.filter((event) => event.message === message);
    assert.ok(own.length > 0, `nothing logs "${message}"`);
    assert.ok(template.endsWith('.'), template);
    for (const name of fieldsIn(template)) {
      // `logNote` adds the name of a server to the events of the core.
      const has = ({ file, fields }: LoggedEvent) =>
        fields === null ||
        fields.includes(name) ||
        (name === 'server' && file.startsWith('core/raft/'));
      assert.ok(own.some(has), `"${message}" has no field ${name}`);
    }
  }
});

test('fields become words with their units, or are left out', () => {
  const cases: readonly (readonly [string, LogFields, string])[] = [
    [
      'snapshot sent',
      { to: 'b', index: 7, bytes: 123_456_789, millis: 12_345 },
      'A snapshot was sent to b|Sending 117.7 MiB took 12 s.',
    ],
    ['settings reloaded', { changed: [] }, 'The settings were reloaded|'],
    ['snapshot failed', { to: 3 }, 'A snapshot did not reach another server|'],
    [
      'a request could not be answered',
      { error: 'Error: wrong {to}\n    at main (a.js:1:1)' },
      'A request could not be answered|Error: wrong {to}.',
    ],
    [
      'an operator uses the console',
      { request: 'set voters=3', from: '::1' },
      'An operator asked to set voters=3|They used the console of this server, from ::1.',
    ],
    ['mDNS finds nobody', { code: 'ENETUNREACH' }, 'mDNS finds nobody|'],
  ];
  for (const [message, fields, expected] of cases) {
    assert.is(describeEvent(message, fields).join('|'), expected);
  }
});

test('the timeline is limited, counts a flood, and notes the disks of others', () => {
  const timeline = new Timeline(nodeClock);
  const log = timeline.tee(silentLog);
  log.error({ code: 'ENOSPC', todo: 'free some space' }, 'the disk is full');
  log.debug({}, 'client connected');
  for (let peer = 0; peer < 5000; peer++) {
    log.warn({ peer, server: `s${peer}` }, 'handshake rejected');
  }
  for (const disk of ['well', 'slow', 'slow']) {
    const members = [{ memberId: 2, name: 'b', disk, health: 'alive' }];
    timeline.observe({ members, self: { memberId: 1 } } as unknown as ClusterStatus);
  }
  assert.equal(
    timeline.events.map(({ text, detail, count }) => `${text}|${detail}|${count}`),
    [
      'The disk is full|Free some space.|1',
      ...Array.from({ length: 9 }, (_, n) => `A server was rejected|It calls itself s${n}.|1`),
      'A server was rejected|It calls itself s9.|4991',
      'The disk of b is slow||1',
    ],
  );
  for (let n = 0; n < 5000; n++) log.info({}, `the event ${n}`);
  assert.is(timeline.events.length, 1000);
});

test("the timeline has the leader's decisions with their evidence", () => {
  const timeline = new Timeline(nodeClock);
  const log = timeline.tee(silentLog);
  const reason = 'a hands the leadership to b: a has a slow disk';
  log.warn({ member: 'c', evidence: 'c has had a full disk for 10s' }, 'member is unhealthy');
  log.info({ member: 'c' }, 'member is healthy again');
  log.warn({ reason, error: 'b did not answer' }, 'leadership not transferred');
  log.info({ to: 'b', reason }, 'leadership transferred');
  assert.equal(
    timeline.events.map(({ level, text, detail }) => `${level}|${text}|${detail}`),
    [
      'warn|c is unhealthy|c has had a full disk for 10s.',
      'info|c is healthy again|',
      `warn|The leader could not hand over|${reason}. But b did not answer.`,
      `info|b has taken over|${reason}.`,
    ],
  );
});

/** Timelines by the names of their servers, on one clock. */
function cluster() {
  let now = 0;
  const clock = {
    wallMillis: () => now,
    afterTurn: (run: () => void) => run(),
  } as unknown as Clock;
  const timelines = { a: new Timeline(clock), b: new Timeline(clock), c: new Timeline(clock) };
  return {
    logOf(name: keyof typeof timelines, seconds: number) {
      now = seconds * 1000;
      return timelines[name].tee(silentLog);
    },
    merged: () =>
      clusterEvents(Object.entries(timelines).flatMap(([name, one]) => one.report(0, name, 3))).map(
        ({ time, text, servers }) => `${time / 1000} ${text}|${servers}`,
      ),
  };
}

test('an event that several servers report appears once, and their own ones name them', () => {
  const { logOf, merged } = cluster();
  const elected = (term: number) =>
    [{ leader: 'a', term, hasLeader: true }, 'role changed'] as const;
  logOf('b', 1).debug(...elected(2));
  logOf('a', 2).debug(...elected(2));
  logOf('a', 3).info({ server: 'c', by: 'a' }, 'a member was declared dead');
  logOf('b', 4).info({ server: 'c', by: 'b' }, 'a member was declared dead');
  logOf('c', 60).debug(...elected(2));
  logOf('c', 61).debug(...elected(3));
  for (const name of ['a', 'b'] as const) logOf(name, 62).info({}, 'catching up');
  logOf('a', 70).warn({}, 'handshake rejected');
  logOf('b', 90).warn({}, 'handshake rejected');
  assert.equal(merged(), [
    '1 a is the leader|a,b,c',
    '3 c has failed|a,b',
    '61 a is the leader|c',
    '62 a is catching up|a',
    '62 b is catching up|b',
    '70 A server was rejected|a',
    '90 A server was rejected|b',
  ]);
});

test('an election has the reason of a server that knows it, whoever reports first', () => {
  const reasonOf = (notes: Readonly<Record<string, readonly (readonly [LogFields, string])[]>>) => {
    const clock = {
      wallMillis: () => 0,
      afterTurn: (run: () => void) => run(),
    } as unknown as Clock;
    const reports = Object.entries(notes).flatMap(([name, own]) => {
      const timeline = new Timeline(clock);
      const members = [{ name: 'a', silentMillis: 0 }];
      timeline.status = () => ({ members, self: { name } }) as unknown as ClusterStatus;
      const elected = (leader: string, term: number) =>
        [{ leader, term, hasLeader: true }, 'role changed'] as const;
      for (const [fields, event] of [elected('a', 1), ...own, elected('b', 2)])
        timeline.tee(silentLog).debug(fields, event);
      return timeline.report(1, name, 3);
    });
    return clusterEvents(reports)
      .map(({ detail }) => detail)
      .join();
  };
  const campaign = (preVote: boolean) => [{ term: 2, preVote }, 'campaign'] as const;
  const handing = [[{}, 'transfer begun']] as const;
  assert.match(reasonOf({ c: [], b: [campaign(false)] }), 'a handed over');
  assert.match(reasonOf({ c: [], a: handing }), 'a handed over');
  assert.match(
    reasonOf({ a: handing, b: [campaign(true), campaign(false)], c: [] }),
    'fell silent',
  );
});

test('the end of an outage erases nothing, also if its only witness had restarted', () => {
  const { logOf, merged } = cluster();
  const outage = (lastLeader: string | null, term: number): void => {
    const log = logOf('c', term);
    log.warn({ lastLeader }, '1 of 3 voters reachable: no writes until a or b answers');
    log.info({ leader: 'a', afterMillis: 1600 }, 'there is a leader again');
    log.debug({ leader: 'a', term, hasLeader: true }, 'role changed');
  };
  outage(null, 2);
  outage('a', 3);
  assert.equal(merged(), [
    '2 c has not found a leader since its start|c',
    '2 c has found a leader|c',
    '2 a is the leader|c',
    '3 1 of 3 voters reachable: no writes until a or b answers|c',
    '3 There is a leader again|c',
    '3 a is the leader|c',
  ]);
});

test('actions and changes of state keep their order and their number, at whichever server', () => {
  const { logOf, merged } = cluster();
  const steps = Array.from({ length: 30 }, (_, at) => [at < 27 ? 'a' : 'b', 2 + (at % 2)] as const);
  for (const [at, [server, value]] of steps.entries()) {
    const fields = { request: `set catching-up=${value}`, from: '::1' };
    logOf(server, at).info(fields, 'an operator uses the console');
  }
  const states = ['member is unhealthy', 'member is healthy again', 'member is unhealthy'];
  for (const [at, event] of states.entries()) logOf('a', 40 + at).warn({ member: 'c' }, event);
  assert.equal(merged(), [
    ...steps.map(([server, n], at) => `${at} An operator asked to set catching-up=${n}|${server}`),
    ...['40 c is unhealthy|a', '41 c is healthy again|a', '42 c is unhealthy|a'],
  ]);
});

test('the report of a member has its newest events, and fits into a message', () => {
  const timeline = new Timeline(nodeClock);
  const log = timeline.tee(silentLog);
  for (let n = 0; n < 1000; n++) log.info({ reason: '€'.repeat(400) }, `${n} ${'€'.repeat(400)}`);
  const bytesOf = (members: number): number => {
    const events = timeline.report(0, 'a', members);
    assert.match(events.at(-1)?.text ?? '', /^999 /);
    return encode(TimelineResponse, { events }).length;
  };
  assert.ok(bytesOf(1) < controlBytesMax);
  assert.ok(100 * bytesOf(100) < 1024 * 1024);
  assert.is(timeline.report(6, 'a', 3).length, 6);
});

test.run();

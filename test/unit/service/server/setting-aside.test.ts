/**
 * What a server does with its data directory when the cluster evicted it, at every place where it
 * may be cut short; and the lives of a server, one after the other.
 */

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Clock } from '../../../../src/core/base/clock.ts';
import type { Usage } from '../../../../src/core/base/metrics/usage.ts';
import { nodeClock } from '../../../../src/core/base/node-clock.ts';
import type { Membership } from '../../../../src/core/raft/types.ts';
import type { ClusterStatus } from '../../../../src/service/proto/client/client-messages.ts';
import {
  type OpenDirectory,
  openDataDirectory,
} from '../../../../src/service/server/data-directory/data-directory.ts';
import {
  type ServerRun,
  type ServerRunEnd,
  Supervisor,
} from '../../../../src/service/server/supervisor.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { withDirectory } from '../../../support/server/with-directory.ts';
import { EventLog } from '../../../support/storage/wal-fixture.ts';

const place: Membership = { clusterName: 'test', clusterId: 'c1', memberId: 1, joinIndex: 0 };

function open(
  directory: string,
  log = new EventLog(),
  clock: Clock = nodeClock,
): Promise<OpenDirectory> {
  const deps = { clock, log, fatal: assert.unreachable };
  return openDataDirectory({ path: directory, serverName: 'a', clusterName: 'test' }, deps);
}

/** Becomes a member, with a log that is closed again: files, as far as this test goes. */
async function enter(location: OpenDirectory, directory: string, as = place): Promise<void> {
  fs.mkdirSync(`${directory}/log`);
  fs.writeFileSync(`${directory}/log/1.wal`, `of member ${as.memberId}`);
  await new Promise<void>((resolve, reject) => {
    location.saveMembership(as, (error) => (error === null ? resolve() : reject(error)));
  });
}

function aside(directory: string): readonly string[] {
  return fs.readdirSync(directory).filter((name) => name.startsWith('put-out-'));
}

test('who was evicted has another incarnation, the same key, no place, and its log still', () =>
  withDirectory(async (directory) => {
    const location = await open(directory);
    const { privateKey, incarnation } = location.identity;
    await enter(location, directory);
    const segments = fs.readdirSync(`${directory}/log`);
    await location.setAside(place);
    await location.close();
    const anew = await open(directory);
    assert.equal(anew.identity.privateKey, privateKey);
    assert.is.not(anew.identity.incarnation, incarnation);
    assert.is(anew.membership, null);
    assert.is(anew.identity.former?.clusterId, 'c1');
    assert.equal(aside(directory), [anew.identity.former?.log]);
    assert.equal(fs.readdirSync(`${directory}/${aside(directory)[0]}`), segments);
    assert.not.ok(fs.existsSync(`${directory}/log`));
    // In again, it is an ordinary member.
    await enter(anew, directory, { ...place, memberId: 9, joinIndex: 9 });
    assert.is(anew.identity.former, undefined);
    await anew.close();
    const member = await open(directory);
    assert.is(member.membership?.memberId, 9);
    assert.is(member.identity.former, undefined);
    await member.close();
  }));

test('a directory that is marked is opened for nobody until it is set aside', () =>
  withDirectory(async (directory) => {
    const location = await open(directory);
    await enter(location, directory);
    await location.distrust('its state differs');
    await assertMarked(location).finally(() => location.close());
    const again = await open(directory);
    assert.equal(again.membership, place);
    try {
      await assertMarked(again);
      await again.setAside(place);
    } finally {
      await again.close();
    }
    const anew = await open(directory);
    assert.is(anew.identity.error, undefined);
    await anew.close();
  }));

async function assertMarked(directory: OpenDirectory): Promise<void> {
  const { code, message } = await errorOf(directory.openLog(place));
  assert.is(code, 'DAMAGED');
  assert.match(message, /its state differs; move the directory away/);
}

test('cut short before the log was moved, the next opening moves it', () =>
  withDirectory(async (directory) => {
    const location = await open(directory);
    await enter(location, directory);
    const segments = fs.readdirSync(`${directory}/log`);
    await location.setAside(place);
    const name = aside(directory)[0] as string;
    await location.close();
    // As it is when the process ends between the identity and the move.
    fs.renameSync(`${directory}/${name}`, `${directory}/log`);
    const log = new EventLog();
    const anew = await open(directory, log);
    await anew.close();
    assert.equal(aside(directory), [name]);
    assert.equal(fs.readdirSync(`${directory}/${name}`), segments);
    // And once more, now that a new attempt to join has a log of its own.
    fs.mkdirSync(`${directory}/log`);
    fs.writeFileSync(`${directory}/log/new`, 'x');
    const again = await open(directory);
    assert.equal(fs.readdirSync(`${directory}/${name}`), segments, 'the old log is as it was');
    assert.equal(fs.readdirSync(`${directory}/log`), ['new']);
    await again.close();
  }));

test('two logs are kept; an older one is deleted, and that is said', () =>
  withDirectory(async (directory) => {
    const log = new EventLog();
    const location = await open(directory, log);
    for (const memberId of [1, 2, 3]) {
      const as = { ...place, memberId, joinIndex: memberId };
      await enter(location, directory, as);
      await location.setAside(as);
    }
    assert.equal(
      aside(directory).map((name) => name.slice(-8)),
      ['member-2', 'member-3'],
    );
    const reported = log.events.filter((event) => event.startsWith('an older log'));
    assert.is(reported.length, 1);
    await location.close();
  }));

test('a clock that was set back makes no young log the oldest', () =>
  withDirectory(async (directory) => {
    const times = [Date.UTC(2026, 11, 1), Date.UTC(2026, 11, 2), Date.UTC(1970, 0, 1), 0];
    const clock = { ...nodeClock, wallMillis: () => times.shift() as number };
    const location = await open(directory, new EventLog(), clock);
    for (const memberId of [1, 2, 3, 4]) {
      const as = { ...place, memberId, joinIndex: memberId };
      await enter(location, directory, as);
      await location.setAside(as);
    }
    assert.equal(aside(directory), [
      'put-out-2026-12-02T00-00-00.001Z-member-3',
      'put-out-2026-12-02T00-00-00.002Z-member-4',
    ]);
    await location.close();
  }));

/** A life whose course the test decides. */
class PuppetRun implements ServerRun {
  readonly othersBackupTimes = () => [];
  readonly setTags = () => {};
  readonly waiting = [];
  readonly addresses: readonly string[] = ['here:1'];
  readonly ended: Promise<ServerRunEnd>;
  readonly #story: string[];
  readonly #error: string | null;
  end: (end: ServerRunEnd) => void = () => {};

  constructor(story: string[], fault: string | null) {
    this.#story = story;
    this.#error = fault;
    this.ended = new Promise((resolve) => {
      this.end = resolve;
    });
  }

  status(): ClusterStatus {
    const self = { waitingFor: null, alarm: null };
    return { leader: { name: 'a', memberId: 1 }, self } as unknown as ClusterStatus;
  }

  isReady(): Promise<boolean> {
    throw new Error('nobody asks');
  }

  usages(): readonly Usage[] {
    throw new Error('nobody asks');
  }

  accept(): void {
    this.#story.push('accept');
  }

  async start(): Promise<'started' | 'gaveUp'> {
    this.#story.push('start');
    if (this.#error === null || this.#error === 'gaveUp') return this.#error ?? 'started';
    throw new Error(this.#error);
  }

  abandon(): Promise<void> {
    this.#story.push('abandon');
    return Promise.resolve();
  }

  stop(): Promise<void> {
    this.#story.push('stop');
    this.end({ reason: 'stopped', message: 'stopped', others: [] });
    return Promise.resolve();
  }
}

interface Stage {
  readonly supervisor: Supervisor;
  readonly built: PuppetRun[];
  readonly story: string[];
  /** Ends the setting aside. */
  moved(): void;
  /** Settles when someone called `fatal`. */
  readonly fatal: Promise<string>;
}

/** @param faults of the starts, in their order. */
function stage(faults: readonly (string | null)[] = []): Stage {
  const story: string[] = [];
  const built: PuppetRun[] = [];
  let moved = (): void => {};
  let fatal = (_reason: string): void => {};
  const died = new Promise<string>((resolve) => {
    fatal = resolve;
  });
  const supervisor = new Supervisor({
    repaired: async (fault, giveUp) => {
      if (!String(fault).includes('there is no leader')) return String(fault).includes('damaged');
      await new Promise((given) => giveUp.addEventListener('abort', given));
      return false;
    },
    reset: async () => void story.push('reset'),
    build: ({ others }) => {
      story.push(`build ${others.join()}`);
      const run = new PuppetRun(story, faults[built.length] ?? null);
      built.push(run);
      return run;
    },
    setAside: () => {
      story.push('set aside');
      return new Promise((resolve) => {
        moved = resolve;
      });
    },
    close: () => {
      story.push('close');
      return Promise.resolve();
    },
    fatal: (reason) => fatal(reason),
  });
  return { supervisor, built, story, moved: () => moved(), fatal: died };
}

const handover = { leave: false, extend: () => {}, timeUp: Promise.resolve() };
const evicted: ServerRunEnd = { reason: 'evicted', message: 'evicted', others: ['there:1'] };
const wrong: ServerRunEnd = { ...evicted, reason: 'damaged', message: 'its state is wrong' };

/** Lets everything that is ready happen. */
function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

test('a first life that cannot begin is followed by another if that is mended', async () => {
  const mended = stage(['damaged']);
  await mended.supervisor.start();
  assert.equal(mended.story, ['build ', 'start', 'abandon', 'build ', 'start']);
  const rows: [(string | null)[], string[]][] = [
    [['in use'], []],
    [
      ['damaged', 'damaged again'],
      ['build ', 'start', 'abandon'],
    ],
  ];
  for (const [faults, more] of rows) {
    const { supervisor, story } = stage(faults);
    const reported = await supervisor.start().catch((error: Error) => error.message);
    assert.is(reported, faults.at(-1));
    assert.equal(story, ['build ', 'start', 'abandon', ...more, 'close']);
  }
});

test('a start that gives up an unused cluster ends only when an empty server runs', async () => {
  const { supervisor, story, built } = stage(['gaveUp']);
  await supervisor.start();
  assert.equal(story, ['build ', 'start', 'abandon', 'reset', 'build ', 'start']);
  assert.is(supervisor.run, built[1]);
});

test('a life that was evicted is followed by another, once its log is set aside', async () => {
  const { supervisor, built, story, moved } = stage();
  await supervisor.start();
  built[0]?.end(evicted);
  await turn();
  assert.equal(story, ['build ', 'start', 'set aside'], 'not before that is on disk');
  moved();
  await turn();
  assert.equal(story.slice(3), ['build there:1', 'start']);
  await supervisor.stop(handover);
  assert.equal(story.slice(5), ['stop', 'close']);
  assert.equal(await supervisor.ended, { reason: 'stopped', message: 'stopped' });
});

test('a life whose state was wrong is followed by another, after a repair', async () => {
  const { supervisor, built, story } = stage([null, 'damaged']);
  await supervisor.start();
  built[0]?.end(wrong);
  await turn();
  assert.equal(story.slice(2), ['build there:1', 'start', 'abandon', 'build ', 'start']);
  assert.is(supervisor.error, null);
  await supervisor.stop(handover);
  assert.is((await supervisor.ended).reason, 'stopped');
});

test('a server that waits for a leader reports it, and can be stopped', async () => {
  const { supervisor, built, story } = stage([null, 'there is no leader']);
  await supervisor.start();
  built[0]?.end(wrong);
  await turn();
  assert.is(supervisor.error, 'there is no leader');
  await supervisor.stop(handover);
  assert.equal(await supervisor.ended, { reason: 'stopped', message: 'stopped' });
  assert.is(built.length, 2);
  assert.is(story.at(-1), 'close');
  const first = stage(['there is no leader']);
  const giveUp = new AbortController();
  const started = first.supervisor.start(giveUp.signal).catch((error: Error) => error.message);
  await turn();
  giveUp.abort();
  assert.is(await started, 'there is no leader');
  assert.is(first.story.at(-1), 'close');
});

test('a server that is removed ends, and nothing is set aside', async () => {
  const { supervisor, built, story } = stage();
  await supervisor.start();
  built[0]?.end({ reason: 'removed', message: 'removed', others: [] });
  assert.equal(await supervisor.ended, { reason: 'removed', message: 'removed' });
  assert.equal(story, ['build ', 'start', 'close']);
});

test('a stop between two runs ends the server', async () => {
  const { supervisor, built, story, moved } = stage();
  await supervisor.start();
  built[0]?.end(evicted);
  await turn();
  const stopped = supervisor.stop(handover);
  moved();
  await stopped;
  assert.is((await supervisor.ended).reason, 'stopped');
  assert.is(built.length, 1, 'no other life begins');
  assert.is(story.at(-1), 'close');
});

test('a first life that cannot start frees the directory; a later one is the end', async () => {
  const first = stage(['port taken']);
  await first.supervisor.start().then(
    () => assert.unreachable('it started'),
    (error: Error) => assert.is(error.message, 'port taken'),
  );
  assert.equal(first.story, ['build ', 'start', 'abandon', 'close']);
  const second = stage([null, 'port taken']);
  await second.supervisor.start();
  second.built[0]?.end(evicted);
  await turn();
  second.moved();
  assert.match(await second.fatal, /cannot join again: port taken/);
});

test('the copies of an operator neither count nor are deleted', () =>
  withDirectory(async (directory) => {
    const location = await open(directory, new EventLog());
    const copies = ['put-out-2020-01-01T00-00-00.000Z-member-1.tar', 'put-out-a', 'put-out-b'];
    for (const name of copies) fs.writeFileSync(`${directory}/${name}`, '');
    await enter(location, directory, place);
    await location.setAside(place);
    await location.close();
    assert.is(aside(directory).length, 4);
  }));

test.run();

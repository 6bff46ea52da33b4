/**
 * Backups and restores against an S3 that fails in each known way at each request, once or for
 * good. A restore gives exactly the chosen state or an error. And if the newest state cannot be
 * restored, the server raises the alarm.
 *
 * The soak tries all combinations. A usual run takes a part of them, which `SEED` chooses.
 */

// time limit: 1800 s

import * as fs from 'node:fs';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { hasCode } from '../../../src/core/base/errors.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import type { Entry } from '../../../src/core/raft/types.ts';
import type { ClusterStatus } from '../../../src/service/proto/client/client-messages.ts';
import { Backups } from '../../../src/service/server/backup/backups.ts';
import type { AgentReport } from '../../../src/service/server/backup/commands.ts';
import { type BackupSummary, saveBackup } from '../../../src/service/tools/backup/backup.ts';
import { runRound } from '../../../src/service/tools/backup/continuous/agent.ts';
import {
  onlyCluster,
  type RecoveryTarget,
  restoreToPoint,
} from '../../../src/service/tools/backup/continuous/recovery.ts';
import { patienceMillis } from '../../../src/service/tools/backup/continuous/retrying-store.ts';
import { Shipper } from '../../../src/service/tools/backup/continuous/shipper.ts';
import { writeOnce } from '../../../src/service/tools/backup/continuous/write-once.ts';
import { sample } from '../../soak.ts';
import { type Call, type Fault, faults, OddS3 } from '../../support/backup/odd-s3.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { CollectedLog } from '../../support/transport/transport-world.ts';
import { contentsOf, hourMillis, ShippedCluster } from './shipped-cluster.ts';

const seed = Number(process.env['SEED'] ?? Date.now() % 1_000_000);
const rng = new Rng(seed);

/** The history of a real cluster, which each run ships again: its log, and four moments. */
let cluster: ShippedCluster;
const entries: Entry[] = [];
const moments: { full: BackupSummary; contents: readonly string[] }[] = [];
const momentAt = (at: number) => moments.at(at) as (typeof moments)[number];
let s3: OddS3;

test.before(async () => {
  [cluster, s3] = [await ShippedCluster.start(), await OddS3.start()];
  const { client, directory } = cluster;
  for (let at = 0; at < 4; at++) {
    for (let left = rng.between(2, 6); left > 0; left--) {
      await client.append(`record ${at}`, { stream: `s${rng.below(2)}` });
      await client.put(`k${rng.below(9)}`, `value ${at}`);
    }
    const [file, from] = [`${directory}/${at}.backup`, { cluster: 'c', server: 'a', version: '0' }];
    const full = await saveBackup(file, from, await client.backup(), () => {});
    moments.push({ full, contents: await contentsOf(client) });
  }
  for (let next = momentAt(0).full.index; next <= momentAt(-1).full.index;) {
    entries.push(...(await client.readLog(next)).entries);
    next = Number(entries.at(-1)?.index) + 1;
  }
  await cluster.stop();
});

test.after(async () => {
  s3?.[Symbol.dispose]();
  await cluster?.[Symbol.asyncDispose]();
});

/** A server's backups, with its agent in this process, while the history happens again. */
class Run {
  readonly clock = new FakeClock();
  readonly log = new CollectedLog();
  readonly backups: Backups;
  /** How far the history has come. */
  moment = 0;
  #shipper!: Shipper;
  #report = (_: AgentReport): void => {};

  constructor() {
    s3.objects.clear();
    const status = { clusterId: 'c', self: { name: 'a' }, backup: { shippers: ['a'] } };
    this.backups = new Backups({
      clock: this.clock,
      log: this.log,
      status: () => status as unknown as ClusterStatus,
      othersTimes: () => [],
      doubt: { read: () => '', write: () => {} },
      runAgent: ({ printed }) => {
        this.#report = printed as (report: AgentReport) => void;
        return new Promise(() => {});
      },
    });
    this.backups.start();
    this.clock.pass(250);
    this.restartAgent();
  }

  get alarm(): string | undefined {
    return this.backups.report.backupError;
  }

  restartAgent(): void {
    const { clusterId } = momentAt(0).full;
    const { clock } = this;
    this.#shipper = new Shipper(
      { clusterId, everyMillis: hourMillis, retentionMillis: hourMillis },
      {
        folder: s3.open(patienceMillis.short).ofCluster('c', clusterId),
        wallMillis: () => clock.wallMillis(),
        monotonicMillis: () => clock.monotonicMillis(),
        report: (report) => this.#report(report),
        readLog: async (from) => {
          const { index: appliedIndex, revision } = momentAt(this.moment).full;
          const read = entries.filter(({ index }) => index >= from && index <= appliedIndex);
          return { entries: read, appliedIndex, revision };
        },
        withBackup: (use) => {
          const { full } = momentAt(this.moment);
          return use(full.file, { ...full, timeMillis: clock.wallMillis() });
        },
      },
    );
  }

  /** Runs rounds of the agent, with this many seconds after each. */
  async rounds(...seconds: readonly number[]): Promise<void> {
    for (const pause of seconds) {
      await runRound(this.#shipper, this.#report);
      await Promise.all([this.#shipper.checking, this.#shipper.takingFull]);
      this.clock.pass(pause * 1000);
    }
  }

  /** Ships the history, with a change of the agent, and with time for a check at the end. */
  async all(): Promise<void> {
    await this.rounds(2, 2);
    for (this.moment = 1; this.moment < moments.length; this.moment++) {
      if (this.moment === 3) this.restartAgent();
      await this.rounds(2);
    }
    this.moment--;
    await this.rounds(8, 8, 8, 8, 8, 8);
  }
}

/** Restores, and says how the result differs from a moment.
 * @param isOpened whether a server compares all data. Otherwise only the summary is compared
 * @returns null if the state is exact, else the error of the restore */
async function restore(target: RecoveryTarget, at: number, why: string, isOpened = false) {
  const data = path.join(cluster.directory, 'restored');
  fs.rmSync(data, { recursive: true, force: true });
  const restored = await onlyCluster(s3.open())
    .then((folder) => restoreToPoint(folder, { data, target }, cluster.listener))
    .catch((error: unknown) => {
      const codes = ['DISK_FAILED', 'DAMAGED', 'NOT_FOUND'] as const;
      if (codes.some((code) => hasCode(error, code))) return error as Error;
      throw error;
    });
  if (restored instanceof Error) return restored.message;
  const { full, contents } = momentAt(at);
  const counts = ({ revision, keys, streams }: BackupSummary) => ({ revision, keys, streams });
  assert.equal(counts(restored.from), counts(full), why);
  if (isOpened) assert.equal(await cluster.contentsAt(data), contents, why);
  return null;
}

/** A fault for good may strike only the requests of one kind, as a wrong policy does. */
const kindOf = ({ request, isListing }: Call) => (isListing ? 'LIST' : request.method);

/** Sets each fault at each of `calls` requests in turn.
 * @param share a usual run takes one in so many */
function* eachFault(calls: number, share: number) {
  for (const [name, fault] of Object.entries<Fault>(faults)) {
    for (let first = 0; first < calls; first++) {
      for (const time of ['once', 'for good', 'for good in its kind'] as const) {
        if (rng.below(sample(share, 1)) > 0) continue;
        s3.heal();
        let kind: string | undefined;
        s3.faultAt = (at, call) => {
          if (at === first) kind = kindOf(call);
          const isHit = time === 'for good' || (time !== 'once' && kind === kindOf(call));
          return at === first || (at > first && isHit) ? fault : null;
        };
        const why = `${name}, ${time}, at request ${first} of SEED=${seed}`;
        yield { isOnce: time === 'once', name, why };
      }
    }
  }
  s3.heal();
}

for (const at of [-1, 2]) {
  const what = at === -1 ? 'the end' : 'a revision';
  test(`a restore of ${what} is exact or fails, and outlasts a single fault`, async () => {
    const target = at === -1 ? {} : { revision: momentAt(at).full.revision };
    await new Run().all();
    s3.heal();
    assert.is(await restore(target, at, 'no fault', true), null);
    for (const { isOnce, why } of eachFault(s3.requests.length, at === -1 ? 4 : 12)) {
      const error = await restore(target, at, why, rng.below(20) === 0);
      // A download that looks complete is taken for a damaged file, and there is no older one.
      if (isOnce && error !== null) assert.match(error, 'no full backup before that point', why);
    }
  });
}

test('the newest state can be restored, or there is an alarm until it can', async () => {
  s3.heal();
  const healthy = new Run();
  await healthy.all();
  assert.equal(
    healthy.log.lines.filter(({ level }) => level !== 'info'),
    [],
  );
  /** Whether the newest state can be restored, by the content of the bucket. */
  const known = new Map<string, boolean>();
  const isRestorable = async (why: string): Promise<boolean> => {
    const files = [...s3.objects].filter(([name]) => !name.includes('trial'));
    const key = String(files.map(([name, body]) => name.replace(/-\d+T.*/, '') + body.length));
    if (!known.has(key)) known.set(key, (await restore({}, -1, why)) === null);
    return known.get(key) as boolean;
  };
  for (const { isOnce, name, why } of eachFault(s3.requests.length, 20)) {
    const run = new Run();
    await run.all();
    if (run.alarm === undefined) {
      // The fault lasts, so a restore meets it too. Only a store that lies can hide it.
      const isHidden = name.startsWith('a listing without');
      if (isOnce || isHidden) s3.heal();
      assert.ok(await isRestorable(why), `no alarm after ${why}`);
    }
    s3.heal();
    // A failed full backup is taken again after a minute or two.
    await run.rounds(130, 2, 2, 2, 2);
    assert.equal([run.alarm, await isRestorable(why)], [undefined, true], why);
  }
});

test('a store that refuses what a restore needs is an alarm, and still gets the log', async () => {
  for (const [refused, fault] of [
    [/\/full\/.*GetObject/, 'access denied'],
    [/\/log\/.*GetObject/, 'access denied'],
    [/GetObject/, 'access denied'],
    [/prefix=[^&]*log/, 'a listing without names'],
  ] as const) {
    s3.heal();
    s3.faultAt = (_, { request }) => (refused.test(String(request.url)) ? faults[fault] : null);
    const run = new Run();
    await run.all();
    assert.match(String(run.alarm), /AccessDenied|disappeared|not been listed/, String(refused));
    s3.heal();
    assert.is(await restore({}, -1, String(refused)), null);
  }
});

test('at most one of two servers gets a request to restore', async () => {
  const race = async (): Promise<readonly string[]> => {
    s3.objects.clear();
    const claim = (writer: string) => writeOnce(s3.open(), { name: 'claim', text: writer, writer });
    const claims = await Promise.allSettled(['a', 'b'].map(claim));
    return ['a', 'b'].filter((writer, at) => {
      return claims[at]?.status === 'fulfilled' && claims[at].value === writer;
    });
  };
  for (const extras of ['ignored', 'refused', 'obeyed'] as const) {
    s3.extras = extras;
    s3.heal();
    assert.is((await race()).length, 1);
    for (const { name, why } of eachFault(s3.requests.length, 40)) {
      // Without conditional writes, the servers rely on the listings.
      if (extras !== 'obeyed' && name.startsWith('a listing without')) continue;
      assert.ok((await race()).length <= 1, `${extras}: ${why}`);
    }
  }
});

test('a store without conditional writes gets its backups, with a warning', async () => {
  for (const extras of ['ignored', 'refused', 'obeyed'] as const) {
    s3.extras = extras;
    const run = new Run();
    await run.all();
    const hasWarned = JSON.stringify(run.log.lines).includes('has no conditional writes');
    assert.equal([run.alarm, hasWarned], [undefined, extras !== 'obeyed']);
  }
});

test.run();

/**
 * Seeds from a source, in virtual time: when it is asked, what is kept of its answers, and what the
 * parts that search make of a source that fails or changes.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Log } from '../../../../../src/core/base/log.ts';
import {
  ClusterFormation,
  type ClusterFormationDeps,
  type ClusterFormationOptions,
} from '../../../../../src/core/cluster/bootstrap/cluster-formation.ts';
import {
  AddressProber,
  type AddressProberDeps,
} from '../../../../../src/core/cluster/discovery/address-prober.ts';
import {
  PeerSearch,
  type PeerSearchDeps,
} from '../../../../../src/core/cluster/discovery/peer-search.ts';
import { Seeds } from '../../../../../src/core/cluster/discovery/seeds.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { ListedSource } from '../../../../support/replica/listed-source.ts';
import { intentWith, secrets } from './starts.ts';

const nothing = (): void => {};
const away = new Error('away');

/** One server on a network where nobody answers. */
class Stage {
  readonly clock = new FakeClock();
  readonly warnings: string[] = [];
  readonly dials: string[] = [];
  readonly kept: string[] = [];
  readonly source: ListedSource;
  readonly seeds: Seeds;
  readonly log: Log = {
    ...{ debug: nothing, info: nothing, error: nothing },
    warn: (_fields, event) => void this.warnings.push(event),
  };
  /** What had been dialled when the server was first told that it may create a cluster. */
  createsAfter: readonly string[] | null = null;
  /** The id of the leader that a member knows; 0: none. */
  leader = 1;

  constructor(answer: ListedSource['answer'], fixed: readonly string[] = []) {
    this.source = new ListedSource(answer);
    this.seeds = new Seeds(fixed, { sources: [this.source], clock: this.clock, log: this.log });
  }

  get #deps() {
    const probe = async (address: string): Promise<never> => {
      this.dials.push(address);
      await new Promise<void>((resolve) => this.clock.after(1500, resolve));
      throw new Error(`${address}: silent`);
    };
    const keep = (peer: string): number => this.kept.push(peer);
    const self = { name: 's1', restored: { clusterId: 'c', index: 1, group: ['s1'] } };
    const deps = {
      ...{ clock: this.clock, log: this.log, seeds: this.seeds, bootstrapRunner: null, secrets },
      transport: {
        probe,
        keep,
        addresses: () => [],
        isLinked: () => false,
        resolve: async () => [],
      },
      peers: { self, keepForNow: nothing, unlinkedAddresses: () => [], lost: () => [] },
      others: { takeDials: () => [] },
      replica: () => ({ core: { leader: this.leader, status: () => ({ role: 'follower' }) } }),
      create: () => {
        this.createsAfter ??= [...this.dials];
      },
    };
    return { ...deps, prober: new AddressProber(deps as unknown as AddressProberDeps) };
  }

  formation(more: Partial<ClusterFormationOptions> = {}): ClusterFormation {
    const options = { seeds: this.seeds, intent: intentWith({ peers: 'changing' }), ...more };
    const formation = new ClusterFormation(options, this.#deps as unknown as ClusterFormationDeps);
    formation.start();
    return formation;
  }

  search(): PeerSearch {
    return new PeerSearch(this.#deps as unknown as PeerSearchDeps);
  }

  /** Lets time pass, and refreshes the seeds ten times a second. */
  async pass(millis: number): Promise<void> {
    for (let passed = 0; passed < millis; passed += 100) {
      this.seeds.refresh();
      await this.clock.elapse(100);
    }
  }
}

const leading = intentWith({ peers: 'changing', leader: true });

test('a source is asked only during a search, and less and less often', async () => {
  const stage = new Stage(['a:1']);
  await stage.clock.elapse(60_000);
  assert.is(stage.source.questions.length, 0);
  await stage.pass(60_000);
  // After 0, 1, 3, 7, 15, 25, 35, 45 and 55 seconds.
  assert.is(stage.source.questions.length, 9);
});

test('an answer replaces the last one, and at most 64 addresses are taken', async () => {
  const stage = new Stage(['b:1', 'a:1', 'b:1'], ['own:1']);
  await stage.pass(100);
  assert.equal(stage.seeds.addresses, ['own:1', 'a:1', 'b:1']);
  const many = Array.from({ length: 500 }, (_, at) => `h${1000 + at}:1`);
  stage.source.answer = many.toReversed();
  await stage.pass(2000);
  assert.equal(stage.seeds.addresses, ['own:1', ...many.slice(0, 64)]);
});

test('a source that fails keeps its addresses, and is logged once until it works', async () => {
  const stage = new Stage(['a:1']);
  await stage.pass(100);
  for (const failures of [1, 2]) {
    stage.source.answer = new Error(`no\nway${'!'.repeat(1000)}`);
    await stage.pass(30_000);
    assert.equal(stage.seeds.addresses, ['a:1']);
    assert.equal(stage.seeds.problems, ['list: no way'.padEnd(300, '!')]);
    assert.is(stage.warnings.length, failures);
    stage.source.answer = ['a:1'];
    await stage.pass(11_000);
    assert.equal(stage.seeds.problems, []);
  }
});

test('a source that hangs is asked once, and given up after 20 s or at a stop', async () => {
  const stage = new Stage(null);
  const aborted = () => stage.source.questions.map((signal) => signal.aborted);
  await stage.pass(19_900);
  assert.equal([aborted(), stage.seeds.problems], [[false], ['list: no answer yet']]);
  await stage.pass(2000);
  assert.equal([aborted(), stage.seeds.problems], [[true, false], ['list: too slow']]);
  stage.seeds.stop();
  await stage.pass(30_000);
  assert.equal(aborted(), [true, true]);
});

for (const [what, answer] of [
  ['fails', new Error('empty')],
  ['hangs', null],
] as const) {
  test(`no cluster may be created while a source ${what}`, async () => {
    const stage = new Stage(answer, ['a:1']);
    stage.formation({ intent: leading });
    await stage.clock.elapse(60_000);
    assert.is(stage.createsAfter, null);
    stage.source.answer = ['b:1'];
    await stage.clock.elapse(40_000);
    assert.ok(stage.createsAfter?.includes('b:1'), `it has dialled ${stage.createsAfter}`);
  });
}

test('with --leader it says what it waits for, and creates a cluster after 3 s', async () => {
  const stage = new Stage(['a:1']);
  const formation = stage.formation({ intent: leading });
  await stage.clock.elapse(2900);
  assert.is(stage.createsAfter, null);
  assert.match(String(formation.waitingFor()), /a:1: silent.* 3 s after its start, it creates one/);
  await stage.clock.elapse(200);
  const warning = 'no peer has answered from a cluster; creating one, as --leader asks';
  assert.equal([stage.createsAfter?.[0], stage.warnings], ['a:1', [warning]]);
});

test('a server whose source has no address yet ignores what mDNS finds', async () => {
  const stage = new Stage(away);
  const formation = stage.formation();
  formation.discovered('neighbour', ['neighbour:1']);
  await stage.clock.elapse(1000);
  assert.equal([stage.dials, stage.kept], [[], []]);
  assert.is(formation.waitingFor(), 'the addresses of its peers');
});

test('a server that joins dials new addresses, and forgets the old ones', async () => {
  const stage = new Stage(['a:1']);
  const formation = stage.formation();
  await stage.clock.elapse(5000);
  assert.is(formation.waitingFor(), 'a cluster to join (a:1: silent)');
  stage.source.answer = ['b:1'];
  await stage.clock.elapse(15_000);
  assert.is(formation.waitingFor(), 'a cluster to join (b:1: silent)');
});

test('a restored server waits for its source, and then for the servers in it', async () => {
  const stage = new Stage(away);
  let isStarted = false;
  const start = (): void => {
    isStarted = true;
  };
  const formation = stage.formation({
    intent: intentWith({ directory: 'restored' }),
    restored: { expect: null, start, saveGroup: nothing, join: nothing },
  });
  await stage.clock.elapse(5000);
  assert.match(String(formation.waitingFor()), 'all its peers (list: away)');
  stage.source.answer = ['a:1'];
  await stage.clock.elapse(15_000);
  assert.match(String(formation.waitingFor()), 'all its peers (a:1: silent)');
  assert.not(isStarted);
});

test('a member asks its source at its start, and again only without a leader', async () => {
  const stage = new Stage(['a:1']);
  stage.search().start();
  await stage.clock.elapse(30_000);
  assert.equal([stage.source.questions.length, stage.dials], [1, ['a:1']]);
  stage.source.answer = ['b:1'];
  stage.leader = 0;
  await stage.clock.elapse(10_000);
  assert.is(stage.dials.at(-1), 'b:1');
});

test.run();

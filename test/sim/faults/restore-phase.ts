/**
 * The end of some worlds: all servers are lost at once. A cluster restored from a backup then
 * answers at some of their addresses, either as a copy of the lost one or as its replacement.
 * Clients watch and follow all the time. The backup contains only a part of what they received.
 *
 * What must hold: a client's write is done in its own cluster, or in the one that replaced it. A
 * watch or follow across a restore ends with an error, unless everything it delivered is in the
 * backup: then it continues without gaps. A permission that was revoked before stays revoked.
 * Revisions, log indexes and lease ids rise over any sequence of further restores.
 */

import type { QuorateError } from '../../../src/core/base/errors.ts';
import type { Entry } from '../../../src/core/raft/types.ts';
import { type Client, createClient } from '../../../src/service/client/client.ts';
import { ClientCore } from '../../../src/service/client/core.ts';
import { resolveOptions } from '../../../src/service/client/options.ts';
import { named, toRead } from '../../../src/service/state/commands/auth-commands.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import { MemoryBackup } from '../../support/client/memory-backup.ts';
import { demand } from '../checkers/violation.ts';
import { ForeignCluster } from '../env/foreign-cluster.ts';
import { guest } from '../env/sim-client-stream.ts';
import { simDialer } from '../env/sim-dialer.ts';
import type { SimHost } from '../env/sim-host.ts';
import { guarded } from '../models/auth-model.ts';
import { textOf } from '../models/machine-model.ts';
import { restoreClass } from '../swarm.ts';
import type { World } from '../world.ts';

/** The stream that is followed. No other client uses it. */
const stream = 'restored';

/** Timeout of these clients' requests, and of their wait for the cluster, milliseconds. It must
 * outlast the 2 s without a cluster and a pause between dials: if an unknown cluster answers at an
 * old address meanwhile, a client rightly gives up. */
const timeoutMillis = 4000;

/** Time for all clients to notice the restore, milliseconds. Pauses between dials grow to 5 s. */
const settledMillis = timeoutMillis + 8000;

/** Maximum time of a call while there are no faults, milliseconds. */
const callMillisMax = 20_000;

/** Restores after the first one. Three allow an older backup after a newer one. */
const restoresAgain = 3;

const clientQueueBytesMax = 1 << 20;

/** The host of these clients. Those of the world have ended. */
const clientHost = 58;

/** Reads a source until it ends. */
class Reader<T> {
  readonly items: T[] = [];
  error: QuorateError | null = null;

  constructor(source: AsyncIterator<T, undefined>) {
    const next = (): void => {
      source.next().then(
        ({ value }) => {
          if (value !== undefined) this.items.push(value);
          next();
        },
        (error: QuorateError) => {
          this.error = error;
        },
      );
    };
    next();
  }
}

/** The restore at the end of a world. */
export class RestoreAct {
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Runs the restore, if the world has one. */
  run(): void {
    const { swarm, clients, hosts, checkers, trace } = this.#world;
    if (!swarm.faults.has(restoreClass)) return;
    const rng = this.#world.random.restores;
    for (const client of clients) client.die();
    // Bound to its cluster id: another cluster may use the address of a lost server.
    const client = this.#client('reader', clients[0]?.clusterId ?? null);
    const stopRestarting = this.#restartFailed();
    this.#write(client, 'kept', rng.between(1, 5));
    this.#pass(500);
    const backup = this.#backup(client.clusterId);
    const kept = checkers.model.records(stream).length;
    // From the first change, from now on, and from the next change on.
    const watches = [{ revision: 1 }, {}, { revision: checkers.model.revision + 1 }].map((from) => {
      return new Reader(client.watch({ prefix: '', ...from }));
    });
    const follows = [1, Math.max(1, kept), kept + 1, kept + 2].map((from) => {
      return { from, reader: new Reader(client.follow({ stream, from })) };
    });
    const lost = rng.below(4);
    this.#write(client, 'lost', lost);
    this.#pass(500);
    const { revision } = checkers.model;

    stopRestarting();
    for (const host of hosts) host.kill(false);
    this.#pass(rng.below(2000));
    const isCopy = rng.below(2) === 0;
    trace.event(isCopy ? 'a copy of the lost cluster' : 'a cluster in the place of the lost one');
    const next = new ForeignCluster(this.#world, 'heir', 'e'.repeat(64), backup);
    this.#checkGuest(next.cluster.machine);
    if (!isCopy) next.cluster.replaces = [backup.lost];
    const own = rng.below(hosts.length);
    for (const [at, { address, number }] of hosts.entries()) {
      if (at === own || rng.below(2) === 0) next.listen(address, number);
    }
    let outcome = 'no answer';
    client.append('mine', { stream }).then(
      () => {
        outcome = 'done';
      },
      ({ code }: QuorateError) => {
        outcome = code;
      },
    );
    const operator = this.#client('operator', next.cluster.clusterId);
    // Their revisions and sequence numbers exceed all that were lost.
    this.#write(operator, 'new', lost + 4);
    this.#pass(settledMillis);

    const { records } = this.#settled(operator.read({ stream, limit: 1000 }));
    const texts = records.map(({ data }) => textOf(data));
    const isThere = texts.includes('mine');
    demand(isThere === (outcome === 'done'), () => `a write ended with ${outcome}: ${texts}`);
    demand(!isThere || !isCopy, () => 'a write went to a copy of its cluster');
    for (const { items, error } of watches) {
      const reported = items.at(-1)?.revision ?? 0;
      demand(error !== null, () => `a watch waits in silence at revision ${reported}`);
      demand(reported <= revision, () => `a watch was notified of ${reported} over a restore`);
    }
    for (const { from, reader } of follows) {
      this.#validate(reader, { from, kept, texts: isCopy ? null : texts });
    }
    this.#restoreAgain(next, backup, operator);
  }

  /** Restores any earlier backup, several times: the same one, an older one, or one of a cluster
   * that was restored itself. Each cluster is used before the next one takes its addresses. */
  #restoreAgain(first: ForeignCluster, backup: MemoryBackup, operator: Client): void {
    const { hosts, random, marks } = this.#world;
    const backups = [backup];
    let [current, before] = [first, this.#numbersOf(operator)];
    for (let round = 0; round < restoresAgain; round++) {
      backups.push(new MemoryBackup(current.cluster));
      this.#pass(random.restores.between(1, 1000));
      const from = backups[random.restores.below(backups.length)] as MemoryBackup;
      const name = `heir ${round}`;
      current = new ForeignCluster(this.#world, name, String(round).repeat(64), from);
      for (const { address, number } of hosts) current.listen(address, number);
      const after = this.#numbersOf(this.#client(`user of ${name}`, current.cluster.clusterId));
      demand(
        after.every((number, at) => number > (before[at] as number)),
        () => `revision, index and lease id were ${before}, and are ${after} after a restore`,
      );
      before = after;
      marks.hit('restored again');
    }
  }

  /** A new revision, log index and lease id. */
  #numbersOf(client: Client): readonly number[] {
    const options = { timeoutMillis: callMillisMax };
    const { revision, index } = this.#settled(client.put(stream, 'again', options));
    const { id } = this.#settled(client.grantLease({ ttlMillis: 60_000, ...options }));
    return [revision, index, Number(id)];
  }

  /** No permission changes in this act, so the restored cluster must give the guest the same. */
  #checkGuest({ auth }: Machine): void {
    const { model } = this.#world.checkers;
    const ranges = {
      keys: { key: Buffer.from('secret'), end: null },
      streams: named('streams', 'secret'),
      znodes: named('znodes', '/a'),
    };
    for (const what of guarded) {
      const denial = auth.denial({ name: guest, passwordIndex: 0 }, [toRead(ranges[what])]);
      const isSame = (denial === null) === model.auth.admitsGuest(what);
      demand(isSame, () => `the restore has changed the guest's permission for ${what}`);
    }
  }

  /** @param restored the present content of the stream; `texts` null: in a copy of the cluster. */
  #validate(
    { items, error }: Reader<{ readonly seq: number; readonly data: Uint8Array }>,
    restored: { readonly from: number; readonly kept: number; readonly texts: string[] | null },
  ): void {
    const { from, kept, texts } = restored;
    const given = items.map(({ data }) => textOf(data));
    const say = (what: string) => () => `a follow from ${from} was given ${given}: ${what}`;
    const { marks } = this.#world;
    if (error !== null) {
      demand(!given.includes('new'), say(`then ended with ${error.code}`));
      if (texts === null) return;
      const { expected = 0 } = error.hints;
      demand(
        error.code === 'TRIMMED' && expected === kept + 1,
        say(`${error.code} ${expected}: ${error.message}`),
      );
      return marks.hit('follow ended by a restore');
    }
    demand(texts !== null, say('it waits in silence'));
    demand(`${given}` === `${texts.slice(from - 1)}`, say(`there are ${texts}`));
    marks.hit('follow went on over a restore');
  }

  /** The backup of a server that has applied everything. */
  #backup(clusterId: string | null): MemoryBackup {
    const { hosts, checkers } = this.#world;
    const isWhole = ({ isUp, tracked }: SimHost): boolean =>
      isUp && tracked?.machineIndex === checkers.commits.commitMax;
    const machine = (hosts.find(isWhole)?.tracked?.machine ?? null) as Machine | null;
    if (machine === null) throw new Error('nobody has applied everything');
    const log = new Map<number, Entry>();
    // Every record is in an entry of its own.
    for (const { index, text, millis: timeMillis } of checkers.model.records(stream)) {
      const records = [Buffer.from(text)];
      const data = encodeCommand({ op: 'append', tag: null, stream, records });
      const entry = { index, term: 1, timeMillis, data, configuration: null, encoded: null };
      log.set(index, { ...entry, kind: 'command' });
    }
    return new MemoryBackup({ machine, clusterId, log, records: [] });
  }

  #client(name: string, clusterId: string | null = null): Client {
    const { network, hosts, random } = this.#world;
    const process = this.#world.newProcess(name);
    const targets = hosts.map(({ address }) => address);
    const settings = resolveOptions({ targets, clusterId, timeoutMillis, preferLeader: false });
    const dialer = simDialer({ host: clientHost, process }, network, clientQueueBytesMax);
    return createClient(new ClientCore(settings, { dialer, clock: process, rng: random.restores }));
  }

  /** A slow disk may still report a fault from before the quiet phase, which ends its server. The
   * operator then starts it again. @returns a function that ends this. */
  #restartFailed(): () => void {
    const { hosts, scheduler } = this.#world;
    const look = (): void => {
      for (const host of hosts) if (!host.isUp && !host.isRemoved) host.start();
      timer = scheduler.at(scheduler.nowMillis + 500, null, look);
    };
    let timer = scheduler.at(scheduler.nowMillis + 500, null, look);
    return () => timer.cancel();
  }

  /** Appends `count` records and puts as many keys, one after another. */
  #write(client: Client, text: string, count: number): void {
    for (let i = 0; i < count; i++) {
      this.#settled(client.append(text, { stream, timeoutMillis: callMillisMax }));
      this.#settled(client.put(stream, text, { timeoutMillis: callMillisMax }));
    }
  }

  /** Runs the world until a call is answered. */
  #settled<T>(call: Promise<T>): T {
    const { scheduler } = this.#world;
    const results: T[] = [];
    let failure = 'no answer';
    call.then(
      (result) => void results.push(result),
      (error: QuorateError) => {
        failure = `${error.code}: ${error.message}`;
      },
    );
    this.#world.runTo(scheduler.nowMillis + 2 * callMillisMax, () => {
      return results.length > 0 || failure !== 'no answer';
    });
    const [result] = results;
    demand(result !== undefined, () => `a call of the last act failed: ${failure}`);
    return result as T;
  }

  #pass(millis: number): void {
    this.#world.runTo(this.#world.scheduler.nowMillis + millis);
  }
}

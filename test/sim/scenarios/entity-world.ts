/**
 * A world in which three programs host and call a bank, while programs and servers are killed,
 * paused, cut off and deployed. In every second world, an operator also controls the accounts.
 * test/support/client/bank-ledger.ts has the promises.
 */

import { Rng } from '../../../src/core/base/rng.ts';
import { asText } from '../../../src/service/client/values.ts';
import { audit, dueTimes } from '../../support/client/bank-audit.ts';
import { Ledger } from '../../support/client/bank-ledger.ts';
import { demand } from '../checkers/violation.ts';
import { dayMillis } from '../env/sim-process.ts';
import { BankOperator } from '../workloads/bank-operator.ts';
import { BankProgram, type BankWorld } from '../workloads/bank-program.ts';
import type { World } from '../world.ts';
import type { CalmCluster } from './calm-cluster.ts';

/** How long the faults last, milliseconds. */
const faultMillis = 12_000;

export class EntityWorld implements BankWorld {
  readonly world: World;
  readonly ledger: Ledger;
  /** Null: no operator controls the accounts of this world. */
  readonly controls: BankOperator | null;
  isFaulty = true;
  readonly #cluster: CalmCluster;
  readonly #rng: Rng;
  readonly #hosts = new Set<BankProgram>();
  /** Hosts nothing, and meets no fault of its own. */
  readonly #operator: BankProgram;
  #lives = 0;

  constructor(cluster: CalmCluster, seed: number) {
    this.world = cluster.world;
    this.#cluster = cluster;
    this.#rng = new Rng(seed);
    this.ledger = new Ledger(new Rng(this.#rng.uint32()));
    this.#operator = this.#newProgram();
    this.controls = seed % 2 === 0 ? new BankOperator(this, this.#operator, seed + 1) : null;
  }

  /** @throws Violation */
  run(): void {
    const cluster = this.#cluster;
    for (let count = 0; count < 3; count++) this.#launch();
    this.controls?.start();
    for (const endsAt = cluster.now + faultMillis; cluster.now < endsAt;) {
      cluster.pass(this.#rng.between(500, 3500));
      this.#strike();
    }
    this.isFaulty = false;
    this.world.network.unblockAll();
    for (const server of cluster.hosts) if (!server.isUp) server.start();
    // By then no program is paused, and no message is still to be sent late.
    cluster.pass(3000);
    const violations = this.#violationsAtRest();
    demand(violations.length === 0, () => violations.slice(0, 3).join('; '));
  }

  crash(program: BankProgram): void {
    program.kill(false);
    // The new program must not begin as code of the method.
    this.#later(0, () => this.#replace(program));
  }

  #strike(): void {
    const { network } = this.world;
    const { hosts: servers } = this.#cluster;
    const program = this.#pick([...this.#hosts]);
    const server = this.#pick(servers);
    const millis = this.#pick([400, 1500, 3000]);
    const cutOff = (machine: number) => {
      for (const { number } of servers.filter((one) => one.number !== machine)) {
        network.block(machine, number);
        network.block(number, machine);
      }
      this.#later(millis, () => network.unblockAll());
    };
    const faults = {
      kill: () => [program.kill(this.#rng.below(2) === 0), this.#replace(program)],
      deploy: () => [program.close(), this.#replace(program)],
      pause: () => program.process.pause(millis),
      cutProgram: () => cutOff(program.host),
      cutServer: () => cutOff(server.number),
      pauseLeader: () => this.#cluster.leader?.process?.pause(millis),
      stallReplies: () => {
        for (const { number } of servers) network.block(number, program.host);
        this.#later(millis, () => network.unblockAll());
      },
      killServer: () => {
        if (!servers.every(({ isUp }) => isUp)) return;
        server.kill(this.#rng.below(2) === 0);
        this.#later(millis, () => server.isUp || server.start());
      },
      revoke: () => this.#revokeLeaseOf(program),
    };
    const [name, fault] = this.#pick([
      ...Object.entries(faults),
      ['revoke', faults.revoke] as const,
    ]);
    this.world.trace.event(name, `${program.process.name} ${server.name} ${millis}`);
    fault();
  }

  /** The owner, and one of its callers, learn of that only later. That caller looks at the
   * accounts just after the next owner has written to them. */
  #revokeLeaseOf(program: BankProgram): void {
    const { client } = this.#operator;
    const [blind, sighted] = [...this.#hosts].filter((other) => other !== program);
    for (const one of [program, blind]) if (one) one.blindUntil = this.#cluster.now + 1000;
    sighted?.callLater(30, 'writeAll');
    for (const millis of [70, 140, 210]) blind?.callLater(millis, 'lookAtAll');
    const revoke = async () => {
      const { keys } = await client.range({ prefix: 'shards/entities/bank//participant/' });
      const own = keys.find(({ value }) => asText(value) === program.client.name);
      if (own !== undefined) await client.revokeLease(own.lease);
    };
    this.#operator.run(() => revoke().catch(() => {}));
  }

  /** Checks the bank at a time without writes. The last calls may still be under way, and one that
   * commits during the audit would look lost, as would its sends. */
  #violationsAtRest(): readonly string[] {
    const { client } = this.#operator;
    const revision = () => this.#ask(() => client.range('any')).revision;
    for (let tries = 1; ; tries++) {
      const before = revision();
      this.#finishWork();
      const violations = this.ledger.check(...this.#ask(() => audit(client)));
      if (revision() === before) return violations;
      demand(tries < 50, () => 'the bank does not come to rest');
    }
  }

  /** What is due must run without help. What waits longer runs on a host of a later day. */
  #finishWork(): void {
    const due = () => this.#ask(() => dueTimes(this.#operator.client));
    for (let days = 1; ; days++) {
      const [{ process }] = [...this.#hosts] as [BankProgram];
      const endsAt = this.#cluster.now + 40_000;
      while (due().some((at) => at < process.wallMillis() + 1000)) {
        demand(this.#cluster.now < endsAt, () => 'an alarm or a send is due, and does not run');
        this.#cluster.pass(500);
      }
      if (due().length === 0) return;
      demand(days < 4, () => 'an alarm or a send keeps failing');
      for (const host of this.#hosts) host.close();
      this.#hosts.clear();
      this.#launch().process.stepWall(days * dayMillis);
    }
  }

  #ask<Result>(question: () => Promise<Result>): Result {
    const answers: Result[] = [];
    const ask = (): unknown => question().then((answer) => answers.push(answer), again);
    const again = () => this.#operator.process.after(200, ask);
    this.#operator.run(ask);
    this.#cluster.until(() => answers.length > 0, 'the cluster does not answer');
    return answers[0] as Result;
  }

  #replace(program: BankProgram): void {
    if (this.#hosts.delete(program)) this.#launch();
  }

  #launch(): BankProgram {
    const program = this.#newProgram();
    this.#hosts.add(program);
    program.start();
    return program;
  }

  #newProgram(): BankProgram {
    this.#lives += 1;
    return new BankProgram(this, this.#lives, this.#rng.uint32());
  }

  #later(millis: number, then: () => unknown): void {
    this.world.scheduler.at(this.#cluster.now + millis, null, then);
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#rng.below(items.length)] as Item;
  }
}

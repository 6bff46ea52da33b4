/**
 * Gives the program of an embedded server its tags, the events of members, and messages. Tags,
 * watches and handlers stay when the server restarts within its process, for example to join again
 * after an eviction.
 */

import { isPlain } from '../../base/arguments.ts';
import { invalidInput, QuorateError } from '../../base/errors.ts';
import type { Usage } from '../../base/metrics/usage.ts';
import { MemberEvents } from '../../client/readers/member-watch.ts';
import type { ClusterNode } from '../../cluster/wiring/cluster-node.ts';
import type { ClusterMember } from '../../proto/client/member-events.ts';
import { type Tags, whyNoTags } from '../../proto/client/tags.ts';
import { signalOption } from '../readiness.ts';
import type { ServerConfig } from '../settings/config.ts';
import { memoryBudget } from '../settings/memory-budget.ts';
import type { Fleet } from './fleet.ts';
import { Messages, type MessagesDeps } from './messages.ts';

/** The parts of a server's run that its fleet uses. */
type Run = Pick<ClusterNode, 'roster' | 'messenger' | 'setTags'>;

export class ServerFleet {
  /** The methods for the program. */
  readonly methods: Fleet;
  readonly #messages: Messages;
  readonly #watches = new Set<MemberEvents>();
  #tags: Tags;
  /** The server's present run. The first is attached before the program gets its server. */
  #run!: Run;
  #detach = (): void => {};
  #hasEnded = false;

  constructor(config: ServerConfig, deps: Pick<MessagesDeps, 'clock' | 'log' | 'meters'>) {
    this.#tags = config.tags ?? {};
    const messages = new Messages(config.id, memoryBudget(config.memoryBytesMax).messages, {
      ...deps,
      messenger: () => this.#run.messenger,
      members: () => this.#members(),
    });
    this.#messages = messages;
    this.methods = {
      watchMembers: (options) => this.#watch(signalOption(options).signal),
      setTags: (changes) => this.#setTags(changes),
      handle: (topic, handler) => messages.handle(topic, handler),
      broadcast: (topic, data) => messages.broadcast(topic, data),
      call: (...call) => messages.call(...call) as Promise<never>,
    };
  }

  /** Continues with a new run of the server, before that starts. */
  attach(run: Run): void {
    this.#detach();
    this.#run = run;
    run.setTags(this.#tags);
    run.messenger.onMessage = (envelope) => this.#messages.received(envelope);
    this.#detach = run.roster.onChanged(() => this.#changed());
    this.#changed();
  }

  /** Replaces all tags, as the setting does: also while the server is in no cluster. */
  replaceTags(tags: Tags): void {
    this.#tags = tags;
    this.#run.setTags(tags);
  }

  usages(): readonly Usage[] {
    return [...this.#messages.usages(), ...this.#run.messenger.usages()];
  }

  /** Ends all watches and calls, because the server has ended. */
  end(): void {
    this.#hasEnded = true;
    for (const watch of this.#watches) watch.close();
    this.#messages.calls.disconnect([], 'this server stopped');
  }

  #members(): readonly ClusterMember[] {
    this.#assertRuns();
    const { members } = this.#run.roster;
    if (members.ok) return members.value;
    throw QuorateError.from(members.error);
  }

  #assertRuns(): void {
    if (this.#hasEnded) throw new QuorateError('STOPPING', 'the server has stopped');
  }

  #changed(): void {
    for (const watch of this.#watches) this.#update(watch);
    const { members } = this.#run.roster;
    if (!members.ok) return this.#messages.calls.disconnect([], 'this server stopped sending');
    const alive = members.value.filter(({ health }) => health === 'alive');
    this.#messages.calls.disconnect(alive, 'it failed, stopped or restarted');
  }

  #watch(signal: AbortSignal | undefined): MemberEvents {
    const watch: MemberEvents = new MemberEvents(signal, () => this.#watches.delete(watch));
    this.#watches.add(watch);
    if (this.#hasEnded) watch.close();
    else this.#update(watch);
    return watch;
  }

  /** A watch waits while this server is no member, because the server is about to join. */
  #update(watch: MemberEvents): void {
    const { members } = this.#run.roster;
    if (members.ok) watch.update(members.value);
    else if (members.error.code !== 'NOT_MEMBER') watch.close(QuorateError.from(members.error));
  }

  #setTags(changes: unknown): void {
    if (!isPlain(changes)) throw invalidInput('tags must be an object of names and texts');
    const merged = Object.entries({ ...this.#tags, ...changes });
    const tags = Object.fromEntries(merged.filter(([, value]) => value !== null));
    const error = whyNoTags(tags);
    if (error !== null) throw invalidInput(error);
    this.#assertRuns();
    const { members } = this.#run.roster;
    if (!members.ok && members.error.code !== 'NOT_MEMBER') throw QuorateError.from(members.error);
    this.replaceTags(tags);
  }
}

/**
 * The method Join: checks each step of a program, and passes it to the cluster's messages. It needs
 * no leader, so it goes by the last permissions that this server knows.
 *
 * Invariants: a program sends only to topics that it may write, and gets only those it may read.
 * Its user is the one that its connection has proved, whatever it says.
 */

import type { ErrorInfo } from '../../../../core/base/errors.ts';
import { isOneLine } from '../../../../core/base/text/one-line.ts';
import type { TurnBatcher } from '../../../../core/base/turn-batcher.ts';
import { labelPattern, programName } from '../../../../core/transport/network/program-name.ts';
import type { Decoded } from '../../../../core/wire/protobuf.ts';
import { addressesForRemote } from '../../../../core/wire/status/remote-view.ts';
import { type Tags, whyNoTags } from '../../../../core/wire/status/tags.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import { inSet, prefixOfSet } from '../../../model/entity-names.ts';
import { messageBytesMax, topicBytesMax } from '../../../model/limits.ts';
import { itemBytes, joinBatcher } from '../../../proto/client/join-batcher.ts';
import type { AttachedProgram, ProgramEvent } from '../../../serving/programs.ts';
import { named, toRead, toWrite } from '../../../state/commands/auth-commands.ts';
import { Reservation } from '../../admission/client-memory.ts';
import type { Principal } from '../../auth/authorizer.ts';
import { principalFor } from '../../auth/guarded-calls.ts';
import {
  awaitsShownUser,
  mustLearnPermissions,
  programsDenial,
  shownUser,
} from '../../auth/program-access.ts';
import type { Backend } from '../../common/api.ts';
import { type Call, isFull, type MessageReceiver } from '../../grpc/methods.ts';
import {
  badRequest,
  failure,
  grpcError,
  type Methods,
  oneOf,
  queuedBytesMax,
  shortText,
} from '../calls.ts';
import { reportMembers } from './watch-members.ts';

/** The estimated memory of a topic besides its text, bytes. */
const topicBytes = 300;

type Step = NonNullable<Decoded<v1.JoinRequest_Step>['step']>;

/** The handler of the method Join. It checks permissions itself, because a message that is refused
 * must not end the call, and no step may wait for a leader. */
export function joinMethod(backend: Backend): Methods['join'] {
  return { rule: 'anyone', open: (call) => new JoinCall(backend, call) };
}

class JoinCall implements MessageReceiver<Decoded<v1.JoinRequest>> {
  readonly principal: Principal;
  readonly #backend: Backend;
  readonly #call: Call<v1.JoinResponse>;
  readonly #memory: Reservation | undefined;
  /** The topics that the program has named, and whether its user may read each. */
  readonly #topics = new Map<string, boolean>();
  readonly #events: TurnBatcher<{ readonly event: ProgramEvent }>;
  #program: AttachedProgram | null = null;
  #members: ReturnType<typeof reportMembers> | null = null;
  #stopChecks = (): void => {};

  constructor(backend: Backend, call: Call<v1.JoinResponse>) {
    this.principal = principalFor(backend.authorizer, 'quorate.v1', call);
    this.#backend = backend;
    this.#call = call;
    this.#memory = call.account && new Reservation(call.account, 'kept');
    this.#events = joinBatcher(backend.clock, (events) => call.isClosed || call.send({ events }));
    call.onDrained(() => {
      call.setPaused(false);
      this.#members?.report();
      this.#program?.drained();
    });
  }

  message({ steps }: Decoded<v1.JoinRequest>): void {
    for (const { step } of steps) this.#take(step);
    // The answers to a program's own steps do not wait for room, so its steps must.
    if (isFull(this.#call, queuedBytesMax)) this.#call.setPaused(true);
  }

  #take(step: Step | null): void {
    const program = this.#program;
    if (step?.$case === 'hello' && program === null) return this.#attach(step.value);
    if (step === null || step.$case === 'hello' || program === null) {
      throw badRequest('the first step of Join, and no other, is hello');
    }
    program.heard(step.$case === 'ping' ? step.value : undefined);
    this.#step(program, step);
  }

  ended(): void {
    this.cancelled();
    this.#events.flush();
    this.#call.end();
  }

  cancelled(): void {
    this.#stopChecks();
    this.#members?.stop();
    this.#program?.closed();
    this.#memory?.resize(0);
  }

  #attach({ label, token, kind: wanted, ...hello }: Decoded<v1.JoinRequest_Hello>): void {
    const [call, { replica, local, authorizer }] = [this.#call, this.#backend];
    const kinds = [
      'program',
      'caller',
      ...(call.client.isInProcess ? ['server' as const] : []),
    ] as const;
    const kind = oneOf('kind', wanted, kinds);
    if (!labelPattern.test(label)) throw badRequest('a label has 1 to 64 letters, digits or _ . -');
    if (mustLearnPermissions(authorizer, this.principal)) {
      local.catchUp(() => {});
      throw failure({ code: 'BEHIND', message: 'this server is still learning the permissions' });
    }
    const denial = authorizer.decide(this.principal, 'Join', programsDenial(this.principal));
    if (denial !== null) throw failure(denial);
    // The program that embeds this server waits in `server.ready()` instead.
    if (kind !== 'server' && awaitsShownUser(authorizer, this.principal)) {
      const message = 'this server is about to activate a newer version of the state machine';
      throw failure({ code: 'BEHIND', message });
    }
    const name = programName(label, token);
    const user = shownUser(authorizer, this.principal);
    const program = { ...hello, kind, name, user, tags: tagsOf(hello.tags) };
    const attached = replica.programs.attach(program, {
      isFull: () => isFull(call, queuedBytesMax),
      receivedBytes: () => call.receivedBytes ?? 0,
      send: (event) => this.#send(event),
      mayHandle: (topic) => this.#mayHandle(topic),
      close: (error) => this.#fail(error),
    });
    if ('code' in attached) throw failure(attached);
    this.#program = attached;
    this.#pong();
    this.#stopChecks = replica.onAuthChanged(() => this.#checkAgain(attached));
  }

  #checkAgain(program: AttachedProgram): void {
    const loginError = this.principal.denial(() => []);
    if (loginError !== null) return this.#fail(loginError);
    // A host of entities gives up its shards when it hears that its topic is refused.
    for (const topic of this.#topics.keys()) this.#checkTopic(program, topic);
    const denial = programsDenial(this.principal);
    const user = shownUser(this.#backend.authorizer, this.principal);
    if (denial === null) return program.setUser(user);
    this.#events.flush();
    this.#fail(denial);
  }

  #step(program: AttachedProgram, step: Exclude<Step, { $case: 'hello' }>): void {
    switch (step.$case) {
      case 'message':
        return this.#pass(program, step.value);
      case 'topics':
        for (const topic of step.value.topics) this.#setTopic(program, topic, step.value.isHandled);
        return;
      case 'tags':
        return program.setTags(tagsOf(step.value.tags));
      case 'flush':
        return program.flush(step.value);
      case 'moved':
      case 'leave':
        return program.end(step.value, step.$case === 'leave');
      case 'broke':
        return program.broke(step.value);
      case 'watch':
        this.#members ??= reportMembers(this.#backend, this.principal, this.#call, (value) => {
          this.#send({ $case: 'members', value });
        });
        return;
      case 'ping':
        return this.#pong();
    }
  }

  #pass(program: AttachedProgram, { name, ...message }: Decoded<v1.ProgramMessage>): void {
    const kind = oneOf('kind', message.kind, ['broadcast', 'call', 'reply', 'failure']);
    const { id, data } = message;
    const topic = topicOf(message.topic);
    if (data.length > messageBytesMax)
      throw badRequest(`data has at most ${messageBytesMax} bytes`);
    if (kind === 'reply' || kind === 'failure') {
      if (this.#mayHandle(topic)) program.send({ kind, id, topic: '', data }, name);
      return;
    }
    const { authorizer } = this.#backend;
    const error = authorizer.decide(this.principal, 'Send', this.#denial(toWrite, topic));
    this.#call.client.meter?.count({
      sender: this.principal,
      operation: 'Send',
      millis: 0,
      bytes: data.length,
      hasFailed: error !== null,
      target: () => named('topics', topic),
    });
    if (error === null) program.send({ kind, id, topic, data }, name);
    else this.#send({ $case: 'done', value: { id, error } });
  }

  #setTopic(program: AttachedProgram, topic: string, isHandled: boolean): void {
    if (this.#topics.has(topicOf(topic)) === isHandled) return;
    const bytes = (isHandled ? 1 : -1) * (topicBytes + 2 * topic.length);
    if (this.#memory?.resize(this.#memory.bytes + bytes) === false) {
      const message = `the server has no memory for more than ${this.#topics.size} of its topics`;
      return this.#send({
        $case: 'refused',
        value: { topic, error: { code: 'OVERLOADED', message } },
      });
    }
    if (isHandled) return this.#checkTopic(program, topic);
    this.#topics.delete(topic);
    program.setTopic(topic, false);
  }

  /** Gives the program a topic or takes it away, by the present permissions. */
  #checkTopic(program: AttachedProgram, topic: string): void {
    const [wasAllowed, denial] = [this.#topics.get(topic), this.#denial(toRead, topic)];
    if (wasAllowed === (denial === null)) return;
    this.#topics.set(topic, denial === null);
    program.setTopic(topic, denial === null);
    if (denial === null) return wasAllowed === false ? program.gap() : undefined;
    const error = this.#backend.authorizer.reject(this.principal, 'Handle', denial);
    this.#send({ $case: 'refused', value: { topic, error } });
  }

  #pong(): void {
    const { members } = this.#backend.replica.roster;
    const running = members.ok ? members.value.filter(({ health }) => health === 'alive') : [];
    const all = running.flatMap(({ addresses }) => addresses);
    const addresses = this.#call.client.isOnThisHost ? all : addressesForRemote(all);
    this.#send({ $case: 'pong', value: { addresses } });
  }

  /** A host of entities also gets the topics below that of its set. */
  #mayHandle(topic: string): boolean {
    if (this.#denial(toRead, topic) === null) return true;
    const place = inSet(topic);
    return place !== null && this.#denial(toRead, prefixOfSet(place.set)) === null;
  }

  #denial(access: typeof toRead, topic: string): ErrorInfo | null {
    return this.principal.denial(() => [access(named('topics', topic))]);
  }

  #send(event: ProgramEvent): void {
    const dataBytes = event.$case === 'message' ? (event.value.data?.length ?? 0) : 0;
    this.#events.add({ event }, itemBytes + dataBytes);
    // A list of members may be large.
    if (event.$case === 'members') this.#events.flush();
  }

  #fail(error: ErrorInfo): void {
    this.#call.fail(grpcError(error));
    this.cancelled();
  }
}

function topicOf(topic: string): string {
  if (topic !== '' && isOneLine(topic)) return shortText('a topic', topic, topicBytesMax);
  throw badRequest('a topic is one line of text');
}

function tagsOf(tags: Tags): Tags {
  const error = whyNoTags(tags);
  if (error !== null) throw badRequest(error);
  return tags;
}

/**
 * Permissions at a server that is behind the cluster: it must neither reject what is allowed, nor
 * show what is not. Also how long tokens last.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EtcdContext } from '../../../../../src/addons/etcd/front/etcd-context.ts';
import { watchService } from '../../../../../src/addons/etcd/front/watch-service.ts';
import type { Clock } from '../../../../../src/core/base/clock.ts';
import { silentLog } from '../../../../../src/core/base/log.ts';
import { StoreClosedError } from '../../../../../src/core/base/store.ts';
import { decodeRequest, encode } from '../../../../../src/core/wire/protobuf.ts';
import {
  Empty,
  WatchDefinition,
  WatchRequest,
  type WatchResponse,
} from '../../../../../src/proto/generated/etcdserverpb/kv.ts';
import {
  type Admission,
  Authorizer,
  type Credentials,
  Principal,
} from '../../../../../src/service/api/auth/authorizer.ts';
import { serviceOf } from '../../../../../src/service/api/auth/guarded-calls.ts';
import { LocalState } from '../../../../../src/service/api/common/local-state.ts';
import { ServerSession } from '../../../../../src/service/api/common/server-session.ts';
import type {
  Call,
  Method,
  StreamMethod,
  UnaryMethod,
} from '../../../../../src/service/api/grpc/methods.ts';
import { browsing } from '../../../../../src/service/api/quorate/methods/browsing.ts';
import { statusCode } from '../../../../../src/service/proto/grpc/grpc-status.ts';
import { nodeLogins } from '../../../../../src/service/server/auth/node-logins.ts';
import type { ServerConfig } from '../../../../../src/service/server/settings/config.ts';
import type { ReplicaApi } from '../../../../../src/service/serving/api.ts';
import type { AuthChange } from '../../../../../src/service/state/commands/auth-commands.ts';
import { decodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import { ApiFront } from '../../../../support/api/api-front.ts';
import { type BatchCall, BatchLine, call as batched } from '../../../../support/api/batch-line.ts';
import { streamPair } from '../../../../support/client/memory-stream.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench, text } from '../../../../support/state/fixtures.ts';

const ttlMillis = 10_000;
const here = { isOnThisHost: true };
const grant = { kind: 'grantRole', user: 'ann', role: 'root' } as const;
const revoke = { ...grant, kind: 'revokeRole' } as const;
const enable = { kind: 'enable', tokenKey: text('key') } as const;

/** A log, and servers that apply it only at a read barrier. */
class Cluster {
  now = 0;
  /** Checks of passwords that wait. */
  readonly checks: (() => void)[] = [];
  readonly log: AuthChange[] = [
    { kind: 'addUser', user: 'root', hash: null },
    { ...grant, user: 'root' },
    { kind: 'addUser', user: 'ann', hash: 'old' },
  ];

  server(clusterId = 'one', settings: Partial<ServerConfig> = {}): Authorizer {
    const bench = new Bench();
    const replica = {
      clusterId,
      auth: bench.machine.auth,
      isAuthPending: () => false,
      longOutages: 0,
      get appliedIndex() {
        return bench.machine.appliedIndex;
      },
      readKeys: (_op, _consistency, answer) => {
        for (const change of this.log.slice(bench.machine.appliedIndex - 1)) {
          bench.apply({ op: 'changeAuth', tag: null, change });
        }
        answer({ ok: true, value: {} as never });
      },
    } as ReplicaApi;
    const clock = { monotonicMillis: () => this.now, wallMillis: () => this.now } as Clock;
    const session = new ServerSession(replica, clock);
    const local = new LocalState(replica, session, clock);
    return new Authorizer(
      { replica, clock, session, local, log: silentLog },
      {
        ...nodeLogins(
          { tokenTtl: ttlMillis, bcryptCost: 4, ...settings },
          { clock, log: silentLog },
        ),
        verify: ({ password }, hash, answer) => {
          this.checks.push(() => answer({ ok: true, value: password === hash }));
        },
      },
    );
  }

  /** Logs a user in. @param meanwhile runs while the password is checked */
  token(authorizer: Authorizer, meanwhile = (): void => undefined, name = 'ann'): string {
    let result = '';
    authorizer.logins.logIn({ name, password: 'old' }, here, (outcome) => {
      if (outcome.ok) result = 'token' in outcome.value ? outcome.value.token : outcome.value.error;
    });
    meanwhile();
    while (this.checks.length > 0) this.checks.shift()?.();
    return result;
  }
}

/** Who is admitted as root, or the error. */
function admitted(
  authorizer: Authorizer,
  token?: string,
  client: Credentials['client'] = {},
): string {
  let result = 'no answer';
  const principal = new Principal(authorizer, 'etcd', { token, client: { ...here, ...client } });
  const root = (): 'root' => 'root';
  const decide = (error: { readonly code: string } | null): void => {
    result = (error ?? principal.denial(root))?.code ?? `as "${principal.caller.name}"`;
  };
  if (principal.mayBegin(root)) decide(null);
  else authorizer.local.catchUp(decide);
  return result;
}

test('a server that has just started does not take authentication for off', () => {
  const cluster = new Cluster();
  cluster.log.push(enable);
  assert.is(admitted(cluster.server()), 'UNAUTHENTICATED');
});

/** A server that has restarted with this log, and has had no leader for long. */
function survivorOf(cluster: Cluster, isAuthPending = false): Authorizer {
  const authorizer = cluster.server();
  const { replica } = authorizer;
  replica.readKeys({} as never, 'stale', () => {});
  const error = { code: 'NO_LEADER', message: 'no leader' } as const;
  Object.assign(replica, {
    longOutages: 1,
    leaderless: () => ({ millis: 20_000, lastLeader: null }),
    isAuthPending: () => isAuthPending,
    readKeys: (_op, _consistency, answer) => answer({ ok: false, error }),
  } satisfies Partial<ReplicaApi>);
  return authorizer;
}

/** Whether a request that needs the role root may begin. */
function begins(authorizer: Authorizer, credentials: Credentials, request: Partial<Admission>) {
  const principal = new Principal(authorizer, 'etcd', credentials);
  const asked = { principal, operation: 'Snapshot', need: () => 'root' as const };
  const usual = { data: 'stale', mustCatchUp: false, checksItself: false } as const;
  let rejection: unknown = 'no answer';
  authorizer.admit({ ...asked, ...usual, waitFor: (decide) => decide, ...request }, (error) => {
    rejection = error;
  });
  return rejection === null;
}

test('a survivor gives its backup only to clients that no missed change could limit', () => {
  const certified = (certifiedName: string) => ({ isCertified: true, certifiedName });
  const rows = [
    ['off', {}, true],
    ['off', { needsLogin: true }, false],
    ['off', certified('ann'), false],
    ['pending', {}, false],
    ['pending', certified('root'), false],
    ['on', {}, false],
    ['on', certified('root'), true],
    ['on', certified('ann'), false],
  ] as const;
  for (const [authentication, client, expected] of rows) {
    const cluster = new Cluster();
    cluster.log.push(grant);
    if (authentication === 'on') cluster.log.push(enable);
    const survivor = survivorOf(cluster, authentication === 'pending');
    const credentials = { token: undefined, client: { ...here, ...client } };
    for (const data of ['stale', 'current'] as const) {
      const what = `${authentication} ${JSON.stringify(client)} ${data}`;
      assert.is(begins(survivor, credentials, { data, savesCopy: true }), expected, what);
      assert.not.ok(begins(survivor, credentials, { data }), `${what}: no backup`);
    }
  }
});

test('in a long outage only root gets a token, which a newer password makes void', () => {
  const cluster = new Cluster();
  cluster.log[0] = { kind: 'addUser', user: 'root', hash: 'old' };
  cluster.log.push(grant, enable);
  const [survivor, uncertain] = [survivorOf(cluster), survivorOf(cluster, true)];
  assert.is(cluster.token(survivor), '');
  assert.is(cluster.token(uncertain, undefined, 'root'), '');
  const token = cluster.token(survivor, undefined, 'root');
  assert.ok(begins(survivor, { token, client: here }, { savesCopy: true }));
  cluster.log.push({ kind: 'setPassword', user: 'root', hash: 'new' });
  assert.is(admitted(cluster.server(), token), 'LOGIN_EXPIRED');
});

/** Makes calls in a batch. @returns what has reached the replica, and the errors */
async function passedOn(
  authorizer: Authorizer,
  client: Credentials['client'],
  ...calls: BatchCall[]
) {
  const sent: string[] = [];
  Object.assign(authorizer.replica, {
    serverHello: () => ({}),
    onAuthChanged: () => undefined,
    leaderless: () => null,
    // Session 1 is that of a client with the secret.
    state: {
      sessions: { callerOf: (id: number) => (id === 1 ? null : { name: 'ann', passwordIndex: 0 }) },
    },
    execute: (bytes: Uint8Array) => sent.push(decodeCommand(bytes).op),
    operate: ({ type }: { type: string }) => sent.push(type),
    onMemberRequest: () => {},
    tail: () => sent.push('tail'),
    status: () => ({ term: sent.push('status'), self: {} }),
  });
  const clock = new FakeClock();
  const front = new ApiFront({}, clock, () => authorizer);
  const [near, far] = streamPair(clock);
  const line = new BatchLine(near);
  front.serve(authorizer.replica);
  front.accept(far, { isOnThisHost: true, usesTls: true, ...client } as never);
  line.say(...calls);
  await clock.elapse(1);
  return [...sent, ...line.errors().map(([, code]) => code)];
}

const makeRoot = batched(1, 'changeAuth', { change: { $case: 'grantRole', value: grant } });
const inSession = (session: number) => ({ ...makeRoot, id: 2, session, sequence: 1 });
const setPolicy = batched(3, 'setPolicy', { text: 'voters=1' });

test('after a start, a server passes on no change of a batch unchecked, and no read', async () => {
  const cluster = new Cluster();
  cluster.log.push(enable);
  const started = (): Authorizer => {
    const authorizer = cluster.server();
    // Its snapshot has the session, and authentication is off there.
    const later = cluster.log.splice(1);
    authorizer.replica.readKeys({} as never, 'stale', () => cluster.log.push(...later));
    return authorizer;
  };
  const changes: readonly (readonly [BatchCall, string])[] = [
    [makeRoot, 'registerCaller'],
    [inSession(2), 'changeAuth'],
    [setPolicy, 'setPolicy'],
    [batched(4, 'getStream', { stale: true }), 'tail'],
  ];
  for (const [change, sent] of changes) {
    const ofAnn = await passedOn(started(), { certifiedName: 'ann' }, batched(9, 'status'), change);
    assert.equal(ofAnn, ['status', 'PERMISSION_DENIED'], sent);
    assert.equal(await passedOn(started(), { isRoot: true }, change), [sent]);
  }
});

test('a server cut off while authentication begins passes on nothing unchecked', async () => {
  const authorizer = new Cluster().server();
  authorizer.local.start();
  authorizer.replica.readKeys = () => undefined;
  const calls = [setPolicy, inSession(1), makeRoot, batched(4, 'openSession')];
  const sent = ['registerCaller', 'registerCaller', 'SESSION_EXPIRED'];
  assert.equal(await passedOn(authorizer, {}, ...calls), sent);
});

test('a server that is behind accepts a new token and a new permission', () => {
  const cluster = new Cluster();
  const [first, second] = [cluster.server(), cluster.server()];
  assert.is(admitted(second), 'as ""');
  cluster.log.push(enable, grant);
  const token = cluster.token(first);
  assert.is(admitted(second, token), 'as "ann"');
  cluster.log.push(revoke);
  second.local.catchUp(() => cluster.log.push(grant));
  assert.is(admitted(second, token), 'as "ann"');
});

/** A protected method that needs root. */
function forRoot(
  authorizer: Authorizer,
  own: { handle?(request: never, call: Call<Empty>): void; open?(call: Call<Empty>): object },
): Method {
  const errorOf = ({ code: message }: { code: string }) => ({ code: 0, message });
  const types = { requestType: Empty, responseType: Empty };
  const one = { name: 'One', ...types, requestStream: false, responseStream: false };
  const handlers = { one: { rule: 'root', ...own } } as never;
  const services = serviceOf(
    { authorizer, protocol: 'etcd', errorOf },
    { fullName: 'own', methods: { one } },
    handlers,
  );
  return services['own']?.['One'] as Method;
}

test('a read is not answered if its barrier brings the end of its permission', () => {
  const cluster = new Cluster();
  const authorizer = cluster.server();
  const method = forRoot(authorizer, {
    handle: (_request, call) => authorizer.local.catchUp(() => call.reply({})),
  });
  const answers: string[] = [];
  const read = (client: Credentials['client']): void => {
    const before = answers.length;
    const call = {
      client,
      get isClosed() {
        return answers.length > before;
      },
      onCancelled: () => undefined,
      reply: () => answers.push('data'),
      fail: ({ message }: { message: string }) => answers.push(message),
    };
    (method as UnaryMethod).handle({} as never, call as unknown as Call<never>);
  };
  read({});
  cluster.log.push(enable, grant);
  read({});
  read({ certifiedName: 'ann' });
  cluster.log.push(revoke);
  read({ certifiedName: 'ann' });
  assert.equal(answers, ['data', 'UNAUTHENTICATED', 'data', 'PERMISSION_DENIED']);
});

test('a read that times out is not denied by the permissions of a server that is behind', () => {
  const answerTo = (code: number): string => {
    const cluster = new Cluster();
    const authorizer = cluster.server();
    const method = forRoot(authorizer, {
      handle: (_request, call) => {
        cluster.log.push(enable);
        authorizer.local.catchUp(() => call.fail({ code, message: 'its own error' }));
      },
    }) as UnaryMethod;
    const call = {
      client: {},
      answer: '',
      isClosed: false,
      onCancelled: () => undefined,
      fail: ({ message: answer }: { message: string }) =>
        Object.assign(call, { answer, isClosed: true }),
    };
    method.handle({} as never, call as unknown as Call<never>);
    return call.answer;
  };
  const codes = [statusCode.unavailable, statusCode.deadlineExceeded, statusCode.notFound];
  assert.equal(codes.map(answerTo), ['its own error', 'its own error', 'UNAUTHENTICATED']);
});

test('a client that only a login lets in is rejected when authentication is off', () => {
  const cluster = new Cluster();
  const authorizer = cluster.server();
  cluster.log.push(enable, grant);
  const token = cluster.token(authorizer);
  assert.is(admitted(authorizer, token, { needsLogin: true }), 'as "ann"');
  cluster.log.push({ kind: 'disable' });
  authorizer.local.catchUp(() => undefined);
  assert.is(admitted(authorizer, token, { needsLogin: true }), 'PERMISSION_DENIED');
});

test('while authentication is off, no change of a user changes what a client may do', () => {
  const cluster = new Cluster();
  const server = cluster.server();
  for (const change of [grant, revoke, { kind: 'deleteUser', user: 'ann' }] as const) {
    cluster.log.push(change);
    assert.is(cluster.token(server), 'off');
    assert.is(admitted(server, undefined, { certifiedName: 'ann' }), 'as "ann"');
    assert.is(admitted(server, undefined, { needsLogin: true }), 'PERMISSION_DENIED');
  }
});

test('a new key ends the tokens of the old one, and does not turn authentication on', () => {
  const cluster = new Cluster();
  const server = cluster.server();
  cluster.log.push(grant, { kind: 'newKey', tokenKey: text('early') });
  assert.is(cluster.token(server), 'off');
  cluster.log.push(enable);
  const token = cluster.token(server);
  assert.is(admitted(server, token), 'as "ann"');
  cluster.log.push({ kind: 'newKey', tokenKey: text('new key') });
  assert.is(admitted(server, cluster.token(server)), 'as "ann"');
  assert.is(admitted(server, token), 'LOGIN_EXPIRED');
  assert.is(admitted(server, undefined), 'UNAUTHENTICATED');
});

test('a password or a token that the network can read is accepted only if allowed', () => {
  const paths: readonly (readonly [Credentials['client'], boolean])[] = [
    [here, true],
    [{ usesTls: true }, true],
    [{ ...here, usesTls: true, usesOpenKey: true }, true],
    [{ usesTls: false }, false],
    [{ usesTls: true, usesOpenKey: true }, false],
  ];
  for (const cleartextPasswords of [false, true]) {
    for (const [path, isPrivate] of paths) {
      const cluster = new Cluster();
      cluster.log.push(enable, grant);
      const server = cluster.server('one', { cleartextPasswords });
      const client = { isOnThisHost: false, ...path };
      const accepted = [admitted(server, cluster.token(server), client) === 'as "ann"'];
      server.logins.logIn({ name: 'ann', password: 'old' }, client, ({ ok }) => accepted.push(ok));
      for (const protocol of ['quorate.v1', 'metrics'] as const) {
        const principal = new Principal(server, protocol, { client, token: undefined });
        principal.logIn('ann', 'old', (error) => accepted.push(error === null));
      }
      server.logins.options.hash = (_, answer) => answer({ ok: true, value: '' });
      server.logins.hash('new', client as never, ({ ok }) => accepted.push(ok));
      for (const check of cluster.checks) check();
      assert.equal(accepted, Array(5).fill(isPrivate || cleartextPasswords), JSON.stringify(path));
    }
  }
});

test('after a long outage, a server that has a leader catches up before it serves a user', () => {
  const cluster = new Cluster();
  cluster.log.push(enable, grant);
  const authorizer = cluster.server();
  authorizer.local.start();
  cluster.log.push(revoke);
  Object.assign(authorizer.replica, { longOutages: 1, leaderless: () => null });
  const method = forRoot(authorizer, { handle: (_request, call) => call.reply({}) });
  const answers: string[] = [];
  const call = {
    client: { certifiedName: 'ann' },
    onCancelled: () => undefined,
    reply: () => answers.push('data'),
    fail: ({ message }: { message: string }) => answers.push(message),
  };
  (method as UnaryMethod).handle({ stale: true } as never, call as unknown as Call<never>);
  assert.equal(answers, ['PERMISSION_DENIED']);
});

test('an open stream pauses in a long outage, and goes on when its server has caught up', () => {
  const cluster = new Cluster();
  cluster.log.push(enable, grant);
  const authorizer = cluster.server();
  const { replica } = authorizer;
  const events: unknown[] = [];
  const nothing = (): void => undefined;
  let mustWait = (): unknown => assert.unreachable();
  const method = forRoot(authorizer, {
    handle: (_request, call) => {
      mustWait = () => events.push(call.mustWait?.());
      call.onDrained(() => events.push('drained'));
    },
  });
  const call = { client: { certifiedName: 'ann' }, onCancelled: nothing, onDrained: nothing };
  (method as UnaryMethod).handle({} as never, call as unknown as Call<never>);
  mustWait();
  const { readKeys } = replica;
  let leaderReturns = nothing;
  replica.readKeys = (...args) => {
    leaderReturns = () => readKeys(...args);
  };
  Object.assign(replica, { longOutages: 1 });
  mustWait();
  leaderReturns();
  mustWait();
  assert.equal(events, [false, true, 'drained', false]);
});

test('a token lasts where it is used, and only in its cluster', () => {
  const cluster = new Cluster();
  const [first, second] = [cluster.server(), cluster.server()];
  cluster.log.push(enable, grant);
  const token = cluster.token(first);
  assert.is(admitted(cluster.server('a copy'), token), 'LOGIN_EXPIRED');
  for (let i = 0; i < 3; i++) {
    cluster.now += ttlMillis - 1;
    assert.is(admitted(first, token), 'as "ann"');
  }
  assert.is(admitted(second, token), 'LOGIN_EXPIRED');
  cluster.now += ttlMillis;
  assert.is(admitted(first, token), 'LOGIN_EXPIRED');
});

test('a password that is changed during its check gives no token', () => {
  const cluster = new Cluster();
  const authorizer = cluster.server();
  cluster.log.push(enable);
  const change = (): void => {
    cluster.log.push({ kind: 'setPassword', user: 'ann', hash: 'new' });
    authorizer.local.catchUp(() => undefined);
  };
  assert.is(cluster.token(authorizer, change), 'wrong');
});

test('a method cannot resume its stream while a request waits for its check', () => {
  const authorizer = new Cluster().server();
  authorizer.local.catchUp = () => undefined;
  authorizer.replica.onAuthChanged = () => () => undefined;
  let resume = (): void => assert.unreachable();
  const nothing = (): void => undefined;
  const method = forRoot(authorizer, {
    open: (call) => {
      resume = () => call.setPaused(false);
      return { message: nothing, ended: nothing, cancelled: nothing };
    },
  });
  const pauses: boolean[] = [];
  const call = { client: {}, setPaused: (isPaused: boolean) => pauses.push(isPaused) };
  (method as StreamMethod).open(call as unknown as Call<never>).message({} as never);
  resume();
  assert.equal(pauses, [true, true]);
});

test('a change that was made is answered, although its permission has ended since', () => {
  const cluster = new Cluster();
  const authorizer = cluster.server();
  const method = forRoot(authorizer, {
    handle: (_request, call) => {
      call.wrote?.();
      cluster.log.push(enable);
      authorizer.local.catchUp(() => call.reply({}));
    },
  }) as UnaryMethod;
  const answers: string[] = [];
  const [reply, fail] = ['done', 'denied'].map((word) => () => answers.push(word));
  const call = { client: {}, isClosed: false, onCancelled: () => undefined, reply, fail };
  method.handle({} as never, call as unknown as Call<never>);
  assert.equal(answers, ['done']);
});

test('an open call outlasts its token, but not the key of the token', () => {
  const cluster = new Cluster();
  cluster.log.push(grant, enable);
  const server = cluster.server();
  const principal = new Principal(server, 'etcd', { token: cluster.token(server), client: here });
  assert.ok(principal.isLoggedIn);
  cluster.now += 2 * ttlMillis;
  for (const key of ['key', 'new key']) {
    cluster.log.push({ kind: 'disable' }, { ...enable, tokenKey: text(key) });
    server.local.catchUp(() => {});
    assert.is(principal.isLoggedIn, key === 'key', key);
  }
});

test('a permission that needs a closed store gives an error that clients repeat', () => {
  const cluster = new Cluster();
  cluster.log.push(enable);
  const server = cluster.server();
  const token = cluster.token(server);
  assert.ok(server.replica.auth);
  server.replica.auth.denial = () => {
    throw new StoreClosedError();
  };
  assert.is(admitted(server, token), 'STOPPING');
});

test('a server that is behind does not reject a watch that has just been permitted', () => {
  const cluster = new Cluster();
  cluster.log.push(enable);
  const authorizer = cluster.server();
  const token = cluster.token(authorizer);
  cluster.log.push(grant);
  const nothing = () => null;
  const replica = Object.assign(authorizer.replica, {
    watches: () => ({ watch: nothing }),
    onAuthChanged: () => nothing,
  });
  const context = { authorizer, replica, local: authorizer.local, header: nothing };
  const guard = { authorizer, protocol: 'etcd', errorOf: nothing as never } as const;
  const service = serviceOf(
    guard,
    WatchDefinition,
    watchService(context as unknown as EtcdContext),
  );
  const sent: unknown[] = [];
  const send = ({ cancel_reason }: WatchResponse) => sent.push(cancel_reason ?? 'created');
  const call = {
    token,
    client: here,
    send,
    queuedBytes: 0,
    onDrained: nothing,
    setPaused: nothing,
  };
  const method = service[WatchDefinition.fullName]?.['Watch'] as StreamMethod;
  const request = encode(WatchRequest, { create_request: { key: text('k') } });
  method
    .open(call as unknown as Call<never>)
    .message(decodeRequest(WatchRequest, request) as never);
  assert.equal(sent, ['created']);
});

test('a server that is joining catches up before a stale list', () => {
  for (const isBehindJoin of [false, true]) {
    const authorizer = new Cluster().server();
    const events: string[] = [];
    Object.assign(authorizer.replica, { isBehindJoin, readState: () => events.push('waits') });
    const deps = { authorizer, clock: new FakeClock(), log: silentLog };
    const guard = { authorizer, protocol: 'quorate.v1', errorOf: (() => null) as never } as const;
    const list = { name: 'List', requestType: Empty, responseType: Empty };
    const definition = { fullName: 'Keys', methods: { list } };
    const handlers = { list: browsing(deps, 'root', () => ({})) };
    const service = serviceOf(guard, definition as never, handlers as never);
    const call = {
      client: { isRoot: true },
      reply: () => events.push('answers'),
      onCancelled() {},
    };
    const method = service['Keys']?.['List'] as UnaryMethod;
    method.handle({ stale: true } as never, call as unknown as Call<never>);
    assert.equal(events, [isBehindJoin ? 'waits' : 'answers']);
  }
});

test.run();

/**
 * Mutants of the front ends for gRPC: the session of a server, and what clients are promised.
 */

import type { Mutant } from './mutant.js';

const session = 'src/front/base/server-session.ts';
const sessionTest = 'front/server-session.test.ts';
const apiTest = 'front/quorate-api.test.ts';
const etcdTest = 'etcd/etcd-front.test.ts';

/** Rules of these front ends, each broken. */
export const frontMutants: readonly Mutant[] = [
  {
    name: 'doubtful-write-renumbered',
    traps: [],
    file: session,
    from: 'if (write.answer !== null && !write.isInDoubt) this',
    to: 'if (write.answer !== null) this',
    killer: { file: sessionTest, test: 'fails only with TIMEOUT' },
    why: 'a write whose reply was lost is applied twice',
  },
  {
    name: 'doubtful-sequence-reused',
    traps: [],
    file: session,
    from: 'if (open.some(({ isInDoubt }) => isInDoubt)) this.#session = 0;',
    to: 'if (open.length < 0) this.#session = 0;',
    killer: { file: sessionTest, test: 'fails only with TIMEOUT' },
    why: 'a write gets the reply of another one, and is lost',
  },
  {
    name: 'doubt-reported-as-refusal',
    traps: [],
    file: session,
    from: 'write.isInDoubt ? inDoubt : error',
    to: 'error',
    killer: { file: sessionTest, test: 'fails only with TIMEOUT' },
    why: 'a client is told that nothing was done, and writes again',
  },
  {
    name: 'open-reply-acknowledged',
    traps: [],
    file: session,
    from: 'this.#sent.at(0)?.sequence ?? sequence',
    to: 'sequence',
    killer: { file: sessionTest, test: 'failovers cause no error' },
    why: 'the machine deletes a reply that the server still needs',
  },
  {
    name: 'bytes-in-the-log-changed',
    traps: [],
    file: session,
    from: 'if (write.sequence !== 0) write.bytes = Uint8Array.from(write.bytes);',
    to: '',
    killer: { file: sessionTest, test: 'fails only with TIMEOUT' },
    why: 'a repeat changes a command that is under way',
  },
  {
    name: 'lock-granted-after-its-lease',
    traps: [],
    file: 'src/front/grpc/lock-turn.ts',
    from: 'own?.createRevision === createRevision',
    to: 'own?.createRevision !== -createRevision',
    killer: { file: apiTest, test: 'whose lease ends' },
    why: 'two clients believe that they hold a lock',
  },
  {
    name: 'place-taken-from-a-repeat',
    traps: [],
    file: 'src/front/grpc/lock-turn.ts',
    from: 'conditional(remove, createRevision)',
    to: 'conditional(remove, undefined)',
    killer: { file: apiTest, test: 'a cancelled call does not take the lock' },
    why: 'a cancelled call frees the lock that its repeat holds',
  },
  {
    name: 'forwarded-write-denied',
    traps: [],
    file: 'src/replica/consensus/requests.ts',
    from: "{ code: 'DISCONNECTED', message: error.message }",
    to: 'error',
    killer: { file: 'replica/requests.test.ts', test: 'a stop does not claim' },
    why: 'a write is reported as not applied, and its sequence number is used again',
  },
  {
    name: 'fence-without-token',
    traps: [],
    file: 'src/front/quorate/calls.ts',
    from: 'fence.token === 0',
    to: 'fence.token < 0',
    killer: { file: apiTest, test: 'wrong requests are refused' },
    why: 'a fence holds exactly when its lock is lost',
  },
  {
    name: 'range-cut-short',
    traps: [],
    file: 'src/front/etcd/kv-service.ts',
    from: 'return result.more && result.keys',
    to: 'return !result.more && op.limit < 0 && result.keys',
    killer: { file: etcdTest, test: 'a range of any size' },
    why: 'a client takes the first page for all keys',
  },
  {
    name: 'pages-of-several-revisions',
    traps: [],
    file: 'src/front/etcd/kv-service.ts',
    from: 'revision: op.revision || revision',
    to: 'revision: op.revision',
    killer: { file: etcdTest, test: 'a range of any size' },
    why: 'a list has changes that its watch delivers again',
  },
  {
    name: 'progress-before-the-start',
    traps: [],
    file: 'src/front/etcd/watch-service.ts',
    from: 'Math.max(request.start_revision, createdAt)',
    to: 'Math.min(request.start_revision, createdAt)',
    killer: { file: etcdTest, test: 'all watches have begun' },
    why: 'a client resumes before the revision that it asked for',
  },
  {
    name: 'certificate-not-needed',
    traps: [],
    file: 'src/transport/clients/http-access.ts',
    from: 'rejectUnauthorized: true',
    to: 'rejectUnauthorized: false',
    killer: { file: 'server/tls.test.ts', test: 'only their clients are served' },
    why: 'anyone can read and write',
  },
];

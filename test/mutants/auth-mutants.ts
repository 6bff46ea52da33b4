/**
 * Mutants of users and roles: each lets someone do what they may not, or locks someone out.
 */

import type { Mutant } from './mutant.js';

const auth = 'src/machine/auth/auth.ts';
const needs = 'src/machine/commands/built-commands.ts';
const gate = 'src/front/base/gate.ts';
const logins = 'src/front/base/logins.ts';
const guard = 'src/front/grpc/guarded-calls.ts';
const passwords = 'src/server/auth/passwords.ts';

const inMachine = (test: string) => ({ file: 'machine/auth.test.ts', test });
const atGate = (test: string) => ({ file: 'front/gate.test.ts', test });
const atServer = (test: string) => ({ file: 'etcd/auth.test.ts', test });
const ofPasswords = (test: string) => ({ file: 'server/passwords.test.ts', test });

const rows: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'auth-write-unchecked-in-log',
    file: 'src/machine/machine.ts',
    from: 'auth.denial(caller, needOf(command))',
    to: 'null',
    killer: inMachine('at its place in the log'),
    why: 'a write is applied after its permission was revoked',
  },
  {
    name: 'auth-old-rights-kept',
    file: auth,
    from: 'this.#rights.clear();',
    to: '',
    killer: inMachine('at its place in the log'),
    why: 'a user keeps a permission that the role has lost',
  },
  {
    name: 'auth-old-password-valid',
    file: auth,
    from: 'passwordIndex !== user?.passwordIndex',
    to: 'user === undefined',
    killer: inMachine('at its place in the log'),
    why: 'a stolen password goes on working after it was changed',
  },
  {
    name: 'auth-range-end-ignored',
    file: auth,
    from: '(end !== null && end <= span.end)',
    to: '(end === null || end <= span.end)',
    killer: inMachine('exactly if each key'),
    why: 'a range without an end shows all later keys',
  },
  {
    name: 'auth-gap-joined',
    file: 'src/machine/keys/key-span.ts',
    from: ' && (before.end === null || from <= before.end)',
    to: '',
    killer: inMachine('exactly if each key'),
    why: 'a user gets the keys between two permissions',
  },
  {
    name: 'auth-else-unchecked',
    file: needs,
    from: '[...op.success, ...op.failure].every',
    to: 'op.success.every',
    killer: inMachine('every part of a command'),
    why: 'a transaction writes anything in its second branch',
  },
  {
    name: 'auth-compare-unchecked',
    file: needs,
    from: 'all.push(toRead(compare))',
    to: 'void compare',
    killer: inMachine('every part of a command'),
    why: 'comparisons reveal a value bit by bit',
  },
  {
    name: 'auth-foreign-lease-revoked',
    file: needs,
    from: '      all.push(toUseLease(op.lease));\n      return true;',
    to: '      return true;',
    killer: inMachine('every part of a command'),
    why: 'a user deletes the keys of others by their lease',
  },
  {
    name: 'auth-caller-not-saved',
    file: 'src/machine/sessions/sessions.ts',
    from: "if (caller !== null) yield { kind: 'caller', caller };",
    to: '',
    killer: inMachine('the callers of sessions'),
    why: 'after a snapshot, the sessions of all users may do everything',
  },
  {
    name: 'auth-old-state-trusted',
    file: gate,
    from: '!gate.local.hasCaughtUp || ',
    to: '',
    killer: atGate('has just started'),
    why: 'a restarted server shows anyone the keys from before authentication was on',
  },
  {
    name: 'auth-new-token-ignored',
    file: gate,
    from: '!gate.logins.isAhead(token)',
    to: 'true',
    killer: atGate('accepts a new token'),
    why: 'a follower sends the write of a user who has just logged in without the user',
  },
  {
    name: 'auth-stranger-stays',
    file: gate,
    from: 'this.#client.needsLogin ? noUsers : null',
    to: 'null',
    killer: atGate('only a login lets in'),
    why: 'when authentication is turned off, open connections get around the secret',
  },
  {
    name: 'auth-token-of-other-cluster',
    file: logins,
    from: 'claims?.iss !== clusterId ||',
    to: 'claims === null ||',
    killer: atGate('only in its cluster'),
    why: 'a login at a test cluster that was made from a backup works in production',
  },
  {
    name: 'auth-token-never-expires',
    file: logins,
    from: 'claims.exp * 1000 <=',
    to: 'claims.exp * 9000 <=',
    killer: atGate('only in its cluster'),
    why: 'a token from an old log file still works',
  },
  {
    name: 'auth-login-outruns-change',
    file: logins,
    from: '!isUnchanged || ',
    to: '',
    killer: atGate('changed during its check'),
    why: 'an old password gives a token that counts as new',
  },
  {
    name: 'auth-read-checked-once',
    file: guard,
    from: 'if (this.#mayAnswer()) this.#call.reply(message);',
    to: 'this.#call.reply(message);',
    killer: atGate('its barrier brings'),
    why: 'a follower answers a linearizable read after its permission was revoked',
  },
  {
    name: 'auth-unlisted-method-allowed',
    file: guard,
    from: 'guard.rules[name] ?? needsRoot',
    to: "guard.rules[name] ?? ('user' as Rule)",
    killer: atServer('every method needs'),
    why: 'any user takes a snapshot, or removes members',
  },
  {
    name: 'auth-session-without-caller',
    file: gate,
    from: 'session = this.#session.forCaller(caller);',
    to: 'session = this.#session;',
    killer: atServer('own service has the same users'),
    why: 'the machine checks no write',
  },
  {
    name: 'auth-signature-unchecked',
    file: 'src/server/auth/node-logins.ts',
    from: ' || !timingSafeEqual(given, right)',
    to: '',
    killer: atServer('every method needs'),
    why: 'anyone writes a token for root',
  },
  {
    name: 'auth-watch-outlives-permission',
    file: 'src/front/etcd/watch-service.ts',
    from: 'if (denial === null) continue;',
    to: "if (denial?.code !== 'PERMISSION_DENIED') continue;",
    killer: atServer('a watch ends'),
    why: 'a watch from before authentication was on gets all changes',
  },
  {
    name: 'auth-library-is-root',
    file: 'src/server/fronts.ts',
    from: 'hasSecret || stream.isInProcess === true',
    to: 'stream.isOnThisHost',
    killer: atServer('only gets the status'),
    why: 'the library gets around the users of an open cluster',
  },
  {
    name: 'auth-lost-on-the-way-back',
    file: 'src/server/migration/etcd-users.ts',
    from: 'tokenKey === null ? 0 : 1',
    to: '0',
    killer: { file: 'migration/users.test.ts', test: 'there, and back' },
    why: 'an etcd that starts from our snapshot serves everyone',
  },
  {
    name: 'auth-client-acts-as-server',
    file: 'src/server/auth/authority.ts',
    from: 'ExtendedKeyUsage([purpose])',
    to: 'ExtendedKeyUsage([purpose, x509.id_kp_serverAuth])',
    killer: { file: 'server/own-certificates.test.ts', test: 'only for its purpose' },
    why: 'a user with a certificate for a host name collects the passwords of others',
  },
  {
    name: 'auth-guesses-unlimited',
    file: passwords,
    from: 'if (!isRight) this.#failed(host, user);',
    to: '',
    killer: ofPasswords('many wrong passwords'),
    why: 'an attacker guesses passwords as fast as the server hashes',
  },
  {
    name: 'auth-wrong-password-remembered',
    file: passwords,
    from: 'if (isRight) remember(',
    to: 'remember(',
    killer: ofPasswords('makes no other one right'),
    why: 'any password works the second time',
  },
];

/** Rules of users and roles, each broken. */
export const authMutants: readonly Mutant[] = rows.map((row) => ({ ...row, traps: [] }));

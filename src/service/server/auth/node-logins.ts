/**
 * The cryptography of logins, with Node: passwords by bcrypt, and tokens as JSON Web Tokens with
 * HMAC-SHA-256. Only our own header is accepted, so a client cannot choose the algorithm. Source:
 * RFC 7519.
 */

import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { unlessThrown } from '../../../core/base/errors.ts';
import type { Claims, LoginOptions } from '../../api/auth/logins.ts';
import { tokenKeyBytes } from '../../model/limits.ts';
import type { ServerConfig } from '../settings/config.ts';
import { BcryptThread } from './bcrypt-thread.ts';
import { Passwords, type PasswordsDeps } from './passwords.ts';

const header = encoded({ alg: 'HS256', typ: 'JWT' });

/** Returns the cryptography of logins: bcrypt for passwords, signed JSON Web Tokens. */
export function nodeLogins(
  config: Pick<ServerConfig, 'tokenTtl' | 'bcryptCost'> &
    Partial<Pick<ServerConfig, 'cleartextPasswords'>>,
  { clock, log }: Omit<PasswordsDeps, 'thread'>,
): LoginOptions {
  const { tokenTtl, bcryptCost, cleartextPasswords = false } = config;
  const passwords = new Passwords({ clock, log, thread: new BcryptThread() });
  return {
    tokenTtlMillis: tokenTtl,
    cleartextPasswords,
    newKey: newTokenKey,
    sign: (claims, key) => signed(encoded(claims), key),
    read,
    hash: (password, answer) => passwords.hash(password, bcryptCost, answer),
    verify: (attempt, hash, answer) => passwords.verify(attempt, hash, answer),
    count: (attempt, isRight) => passwords.count(attempt, isRight),
  };
}

/** Makes a random key for signing tokens. */
export function newTokenKey(): Uint8Array {
  return randomBytes(tokenKeyBytes);
}

function encoded(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}

function signed(payload: string, key: Uint8Array): string {
  const text = `${header}.${payload}`;
  return `${text}.${createHmac('sha256', key).update(text).digest('base64url')}`;
}

function read(token: string, key: Uint8Array | null): Claims | null {
  const [, payload] = token.split('.', 2);
  if (payload === undefined) return null;
  if (key !== null) {
    const [given, right] = [Buffer.from(token), Buffer.from(signed(payload, key))];
    if (given.length !== right.length || !timingSafeEqual(given, right)) return null;
  }
  const claims = unlessThrown(() => JSON.parse(Buffer.from(payload, 'base64url').toString()));
  const { username, iss, exp, index } = claims ?? {};
  const types = [username, iss, exp, index].map((claim) => typeof claim).join();
  return types === 'string,string,number,number' ? { username, iss, exp, index } : null;
}

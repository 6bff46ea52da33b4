/**
 * Verifies the identities that a client claims: with `auth`, or with SASL's DIGEST-MD5. Passwords
 * stay in this server. Only identities go into the log. Source: DigestAuthenticationProvider.java
 * of Apache ZooKeeper; RFC 2831.
 */

import { byteText, textBytes } from '../../../core/base/text/byte-text.ts';
import { decodeUtf8, utf8Bytes } from '../../../core/base/text/utf8.ts';
import type { Principal } from '../../../service/api/auth/authorizer.ts';
import { type Identity, zkError } from '../../../service/state/zookeeper/znode-commands.ts';
import { opCode, type Proof, type Read, type Write } from './requests.ts';

/** The realm that ZooKeeper's clients expect. */
const realm = 'zk-sasl-md5';

/** The maximum size of a SASL response, bytes. Source: RFC 2831. The limit also applies to
 * `user:password` of the scheme `digest`. */
const proofBytesMax = 4096;

/** What authentication needs of the server. */
export interface AuthenticationDeps {
  readonly hash: (algorithm: 'md5' | 'sha1', bytes: Uint8Array) => Uint8Array;
  /** Returns cryptographically secure random bytes. */
  readonly randomBytes: (count: number) => Uint8Array;
  /** The `user:hash` of ZooKeeper's super user, whom no ACL restricts; null if there is no super
   * user. */
  readonly superDigest: string | null;
  /** The passwords of SASL's users, by name; null: SASL is not set up. */
  readonly saslUsers: ReadonlyMap<string, string> | null;
}

const failed: Read = { kind: 'known', error: zkError.authFailed };

/** The authentication of one connection. */
export class Authentication {
  readonly #deps: AuthenticationDeps;
  readonly #access: Pick<Principal, 'claim'>;
  /** The nonce of the SASL challenge that the client has not answered yet; null if no challenge is
   * open. */
  #nonce: string | null = null;

  constructor(deps: AuthenticationDeps, access: Pick<Principal, 'claim'>) {
    this.#access = access;
    this.#deps = deps;
  }

  /**
   * Checks an `auth` or `sasl` request.
   * @param own the identities that the connection has by itself: its IP address and certificate
   * @returns the write that adds the new identities to the session, or the answer if there is
   * nothing to add
   */
  check(proof: Proof, own: readonly Identity[]): Read | Write {
    const bytes = proof.bytes ?? new Uint8Array(0);
    if (bytes.length > proofBytesMax) return failed;
    if (proof.kind === 'sasl') return this.#sasl(bytes);
    if (proof.scheme === 'digest') return adding(opCode.auth, this.#digest(bytes));
    const isOwn = ['ip', 'x509'].includes(proof.scheme);
    const has = isOwn && own.some(({ scheme }) => scheme === proof.scheme);
    return has ? { kind: 'known', error: zkError.none } : failed;
  }

  /** Turns `user:password` into identities of the scheme `digest`. Any password is accepted: a
   * wrong password gives an identity that is in no ACL. */
  #digest(bytes: Uint8Array): readonly Identity[] {
    const [user] = (decodeUtf8(bytes) ?? byteText(bytes)).split(':', 1);
    const id = `${user}:${btoa(byteText(this.#deps.hash('sha1', bytes)))}`;
    const identity = { scheme: 'digest', id };
    return id === this.#deps.superDigest ? [{ scheme: 'super', id: '' }, identity] : [identity];
  }

  #sasl(token: Uint8Array): Read | Write {
    const { saslUsers, randomBytes } = this.#deps;
    // A ZooKeeper server without SASL answers with a null token too, and Java's client then
    // continues without SASL.
    if (saslUsers === null) return { kind: 'known', error: zkError.none, token: null };
    const nonce = this.#nonce;
    if (nonce === null) {
      this.#nonce = randomBytes(20).toHex();
      const rest = 'qop="auth",charset=utf-8,algorithm=md5-sess';
      const challenge = utf8Bytes(`realm="${realm}",nonce="${this.#nonce}",${rest}`);
      return { kind: 'known', error: zkError.none, token: challenge };
    }
    this.#nonce = null;
    const fields = fieldsOf(decodeUtf8(token) ?? byteText(token));
    const user = fields.get('username') ?? '';
    const password = saslUsers.get(user);
    if (password === undefined || (fields.get('authzid') ?? user) !== user) {
      this.#access.claim('', false);
      return failed;
    }
    const responseTo = (method: string): string => {
      return this.#response(fields, { nonce, password, method });
    };
    // The comparison need not take constant time: each nonce allows only one attempt, so timing
    // tells an attacker nothing.
    const isRight = fields.get('response') === responseTo('AUTHENTICATE');
    if (!this.#access.claim(user, isRight)) return failed;
    const write = adding(opCode.sasl, [{ scheme: 'sasl', id: user }]);
    return { ...write, token: utf8Bytes(`rspauth=${responseTo('')}`) };
  }

  /** Computes the response value of DIGEST-MD5. Source: RFC 2831, section 2.1.2.1. */
  #response(
    fields: ReadonlyMap<string, string>,
    { nonce, password, method }: Readonly<Record<'nonce' | 'password' | 'method', string>>,
  ): string {
    const md5 = (text: string): Uint8Array => this.#deps.hash('md5', textBytes(text));
    const utf8 = (text: string): string => byteText(utf8Bytes(text));
    const field = (name: string): string => utf8(fields.get(name) ?? '');
    const secret = [fields.get('username') ?? '', fields.get('realm') ?? '', password]
      .map((text) => (/[^\0-\xff]/.test(text) ? utf8(text) : text))
      .join(':');
    const authzid = fields.has('authzid') ? `:${field('authzid')}` : '';
    const first = md5(`${byteText(md5(secret))}:${nonce}:${field('cnonce')}${authzid}`).toHex();
    const second = md5(`${method}:${field('digest-uri')}`).toHex();
    return md5(`${first}:${nonce}:${field('nc')}:${field('cnonce')}:auth:${second}`).toHex();
  }
}

function adding(code: number, identities: readonly Identity[]): Write {
  return { kind: 'write', code, request: { op: 'auth', identities } };
}

/** Parses the fields of a SASL message, such as `name=value,name="value"`. */
function fieldsOf(text: string): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  const pair = /[\s,]*([\w-]+)=(?:"((?:[^"\\]|\\.)*)"|([^,]*))/gy;
  for (const [, name = '', quoted, plain = ''] of text.matchAll(pair)) {
    fields.set(name.toLowerCase(), quoted?.replace(/\\(.)/g, '$1') ?? plain);
  }
  return fields;
}

/**
 * Kubernetes' API server for checks and benchmarks: the command that starts it, and calls to it.
 */

import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { freePort } from '../support/process/free-port.ts';

/** What a call has besides its path. */
export interface CallOptions {
  readonly body?: object;
  /** @default POST with a body, else GET */
  readonly method?: string;
  /** The format of the answer. @default JSON */
  readonly accept?: string;
}

/** One API server, with an administrator as its client. */
export class ApiServer {
  /** The program and its arguments. It must run in the directory that `prepare` got. */
  readonly command: readonly string[];
  readonly #port: number;
  /** For 100 watches and 64 calls. Without a limit, a short pause would lead to more handshakes
   * than the machine can do. */
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 164, rejectUnauthorized: false });

  private constructor(command: readonly string[], port: number) {
    this.command = command;
    this.#port = port;
  }

  /**
   * Writes its keys into the directory.
   * @param addresses of the servers of its store, `host:port`
   * @param others flags that replace or add to its own
   */
  static async prepare(
    directory: string,
    addresses: readonly string[],
    others: Record<string, string> = {},
  ): Promise<ApiServer> {
    const port = await freePort();
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const key = privateKey.export({ type: 'pkcs8', format: 'pem' });
    fs.writeFileSync(join(directory, 'accounts.key'), key);
    fs.writeFileSync(join(directory, 'tokens.csv'), 'token,admin,1,system:masters\n');
    const flags = {
      'etcd-servers': addresses.map((address) => `http://${address}`).join(),
      'cert-dir': 'certificates',
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'secure-port': port,
      'service-cluster-ip-range': '10.96.0.0/16',
      'service-account-issuer': 'https://kubernetes.default.svc',
      'service-account-key-file': 'accounts.key',
      'service-account-signing-key-file': 'accounts.key',
      'token-auth-file': 'tokens.csv',
      ...others,
    };
    const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    return new ApiServer(['kube-apiserver', ...words], port);
  }

  /** Resolves when the answer begins. The caller reads it. */
  async call(path: string, options: CallOptions = {}): Promise<IncomingMessage> {
    const { body, method = body === undefined ? 'GET' : 'POST', accept = '*/*' } = options;
    const headers = { authorization: 'Bearer token', 'content-type': 'application/json', accept };
    const to = { host: '127.0.0.1', port: this.#port, agent: this.#agent };
    const sent = request({ ...to, path, method, headers });
    const [response] = await once(sent.end(JSON.stringify(body)), 'response');
    return response;
  }

  /** Reads the whole answer. @returns its HTTP status */
  async statusOf(path: string, options?: CallOptions): Promise<number> {
    const response = await this.call(path, options);
    await once(response.resume(), 'end');
    return response.statusCode ?? 0;
  }

  /** @throws Error if the status is not 200 */
  async read<T>(path: string): Promise<T> {
    const response = await this.call(path);
    const answer = await json(response);
    if (response.statusCode !== 200) throw new Error(`${path}: ${JSON.stringify(answer)}`);
    return answer as T;
  }
}

/** A list, or one page of it. */
export interface List<Item> {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string };
  readonly items: readonly Item[];
}

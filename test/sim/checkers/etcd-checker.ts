/**
 * Checks what all responses of etcd's API have in common: their headers and their errors. The texts
 * are written out here, because real clients compare them.
 *
 * What must hold: a server shows no lower term, and no older state, than it showed before the
 * request, also after a restart. No header has revision 0. Each error is one that the call may get.
 */

import type { ResponseHeader } from '../../../src/proto/generated/etcdserverpb/kv.ts';
import { statusCode } from '../../../src/service/proto/grpc/grpc-status.ts';
import {
  connectionLost,
  notSent,
  type Status,
  sentAway,
  stopped,
} from '../workloads/grpc-channel.ts';
import { demand } from './violation.ts';

/** Errors that the state of the store causes: code and text. A call lists those that it may get. */
export const rejections = {
  compacted: '11 etcdserver: mvcc: required revision has been compacted',
  future: '11 etcdserver: mvcc: required revision is a future revision',
  duplicateKey: '3 etcdserver: duplicate key given in txn request',
  keyNotFound: '3 etcdserver: key not found',
  leaseNotFound: '5 etcdserver: requested lease not found',
  lockWithoutLease: '2 etcdserver: requested lease not found',
  sessionExpired: '2 mutex: session is expired',
  denied: '7 etcdserver: permission denied',
  userExists: '9 etcdserver: user name already exists',
  roleExists: '9 etcdserver: role name already exists',
  roleNotGranted: '9 etcdserver: role is not granted to the user',
  notGranted: '9 etcdserver: permission is not granted to the role',
} as const;

/** The name of such an error. */
export type Rejection = keyof typeof rejections;

/** What an error says about a write. `undone`: it was not applied, and never will be. */
export type Failure = Rejection | 'undone' | 'unknown';

/** Errors that any call may get. */
const failures: ReadonlyMap<string, Failure> = new Map([
  [wordOf(notSent), 'undone'],
  [wordOf(sentAway), 'undone'],
  ['14 etcdserver: no leader', 'undone'],
  ['14 etcdserver: server stopped', 'undone'],
  ['8 etcdserver: too many requests', 'undone'],
  ['8 etcdserver: mvcc: database space exceeded', 'undone'],
  [wordOf(connectionLost), 'unknown'],
  [wordOf(stopped), 'unknown'],
  ['4 context deadline exceeded', 'unknown'],
  ['14 etcdserver: request timed out', 'unknown'],
  ['14 etcdserver: request timed out, possibly due to previous leader failure', 'unknown'],
  ['14 etcdserver: request timed out, possibly due to connection lost', 'unknown'],
]);

function wordOf({ code, message }: Status): string {
  return `${code} ${message}`;
}

/** What an error means. @throws Violation if the call may not get it. */
export function failureOf(path: string, status: Status, allowed: readonly Rejection[]): Failure {
  const word = wordOf(status);
  const failure = failures.get(word) ?? allowed.find((name) => rejections[name] === word);
  demand(failure !== undefined, () => `${path} ended with ${word}`);
  return failure;
}

/** Whether Go's client resumes its watches after this error. Otherwise they end for good. */
export function isResumed({ code, message }: Status): boolean {
  return code === statusCode.unavailable && message !== 'etcdserver: no leader';
}

/** Checks the header of a response, and returns its revision.
 * @param isCurrent the revision is that of the state which the server has used */
export type HeaderCheck = (header: ResponseHeader | undefined, isCurrent: boolean) => number;

/** The headers that the servers of a world have sent, to any client. */
export class HeaderChecker {
  /** The highest revision and term of the member at each address. */
  readonly #shown = new Map<string, ResponseHeader>();

  /** The highest revision that the server at an address has sent; 0: none. */
  revisionShownAt(address: string): number {
    return this.#shown.get(address)?.revision ?? 0;
  }

  /** A request is being sent. @returns the check for its responses. */
  asked(address: string): HeaderCheck {
    const before = this.#shown.get(address);
    return (header, isCurrent) => {
      demand(header !== undefined && header.revision > 0, () => `${address} sent no revision`);
      const { member_id, revision, raft_term } = header;
      if (before?.member_id === member_id) {
        demand(
          raft_term >= before.raft_term,
          () => `the term of ${address} fell from ${before.raft_term} to ${raft_term}`,
        );
        demand(
          !isCurrent || revision >= before.revision,
          () => `${address} answered from revision ${revision}, after it showed ${before.revision}`,
        );
      }
      this.#note(address, header);
      return revision;
    };
  }

  #note(address: string, header: ResponseHeader): void {
    const known = this.#shown.get(address);
    const last = known?.member_id === header.member_id ? known : header;
    const revision = Math.max(last.revision, header.revision);
    const raft_term = Math.max(last.raft_term, header.raft_term);
    this.#shown.set(address, { ...header, revision, raft_term });
  }
}

/**
 * Requests the status of another server, as a client does.
 */

import { type Address, formatAddress, isWildcardHost } from '../../core/base/encoding/addresses.ts';
import { nodeClock } from '../../core/base/node-clock.ts';
import { encode } from '../../core/wire/protobuf.ts';
import { BatchRequest, StatusResponse } from '../../proto/generated/quorate/v1/quorate.ts';
import {
  type ClientDialerOptions,
  createClientDialer,
} from '../client/connection/client-dialer.ts';
import {
  batchResponseOf,
  callOf,
  methods,
  responseOf,
  statusOf as statusIn,
} from '../proto/client/api.ts';
import type { ClusterStatus } from '../proto/client/client-messages.ts';

/** Time limit for the answer of one server, milliseconds. */
const answerMillisMax = 2000;

/** The address at which this machine reaches a local server with this listen address. A wildcard
 * host becomes 127.0.0.1, which `::` includes: containers often have no `::1`. */
export function localAddress({ host, port }: Address): string {
  return formatAddress({ host: isWildcardHost(host) ? '127.0.0.1' : host, port });
}

/**
 * Returns the status of the server at an address. Rejects on a timeout, or when `signal` is
 * aborted.
 */
export async function statusOf(
  { secret, keptSecrets = 'never' }: Pick<ClientDialerOptions, 'secret' | 'keptSecrets'>,
  address: string,
  signal?: AbortSignal,
  method: 'status' | 'confirmedStatus' = 'status',
): Promise<ClusterStatus> {
  const dialer = createClientDialer({ secret: secret ?? null, keptSecrets }, { clock: nodeClock });
  const giveUp = new AbortController();
  const end = (): void => giveUp.abort();
  const late = nodeClock.after(answerMillisMax, end);
  signal?.addEventListener('abort', end);
  try {
    const stream = await dialer.dial(address, giveUp.signal);
    return await new Promise<ClusterStatus>((resolve, reject) => {
      giveUp.signal.addEventListener('abort', () => reject(new Error('no answer')));
      if (giveUp.signal.aborted) reject(new Error('no answer'));
      stream.onClose((reason) => reject(new Error(reason)));
      const take = (frame: Uint8Array): void => {
        const { results, goAway } = batchResponseOf(frame);
        if (goAway !== null) throw new Error(goAway.error?.message);
        for (const { response, error } of results) {
          if (error !== null) throw new Error(error.message);
          resolve(statusIn(responseOf(StatusResponse, response)));
        }
      };
      stream.onFrames((frames) => {
        // An uncaught error in this callback would end the process.
        try {
          frames.forEach(take);
        } catch (error) {
          reject(error);
        }
      });
      stream.send([encode(BatchRequest, { calls: [{ id: 1, ...callOf(methods[method], {}) }] })]);
    }).finally(() => stream.close());
  } finally {
    late.cancel();
    signal?.removeEventListener('abort', end);
    await dialer.stop();
  }
}

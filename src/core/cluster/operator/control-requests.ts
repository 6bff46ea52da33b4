/**
 * The requests on the control channel that wait for their response.
 *
 * Invariant: every request ends exactly once: by the response of the peer that was asked, by the
 * loss of the link, by its deadline, or by `stop`.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import type { Refs } from '../../replica/consensus/driver.ts';
import type { ControlMessage } from '../../transport/messages/peer-messages.ts';
import type { PeerId } from '../../transport/transport.ts';

/** A message that ends a request. */
export type ControlResponse = Extract<
  ControlMessage,
  { type: 'joined' | 'discoveryReply' | 'response' | 'rejected' }
>;

/** How a request ends: with its response, or with the reason why there is none. */
export type ControlResult =
  ControlResponse | { readonly type: 'disconnected' | 'timeout' | 'stopped' };

/** Sends a message on a peer's control channel; false when it could not be sent. */
export type SendControl = (peer: PeerId, message: ControlMessage) => boolean;

interface Open {
  readonly peer: PeerId;
  readonly timer: Timer;
  readonly end: (result: ControlResult) => void;
}

export class ControlRequests {
  readonly #deps: { readonly clock: Clock; readonly refs: Refs; readonly send: SendControl };
  readonly #open = new Map<number, Open>();

  constructor(clock: Clock, refs: Refs, send: SendControl) {
    this.#deps = { clock, refs, send };
  }

  /** Sends a request to a peer, and calls `end` with its result. Returns false, and never calls
   * `end`, if the request could not be sent. */
  ask(
    peer: PeerId,
    request: (ref: number) => ControlMessage,
    millisMax: number,
    end: Open['end'],
  ): boolean {
    const { clock, refs, send } = this.#deps;
    const ref = refs.next();
    if (!send(peer, request(ref))) return false;
    const timer = clock.after(millisMax, () => this.#end(ref, { type: 'timeout' }));
    this.#open.set(ref, { peer, timer, end });
    return true;
  }

  answered(peer: PeerId, response: ControlResponse): void {
    if (this.#open.get(response.ref)?.peer === peer) this.#end(response.ref, response);
  }

  linkDown(peer: PeerId): void {
    for (const [ref, open] of [...this.#open]) {
      if (open.peer === peer) this.#end(ref, { type: 'disconnected' });
    }
  }

  stop(): void {
    for (const ref of [...this.#open.keys()]) this.#end(ref, { type: 'stopped' });
  }

  #end(ref: number, result: ControlResult): void {
    const open = this.#open.get(ref);
    this.#open.delete(ref);
    open?.timer.cancel();
    open?.end(result);
  }
}

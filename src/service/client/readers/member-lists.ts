/**
 * A client's watch of the members: gets their lists from the server in use, and from the next
 * server after a loss. member-watch.ts makes events of the lists.
 */

import { callOf, type EncodedCall, methods, responseOf } from '../../proto/client/api.ts';
import type { MemberChanges } from '../../proto/client/member-events.ts';
import { MemberEvents } from './member-watch.ts';
import { Reader, type ReaderDeps } from './reader.ts';

export class MemberLists extends Reader<never> {
  readonly events: MemberEvents;

  constructor(deps: ReaderDeps, signal: AbortSignal | undefined) {
    super(deps, undefined);
    this.events = new MemberEvents(signal, () => this.close());
    // A reader without items answers `next` only when it ends.
    this.next().then(
      () => this.events.close(),
      (error) => this.events.close(error),
    );
    this.ask();
  }

  protected request(): EncodedCall {
    return callOf(methods.watchMembers, {});
  }

  protected take(response: Uint8Array): void {
    this.events.update(responseOf(methods.watchMembers.responseType, response) as MemberChanges);
  }
}

/**
 * A client that follows a plain stream from its beginning, without end.
 */

import type { Client } from '../../../src/service/client/client.ts';
import type { ClientChecker } from '../checkers/client-checker.ts';
import type { Marks } from '../marks.ts';

/** Dependencies of the follow. */
export interface PlainFollowParts {
  readonly client: Client;
  readonly validate: ClientChecker;
  readonly marks: Marks;
  readonly check: (work: () => void) => void;
}

/** Starts to follow. */
export function followPlainly(
  stream: string,
  { client, validate, marks, check }: PlainFollowParts,
): void {
  const follow = client.follow({ stream });
  let seq = 0;
  let address = '';
  const next = (): void => {
    follow.next().then(
      (result) => {
        if (result.done === true) return;
        seq += 1;
        const at = seq;
        const isNewServer = address !== '' && address !== client.address;
        if (isNewServer) marks.hit('follow went on after a loss');
        address = client.address;
        check(() => validate.record(stream, at, result.value));
        next();
      },
      () => {},
    );
  };
  next();
}

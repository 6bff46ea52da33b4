/**
 * What an add-on offers to the client library: a class whose public methods become methods of every
 * client. addons/library-parts.ts lists these classes.
 */

import type { Caller } from './calls/caller.ts';
import type { FleetDeps } from './support/fleet.ts';

/** Something that runs in the background. */
export interface Running {
  readonly ended: Promise<void>;
  /** It goes on after the program has stopped its embedded server. @default it stops too */
  readonly outlastsServer?: boolean;
  /** Resolves when the program's own code has ended, so that the client may close. */
  stop(): Promise<void>;
}

export interface LibraryPartDeps extends FleetDeps {
  readonly caller: Caller;
  /** Has the client stop `part` before it closes. @returns `part` */
  readonly keep: <Part extends Running>(part: Part) => Part;
}

/** The class with an add-on's methods. Each client makes one object of it. */
export type LibraryPart = new (deps: LibraryPartDeps) => object;

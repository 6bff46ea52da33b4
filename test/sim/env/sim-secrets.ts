/**
 * Secrets in the simulator, as src/service/server/secret has them. A secret is only the id of its
 * one key. Two servers connect if they have the same key, or are both open.
 */

import type { Step } from '../../../src/core/cluster/bootstrap/rules/first-start-io.ts';
import type { Secrets } from '../../../src/core/cluster/join/join-deps.ts';
import type { Keys } from '../../../src/core/transport/messages/greeting.ts';

/** The home of an account, which outlasts the disk of its server. */
export class Home {
  /** The secrets that the account keeps. */
  readonly keys = new Set<string>();
  /** The secret that its server has used last. */
  lastKey: string | null = null;
  /** The addresses of the other members. */
  note: readonly string[] = [];
}

/** The secret of one run of a server. */
export class SimSecrets implements Omit<Secrets, 'greet'> {
  /** What the operator is asked for: a key, or `common` for one of the operator's choice. */
  wanted: string | null = null;
  /** The secret of the next run. */
  #taken: string | null = null;
  #key: string | null;
  readonly #home: Home | null;
  readonly #newKey: () => string;

  /** @param home null: the server is open, or has the given key */
  constructor(home: Home | null, given: string | null, newKey: () => string) {
    this.#home = home;
    this.#key = home === null ? given : home.lastKey;
    this.#newKey = newKey;
  }

  own(): Keys {
    const keys = this.#key === null ? [] : [this.#key];
    return { keys, isOpen: this.#home === null && this.#key === null };
  }

  keptKeys(): readonly string[] | null {
    return this.#home && [...this.#home.keys];
  }

  take(keys: readonly string[] | null): void {
    this.#taken = keys?.[0] ?? this.#newKey();
    this.#home?.keys.add(this.#taken);
  }

  file(): string {
    return 'sim.key';
  }

  request(step: Step): boolean {
    const reason = step.kind === 'wait' ? step.reason : null;
    const key = step.kind === 'wait' ? step.about?.greeting?.keys[0] : undefined;
    this.wanted = reason === 'secret' ? (key ?? null) : reason === 'commonSecret' ? 'common' : null;
    return this.#taken !== null;
  }

  /** Called before the server creates a cluster alone, which gets a secret of its own. */
  beforeCreating(): void {
    if (this.#home === null) return;
    this.take(null);
    this.useTaken();
  }

  /** Uses the secret that was taken from now on, and at later starts. */
  useTaken(): void {
    if (this.#home === null || this.#taken === null) return;
    this.#key = this.#taken;
    this.#home.lastKey = this.#taken;
  }
}

/** The secret of a server that lets anyone in. */
export function openSecrets(): SimSecrets {
  return new SimSecrets(null, null, () => '');
}

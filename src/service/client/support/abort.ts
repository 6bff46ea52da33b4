/**
 * Abort signals, as on the web platform: an aborted call rejects with the signal's reason.
 * Invariant: a stopped watch leaves no listener on a signal that is still in use.
 */

/** Why `signal` was aborted, as something fit to throw. */
export function abortReason(signal: AbortSignal): unknown {
  return signal.reason ?? new DOMException('the request was aborted', 'AbortError');
}

/**
 * The callbacks of all `AbortWatch`es of one signal. They share one listener, because Node warns of
 * a leak above ten listeners.
 */
interface Listening {
  readonly calls: Set<() => void>;
  readonly listener: () => void;
}

const listenings = new WeakMap<AbortSignal, Listening>();

function listeningTo(signal: AbortSignal): Listening {
  const known = listenings.get(signal);
  if (known) return known;
  const calls = new Set<() => void>();
  const listener = (): void => {
    for (const call of calls) call();
    calls.clear();
  };
  const listening = { calls, listener };
  listenings.set(signal, listening);
  return listening;
}

/** Calls `then` when the signal is aborted, until stopped. */
export class AbortWatch {
  readonly stop: () => void;

  /** @param then a function that no other watch of this signal uses */
  constructor(signal: AbortSignal, then: () => void) {
    const { calls, listener } = listeningTo(signal);
    if (calls.size === 0) signal.addEventListener('abort', listener, { once: true });
    calls.add(then);
    this.stop = () => {
      if (calls.delete(then) && calls.size === 0) signal.removeEventListener('abort', listener);
    };
  }
}

/**
 * A controller that is aborted as soon as any of several signals is, until `stop` is called.
 * `AbortSignal.any` is no substitute: Node keeps each such signal that has a listener, and all that
 * the listener refers to, until one of its sources is aborted.
 */
export class FirstAbort extends AbortController {
  readonly #watches: readonly AbortWatch[];

  constructor(signals: readonly (AbortSignal | undefined)[]) {
    super();
    const given = signals.filter((signal) => signal !== undefined);
    this.#watches = given.map((signal) => {
      if (signal.aborted) this.abort(abortReason(signal));
      return new AbortWatch(signal, () => this.abort(abortReason(signal)));
    });
  }

  stop(): void {
    for (const watch of this.#watches) watch.stop();
  }
}

/** Resolves when `begin` calls its argument, or when the signal is aborted. */
export async function until(
  signal: AbortSignal,
  begin: (done: () => void) => unknown,
): Promise<void> {
  if (signal.aborted) return;
  let watch: AbortWatch | undefined;
  await new Promise<void>((resolve) => {
    watch = new AbortWatch(signal, () => resolve());
    begin(resolve);
  });
  watch?.stop();
}

/**
 * Detects when the other end of a connection is dead. Both ends send something at least every
 * `speakMillis`. An end that receives nothing for `silenceMillisMax` closes the connection. Raft's
 * elections do not depend on this: it frees resources after a pulled cable or a stopped process.
 *
 * Time is counted in ticks of the transport, each at most two intervals long. So after a pause of
 * this process, data that arrived meanwhile is read before a peer is declared dead. libp2p's own
 * monitor takes such a pause for silence of the peer, and opens a stream for each ping.
 */

/** What to do after a tick. */
export type LivenessVerdict = 'quiet' | 'speak' | 'dead';

export class Liveness {
  readonly #speakMillis: number;
  readonly #silenceMillisMax: number;
  #heard = true;
  #spoke = true;
  #silentMillis = 0;
  #unspokenMillis = 0;

  /**
   * @param speakMillis speak when nothing was sent for this long; 0: at every tick.
   * @param silenceMillisMax the other end is dead when nothing was heard for this long.
   */
  constructor(speakMillis: number, silenceMillisMax: number) {
    this.#speakMillis = speakMillis;
    this.#silenceMillisMax = silenceMillisMax;
  }

  /** How long nothing has arrived, milliseconds, in whole ticks. */
  get silentMillis(): number {
    return this.#heard ? 0 : this.#silentMillis;
  }

  /** Bytes arrived. */
  heard(): void {
    this.#heard = true;
  }

  /** Bytes were sent. */
  spoke(): void {
    this.#spoke = true;
  }

  /**
   * @param elapsedMillis since the last tick, not counting a stall of this process.
   * @param speakMillis for this tick alone.
   */
  tick(elapsedMillis: number, speakMillis = this.#speakMillis): LivenessVerdict {
    this.#silentMillis = this.#heard ? 0 : this.#silentMillis + elapsedMillis;
    this.#heard = false;
    this.#unspokenMillis = this.#spoke ? 0 : this.#unspokenMillis + elapsedMillis;
    this.#spoke = false;
    if (this.#silentMillis >= this.#silenceMillisMax) return 'dead';
    return this.#unspokenMillis >= speakMillis ? 'speak' : 'quiet';
  }
}

/**
 * The position of a command in its session. Every command that must be applied only once has such a
 * tag. The state machine checks the tags in state/sessions/sessions.ts.
 */

/**
 * Identifies a command within its session. A session's commands are applied in the order of their
 * sequence numbers, 1, 2, 3 …, each once. A repeat gets the stored reply. A gap is rejected with
 * OUT_OF_ORDER and the expected sequence, and changes nothing.
 */
export interface SessionTag {
  /** Index of the entry that registered the session. */
  readonly session: number;
  readonly sequence: number;
  /** The client has the replies to all commands with a lower sequence number, so the servers may
   * delete these stored replies. */
  readonly acknowledgedBelow: number;
}

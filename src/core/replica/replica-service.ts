/**
 * How the service above the core takes part in a replica: it hears of ticks, entries and roles, and
 * may refuse commands or let them share entries. A replica also runs without one.
 */

import type { Clock } from '../base/clock.ts';
import type { ErrorInfo } from '../base/errors.ts';
import type { Outcome } from '../base/outcome.ts';
import type { AnyCommand, AnyReply, Executed } from '../machine/state-machine.ts';
import type { Entry, MemberId, Term } from '../raft/types.ts';
import type { Finding } from '../wire/status/status.ts';

/** The events that a replica's parts receive. */
export interface ReplicaPart {
  /** Called once per Raft tick. */
  ticked?(): void;
  /** Called when the last link to another member was lost. */
  linkDown?(member: MemberId): void;
  /** Called when the replica stops. @param error the answer for requests that still wait */
  stop?(error: ErrorInfo): void;
}

/** Whether a command may be proposed. */
export type Admission = Outcome<{
  /** Releases the memory reserved for the command. Call it once, when the command is answered. */
  readonly release?: () => void;
  /** An altered command to propose instead of the original; undefined if the original is fine. */
  readonly command?: Uint8Array;
}>;

/** The service's side of one replica. */
export interface ReplicaService<Reply extends AnyReply = AnyReply> {
  /** The parts that get each event right after the replica's requests, so that their commands are
   * proposed before a change of members. */
  readonly earlyParts: readonly ReplicaPart[];
  /** The parts that get each event just before checkpoints and compaction do. */
  readonly lateParts: readonly ReplicaPart[];
  /** Whether the state has reached a limit, so that `admit` refuses commands that add data. */
  readonly isFull: boolean;
  /** Whether this server, as the leader, must not activate a newer version of the machine yet. */
  readonly delaysRaise: boolean;
  /** Decides whether this server, as the leader, may propose a command. */
  admit(command: AnyCommand): Admission;
  /** Called for each applied entry. `reply` is null for entries that are not commands. */
  applied(entry: Entry, reply: Reply | null): void;
  roleChanged(leads: boolean, term: Term, leader: MemberId): void;
  /** What needs an operator, for the status. */
  alarms(): readonly Alarm[];
  /** What stops writes, for the status. */
  outages(): readonly Finding[];
}

/** An alarm's kind, its summary, and the line that says what to do; null: it is not raised. */
export type Alarm = readonly [kind: string, summary: string, line: string | null];

/** The service of a replica that has none. */
export const noService: ReplicaService = {
  earlyParts: [],
  lateParts: [],
  isFull: false,
  delaysRaise: false,
  admit: () => ({ ok: true, value: {} }),
  applied: () => {},
  roleChanged: () => {},
  alarms: () => [],
  outages: () => [],
};

/** Brings a command into the log, and answers once. */
export type Execute<Reply> = (
  command: Uint8Array,
  answer: (outcome: Executed<Reply>) => void,
) => void;

/** Lets commands wait for each other, so that they can share a log entry. It keeps their order. */
export interface CommandCombiner<Reply> {
  /** The number of unanswered commands, less the number of unanswered entries. */
  readonly waiting: number;
  execute(...call: Parameters<Execute<Reply>>): void;
  /** Sends the commands that wait now. */
  flush(): void;
  /** Whether a command has the writes of so many clients that their next ones wait for it. */
  isOfCrowd(command: AnyCommand): boolean;
}

/** What a replica lends to a combiner. */
export interface CombinerPorts<Reply> {
  readonly clock: Clock;
  /** Whether the voters are near. If not, waiting for an answer would add a long round trip. */
  readonly isNear: () => boolean;
  /** Brings a command into the log, here or through the leader. */
  readonly send: Execute<Reply>;
}

/** Gives each command an entry of its own. */
export function noCombiner<Reply>({ send }: CombinerPorts<Reply>): CommandCombiner<Reply> {
  return { waiting: 0, execute: send, flush: () => {}, isOfCrowd: () => false };
}

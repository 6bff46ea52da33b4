/**
 * How a front end connects programs to the cluster's messages. serving/messages implements this.
 */

import type { ErrorInfo } from '../../core/base/errors.ts';
import type { Writable } from '../../core/wire/protobuf.ts';
import type { Tags } from '../../core/wire/status/tags.ts';
import type {
  JoinRequest_Broke,
  JoinResponse_Event,
  Workload,
} from '../../proto/generated/quorate/v1/quorate.ts';
import type { MemberChanges } from '../proto/client/member-events.ts';
import type { Message } from './messages/envelope-codec.ts';
import type { ProgramEntry } from './messages/program-notices.ts';

/** Something that a server tells a program. */
export type ProgramEvent = NonNullable<Writable<JoinResponse_Event>['event']>;

/** A program that connects. A server's own program needs no name. */
export type NewProgram = Pick<ProgramEntry, 'name' | 'epoch' | 'startedAt' | 'kind' | 'user'> & {
  readonly tags: Tags;
  /** Whether it still has a connection that works. @default false */
  readonly isMove?: boolean;
};

/** The connection to a program. */
export interface ProgramLink {
  /** Whether the program must read before it gets more. `drained` of its attachment ends that. */
  isFull(): boolean;
  /** All bytes that have come from the program, also those of a step that is not complete. */
  receivedBytes(): number;
  send(event: ProgramEvent): void;
  /** Whether the program may get the messages of a topic. */
  mayHandle(topic: string): boolean;
  close(error: ErrorInfo): void;
}

/** The changes of the members for one reader. */
export interface MemberFeed {
  /** What has changed since the last call, or at first all; null: nothing.
   * @param seesPrograms with false, the reader gets the servers as if there were no programs */
  take(seesPrograms: boolean): MemberChanges | null;
  stop(): void;
}

/** What a program reports about its own limits. `errors` and `dropped` are new since the last. */
export interface ProgramReport {
  readonly errors: number;
  readonly dropped: number;
  readonly handlerBytes: number;
  readonly openCalls: number;
  /** Missing for a program of 0.3.0. */
  readonly workload?: Workload | null;
}

/** A program that is connected to this server, with what it has last reported. */
export interface ProgramWorkload {
  readonly name: string;
  readonly user: string;
  readonly workload: Workload;
}

/** One connection of a program. `JoinRequest` in quorate.proto explains the methods. */
export interface AttachedProgram {
  /** Notes that the program does not hang. */
  heard(report?: ProgramReport): void;
  setTopic(topic: string, isHandled: boolean): void;
  setTags(tags: Tags): void;
  /** Changes the user, which happens when authentication is turned on or off. */
  setUser(user: string | undefined): void;
  send(message: Omit<Message, 'sender' | 'user' | 'to'>, to: string): void;
  flush(id: number): void;
  end(id: number, isLeaving: boolean): void;
  broke(lost: JoinRequest_Broke): void;
  /** Tells the program that it may have missed broadcasts. */
  gap(): void;
  drained(): void;
  /** Called when the connection has ended. */
  closed(): void;
}

/** The programs of a cluster, and their messages. All of it works without a leader. */
export interface ProgramsApi {
  /** @returns the error if this server takes no such program now */
  attach(program: NewProgram, link: ProgramLink): AttachedProgram | ErrorInfo;
  /** Follows servers and programs. @param wake called when the feed may have something */
  watch(wake: () => void): MemberFeed;
  /** The programs at this server that report their work. */
  workloads(): readonly ProgramWorkload[];
}

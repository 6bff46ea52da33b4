/**
 * The rules by which a program begins on a line, moves to the next, and leaves. An event goes in,
 * and the next state and effects come out; lines.ts carries them out. A move has three steps: the
 * next line gets the topics, and all servers confirm that; the current line is read to its end;
 * then the next line is read. So a move loses nothing and keeps the order, and only copies must be
 * dropped. Source: docs/adr/0002.
 *
 * Invariants: every event is valid in every state. When a line ends in any other way than by a
 * move, the program and its receivers are told, before any later message.
 */

import type { ErrorCode } from '../../../core/base/errors.ts';

/** The lines that a program has. `current` carries its messages, and `next` is being prepared. */
export type Stage<Line> =
  | { readonly name: 'searching' | 'left'; readonly current?: never; readonly next?: never }
  | { readonly name: 'joining'; readonly current?: never; readonly next: Line }
  | { readonly name: 'serving' | 'leaving'; readonly current: Line; readonly next?: never }
  /** While `draining`, the current line has been told to end, and new messages wait. */
  | { readonly name: 'overlapping' | 'draining'; readonly current: Line; readonly next: Line };

/** Which kinds of messages may have been lost. */
export interface Loss {
  readonly calls: boolean;
  readonly broadcasts: boolean;
}

/** All that the rules remember. */
export interface MoveState<Line> {
  readonly stage: Stage<Line>;
  /** The number of lines so far. Servers show a program as its newest line has it. */
  readonly epoch: number;
  /** What former lines may have lost, until the next line reports that. */
  readonly loss: Loss;
  /** Whether the end of the current line could lose a broadcast, or the report of such a loss. */
  readonly hasBroadcast: boolean;
  /** Whether the current line has failed its last test of life. */
  readonly isStalled: boolean;
}

/** What can happen to a program's lines. */
export type MoveEvent<Line> =
  /** The link has found a server. */
  | { readonly type: 'offered'; readonly line: Line }
  /** The server has answered `introduce` or `finish`. `code` is that of its error. */
  | { readonly type: 'confirmed'; readonly line: Line; readonly code: ErrorCode | null }
  | { readonly type: 'ended'; readonly line: Line }
  | { readonly type: 'tested'; readonly isStalled: boolean }
  | { readonly type: 'broadcastSent' | 'leaveAsked' | 'stopped' };

/** What the rules ask for, in this order. */
export type MoveEffect<Line> =
  /** Describe the program to the server, and ask it to confirm when all servers know. */
  | { readonly type: 'introduce'; readonly line: Line; epoch: number; isMove: boolean }
  /** Ask the server to confirm after its last message. */
  | { readonly type: 'finish'; readonly line: Line; readonly isLeaving: boolean }
  /** Fail the calls that have left, because no answer may come. */
  | { readonly type: 'failSent' }
  /** Report the loss on this line, and read it from now on. Close `former`. */
  | { readonly type: 'use'; readonly line: Line; former: Line | undefined; loss: Loss }
  | { readonly type: 'close'; readonly line: Line }
  /** The program has no line, and gets none. */
  | { readonly type: 'stop' };

/** The result of one event. */
export type MoveStep<Line> = readonly [MoveState<Line>, ...MoveEffect<Line>[]];

const noLoss: Loss = { calls: false, broadcasts: false };

/** The state of a program that has had no line yet. */
export const firstState: MoveState<never> = {
  stage: { name: 'searching' },
  epoch: 0,
  loss: noLoss,
  hasBroadcast: false,
  isStalled: false,
};

/** Applies one event. An event of a line that is neither current nor next changes nothing. */
export function stepOf<Line>(state: MoveState<Line>, event: MoveEvent<Line>): MoveStep<Line> {
  const { current, next } = state.stage;
  switch (event.type) {
    case 'offered':
      return offered(state, event.line);
    case 'confirmed':
      if (event.line === next) return nextConfirmed(state, event.line);
      return event.line === current ? currentConfirmed(state, event.code) : [state];
    case 'ended':
      if (event.line === next) return nextEnded(state);
      return event.line === current ? currentLost(state) : [state];
    case 'tested':
      return tested({ ...state, isStalled: event.isStalled && current !== undefined });
    case 'broadcastSent':
      return [{ ...state, hasBroadcast: true }];
    case 'leaveAsked':
      return leaveAsked(state);
    case 'stopped':
      return stop(state);
  }
}

function offered<Line>(state: MoveState<Line>, line: Line): MoveStep<Line> {
  const { name, current } = state.stage;
  if (name !== 'searching' && name !== 'serving') return [state, { type: 'close', line }];
  const stage: Stage<Line> =
    current === undefined
      ? { name: 'joining', next: line }
      : { name: 'overlapping', current, next: line };
  const epoch = state.epoch + 1;
  const isMove = current !== undefined && !state.isStalled;
  return [
    { ...state, stage, epoch },
    { type: 'introduce', line, epoch, isMove },
  ];
}

function nextConfirmed<Line>(state: MoveState<Line>, next: Line): MoveStep<Line> {
  const { stage } = state;
  if (stage.name === 'joining') return use(state, next);
  if (stage.name !== 'overlapping') return [state];
  const draining = { ...state, stage: { ...stage, name: 'draining' } } as const;
  if (state.isStalled) return currentLost(draining);
  return [draining, { type: 'finish', line: stage.current, isLeaving: false }];
}

/** With UNREACHABLE, the server has left out a server that has failed. That concerns only
 * broadcasts, because calls to such a server were refused. */
function currentConfirmed<Line>(state: MoveState<Line>, code: ErrorCode | null): MoveStep<Line> {
  const { stage, loss, hasBroadcast } = state;
  if (stage.name === 'leaving') return stop(state);
  if (stage.name !== 'draining') return [state];
  if (code === null) return use(state, stage.next);
  if (code !== 'UNREACHABLE') return currentLost(state);
  const broadcasts = loss.broadcasts || hasBroadcast;
  return use({ ...state, loss: { ...loss, broadcasts } }, stage.next);
}

function nextEnded<Line>(state: MoveState<Line>): MoveStep<Line> {
  const { name, current } = state.stage;
  if (current === undefined) return [{ ...state, stage: { name: 'searching' } }];
  const alone = { ...state, stage: { name: 'serving', current } } as const;
  // A line that has been told to end misses what comes from then on.
  return name === 'draining' ? currentLost(alone) : [alone];
}

/** A stalled line serves until another is ready, because it may recover. But nobody waits for its
 * last message. */
function tested<Line>(state: MoveState<Line>): MoveStep<Line> {
  const isAwaited = state.stage.name === 'draining' || state.stage.name === 'leaving';
  return state.isStalled && isAwaited ? currentLost(state) : [state];
}

/** Gives up the current line, with what was on its way in both directions. */
function currentLost<Line>(state: MoveState<Line>): MoveStep<Line> {
  const { name, current, next } = state.stage;
  if (current === undefined) return [state];
  if (name === 'leaving') return stop(state);
  const loss = { calls: true, broadcasts: state.loss.broadcasts || state.hasBroadcast };
  if (name === 'draining') {
    const [after, ...effects] = use({ ...state, loss }, next);
    return [after, { type: 'failSent' }, ...effects];
  }
  const stage: Stage<Line> = next === undefined ? { name: 'searching' } : { name: 'joining', next };
  const after = { ...state, stage, loss, hasBroadcast: false, isStalled: false };
  return [after, { type: 'failSent' }, { type: 'close', line: current }];
}

function use<Line>({ stage, epoch, loss }: MoveState<Line>, line: Line): MoveStep<Line> {
  const serving = { name: 'serving', current: line } as const;
  return [
    { stage: serving, epoch, loss: noLoss, hasBroadcast: loss.broadcasts, isStalled: false },
    { type: 'use', line, former: stage.current, loss },
  ];
}

function leaveAsked<Line>(state: MoveState<Line>): MoveStep<Line> {
  const { name, current, next } = state.stage;
  if (name === 'leaving') return [state];
  if (current === undefined || name === 'draining') return stop(state);
  const leaving = { ...state, stage: { name: 'leaving', current } } as const;
  return [leaving, ...closeAll([next]), { type: 'finish', line: current, isLeaving: true }];
}

function stop<Line>(state: MoveState<Line>): MoveStep<Line> {
  const { name, current, next } = state.stage;
  if (name === 'left') return [state];
  return [{ ...state, stage: { name: 'left' } }, ...closeAll([next, current]), { type: 'stop' }];
}

function closeAll<Line>(lines: readonly (Line | undefined)[]): MoveEffect<Line>[] {
  return lines.flatMap((line) => (line === undefined ? [] : [{ type: 'close', line } as const]));
}

/**
 * The rules of a program's move, in every order of events on up to four lines.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  firstState,
  type MoveEffect,
  type MoveEvent,
  type MoveState,
  stepOf,
} from '../../../../src/service/client/fleet/move.ts';

type Event = MoveEvent<number>;

const offered = (line: number): Event => ({ type: 'offered', line });
const confirmed = (line: number, code: 'TIMEOUT' | 'UNREACHABLE' | null = null): Event => {
  return { type: 'confirmed', line, code };
};
const ended = (line: number): Event => ({ type: 'ended', line });
const stalled: Event = { type: 'tested', isStalled: true };
const broadcast: Event = { type: 'broadcastSent' };

/** The effects of the last event. Before the events, line 1 serves. */
function lastEffects(...events: readonly Event[]): readonly MoveEffect<number>[] {
  let state: MoveState<number> = firstState;
  let effects: MoveEffect<number>[] = [];
  for (const event of [offered(1), confirmed(1), ...events]) {
    [state, ...effects] = stepOf(state, event);
  }
  return effects;
}

const draining = [broadcast, offered(2), confirmed(2)];
const failSent = { type: 'failSent' };
const use = (calls: boolean, broadcasts: boolean) => {
  return { type: 'use', line: 2, former: 1, loss: { calls, broadcasts } };
};

const rows: Record<string, readonly [readonly Event[], readonly object[]]> = {
  'a move loses nothing': [[...draining, confirmed(1)], [use(false, false)]],
  'a failed server may have missed only broadcasts': [
    [...draining, confirmed(1, 'UNREACHABLE')],
    [use(false, true)],
  ],
  'a late server may have missed anything': [
    [...draining, confirmed(1, 'TIMEOUT')],
    [failSent, use(true, true)],
  ],
  'a stalled line serves while there is no other': [[stalled], []],
  'nobody waits for the end of a stalled line': [
    [stalled, offered(2), confirmed(2)],
    [failSent, use(true, false)],
  ],
  'a move that breaks off early costs nothing': [[offered(2), ended(2)], []],
  'a line that was told to end does not serve again': [
    [...draining, ended(2)],
    [failSent, { type: 'close', line: 1 }],
  ],
};

for (const [name, [events, effects]] of Object.entries(rows)) {
  test(name, () => assert.equal(lastEffects(...events), effects));
}

/** A state, with what its effects have done so far. */
interface Reached {
  readonly state: MoveState<number>;
  /** The lines that have neither ended nor been closed, and the number of the last line. */
  readonly open: readonly number[];
  readonly last: number;
  /** Whether calls may have been lost, and no line has reported that yet. */
  readonly owesLoss: boolean;
}

function eventsAfter(last: number): readonly Event[] {
  const lines = Array.from({ length: last }, (_, at) => at + 1);
  return [
    ...(last < 4 ? [offered(last + 1)] : []),
    ...lines.flatMap((line) => [ended(line), confirmed(line), confirmed(line, 'TIMEOUT')]),
    ...[stalled, broadcast],
    ...([
      { type: 'tested', isStalled: false },
      { type: 'leaveAsked' },
      { type: 'stopped' },
    ] as const),
  ];
}

/** Applies an event, and checks its effects. */
function after(before: Reached, event: Event): Reached {
  const [state, ...effects] = stepOf(before.state, event);
  const what = JSON.stringify([before, event]);
  const open = new Set(before.open);
  let { owesLoss, last } = before;
  if (event.type === 'offered') open.add(++last);
  if (event.type === 'ended') {
    open.delete(event.line);
    owesLoss ||= event.line === before.state.stage.current;
  }
  for (const effect of effects) {
    if (effect.type === 'failSent') owesLoss = true;
    else if (effect.type === 'close') open.delete(effect.line);
    else if (effect.type !== 'stop') assert.ok(open.has(effect.line), what);
    if (effect.type !== 'use') continue;
    assert.is(effect.loss.calls, owesLoss, what);
    open.delete(effect.former ?? 0);
    owesLoss = false;
  }
  assert.equal([...open], [state.stage.current ?? [], state.stage.next ?? []].flat(), what);
  return { state, open: [...open], last, owesLoss };
}

test('in any order of events, no line stays open or is used late, and each loss is told', () => {
  const first: Reached = { state: firstState, open: [], last: 0, owesLoss: false };
  const all = new Map([['', first]]);
  for (const reached of all.values()) {
    for (const event of eventsAfter(reached.last)) {
      const next = after(reached, event);
      all.getOrInsert(JSON.stringify(next), next);
    }
  }
  assert.is(new Set(all.values().map(({ state }) => state.stage.name)).size, 7);
});

test.run();

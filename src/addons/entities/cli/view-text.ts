/**
 * The view of an entity for people. What may be wrong comes first, because the storage may be long.
 */

import { inspect } from 'node:util';
import { printable } from '../../../core/base/text/one-line.ts';
import { durationText } from '../../../core/base/text/units.ts';
import type {
  EntityActivity,
  EntityFailure,
  EntityRun,
  EntityTimer,
  EntityView,
} from '../entity-view-shapes.ts';
import { holderCommand, holderText } from '../view/holder-text.ts';

/** The width of the labels, columns. */
const labelWidth = 12;

/** A label, and its lines. Without lines, it is left out. */
type Section = readonly [label: string, lines: readonly string[]];

/** The lines of a view. @param now milliseconds since 1970 */
export function viewText(view: EntityView, now: number): string {
  const { owner, shard, activity, warning, alarm, lastError, storage } = view;
  const values = Array.from(storage, ([key, value]) => `${printable(key)} = ${valueText(value)}`);
  const isUnused = alarm === null && view.sendCount + view.damagedKeys.length === 0;
  const empty = isUnused ? 'nothing is stored under this id' : 'empty';
  const sections: Section[] = [
    ['owner', [`${owner === null ? 'none' : printable(owner)} (shard ${shard})`]],
    ['warning', owner === null || warning === null ? [] : [warning]],
    ...(activity === null ? [] : activitySections(activity)),
    ['alarm', [alarm === null ? 'none' : timerText(alarm, now)]],
    ['sends to it', sendLines(view, now)],
    ['last error', lastError === null ? [] : errorLines(lastError, view.hasRecovered, now)],
    ['damaged', view.damagedKeys.map((key) => `the key ${printable(key)} cannot be decoded`)],
    ['storage', values.length === 0 ? [empty] : values],
  ];
  return sections
    .filter(([, lines]) => lines.length > 0)
    .map(([label, lines]) => {
      const text = lines.join('\n').replaceAll('\n', `\n${' '.repeat(labelWidth + 1)}`);
      return `${label.padEnd(labelWidth)} ${text}`;
    })
    .join('\n');
}

/** Names a run, and says how old it is. */
export function runText({ kind, method, ageMillis }: EntityRun): string {
  const task = method === null ? 'the alarm' : `the ${kind} of "${printable(method)}"`;
  return `${task}, which began ${durationText(ageMillis)} ago`;
}

/** A number, and a noun whose plural ends in s. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

function activitySections(activity: EntityActivity): Section[] {
  const { isLoaded, running, heldMillis, heldBy, waiting } = activity;
  const awaited = (running?.awaits ?? []).map(({ set, id, method }) =>
    printable(`it awaits "${method}" of "${id}" of "${set}"`),
  );
  const held = heldBy && [
    printable(`for ${durationText(heldMillis ?? 0)}, by ${holderText(heldBy)}`),
    `see: ${holderCommand('show', heldBy)}`,
  ];
  return [
    ['loaded', [isLoaded ? 'yes' : 'no']],
    ['running', running === null ? ['nothing'] : [runText(running), ...awaited]],
    ['held', held ?? []],
    ['waiting', waiting.map(({ method, calls }) => `${counted(calls, 'call')} of "${method}"`)],
  ];
}

function sendLines({ sends, sendCount }: EntityView, now: number): string[] {
  const lines = sends.flatMap((send) => {
    const argument = send.argument === undefined ? '' : valueText(send.argument);
    const line = `${printable(send.method)}(${argument}): ${timerText(send, now)}`;
    return send.error === null ? [line] : [line, `  ${send.error.message}`];
  });
  if (sendCount > sends.length) lines.push(`and ${sendCount - sends.length} more`);
  return lines.length === 0 ? ['none'] : lines;
}

function timerText({ at, failures, isHeldBack }: EntityTimer, now: number): string {
  const parts = [at === null ? 'due' : `due ${timeText(at, now)}`];
  if (failures > 0) parts.push(`has failed ${counted(failures, 'time')}`);
  if (isHeldBack) parts.push('is held back, because it has crashed hosts');
  return parts.join('; ');
}

function errorLines(error: EntityFailure, hasRecovered: boolean, now: number): string[] {
  const { at, message, stack } = error;
  const when = timeText(at, now) + (hasRecovered ? '; a later run has succeeded' : '');
  return [when, message, ...(stack === null ? [] : [stack])];
}

function timeText(at: number, now: number): string {
  const distance = durationText(Math.abs(at - now));
  return `${at > now ? `in ${distance}` : `${distance} ago`} (${new Date(at).toJSON()})`;
}

/** Long texts and lists are shortened. `--json` has all of them. */
function valueText(value: unknown): string {
  return inspect(value, { depth: null, breakLength: 100 - labelWidth, maxStringLength: 1000 });
}

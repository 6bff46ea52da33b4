/**
 * Draws the members of the cluster on a circle, with a band behind the members of each zone. Lines
 * lead from the leader to the other members, and arrows from a member to a member that it suspects.
 */

import type { VNode } from 'preact';
import { isAble, troubleOf } from '../../../core/wire/status/fit-members.ts';
import type { Tone } from './parts.tsx';
import type { Overview } from './server.ts';

/** The status of the cluster. */
export type ClusterStatus = Overview['status'];

/** The status of one member of the cluster. */
export type MemberStatus = ClusterStatus['members'][number];

/** The members that share one symbol in the picture. The symbol shows the state of the first
 * member. */
type Group = readonly [MemberStatus, ...MemberStatus[]];

/** Beyond this number of symbols, the picture has no space for their names. */
const namedMax = 13;

const [width, height, circle] = [520, 384, 118];

interface Point {
  readonly x: number;
  readonly y: number;
}

/** The troubles that are not shown as warnings. */
const tones: Readonly<Record<string, Tone>> = {
  alive: 'good',
  dead: 'bad',
  ...{ stopped: 'plain', drained: 'plain', unknown: 'plain' },
};

/** A member's health, as the properties of a `Badge`. */
export function healthOf(member: MemberStatus): { tone: Tone; children: string } {
  const word = troubleOf(member) ?? 'alive';
  return {
    tone: tones[word] ?? 'warn',
    children: word === 'full' || word === 'slow' ? `disk ${word}` : word,
  };
}

/** A member's role as shown: `leader`, or else its role in the configuration. */
export function roleOf({ memberId, role }: MemberStatus, { leader }: ClusterStatus): string {
  return memberId === leader?.memberId ? 'leader' : role;
}

/** Groups the members into the symbols of the picture, sorted by zone. If there are too many
 * members, the read replicas of a zone share one symbol. */
function groupsOf(members: readonly MemberStatus[]): readonly Group[] {
  const groups = new Map<unknown, Group>();
  for (const member of members) {
    const key = member.role === 'replica' && members.length > namedMax ? member.zone : member;
    const group = groups.get(key);
    groups.set(
      key,
      group && isAble(member, 'serve') ? [...group, member] : [member, ...(group ?? [])],
    );
  }
  return [...groups.values()].sort(([a], [b]) => (a.zone ?? '').localeCompare(b.zone ?? ''));
}

/**
 * The coordinates of a position on the circle of `count` symbols.
 * @param at the index of the symbol; a fraction lies between two symbols
 * @param share the distance from the centre, as a share of the circle's radius
 */
function pointOf(at: number, count: number, share = 1): Point {
  const angle = (2 * Math.PI * at) / count - (count === 2 ? Math.PI : Math.PI / 2);
  const distance = count === 1 ? circle * (share - 1) : circle * share;
  return { x: 1.2 * distance * Math.cos(angle), y: distance * Math.sin(angle) };
}

/** The SVG picture of the cluster's members. The table of members has the same facts as text. */
export function ClusterPicture({ view: { status, peers } }: { readonly view: Overview }): VNode {
  const groups = groupsOf(status.members);
  const radius = Math.max(3, Math.min(22, 260 / Math.max(1, groups.length)));
  const indexOf = (which: (member: MemberStatus) => boolean): number =>
    groups.findLastIndex((group) => group.some(which));
  const point = (at: number): Point => pointOf(at, groups.length);
  const leading = indexOf(({ memberId }) => memberId === status.leader?.memberId);
  const suspicions = peers.flatMap(({ memberId, suspectedBy }) => {
    const to = indexOf((member) => member.memberId === memberId);
    return suspectedBy
      .map((by) => indexOf(({ name }) => name === by))
      .filter((at) => at >= 0 && at !== to)
      .map((at) => pathOf(point(at), point(to), radius + 7, 26));
  });
  const zones = groups.map(([{ zone }]) => zone);
  const label = groups.map((group) => descriptionOf(group, status)).join('; ');
  return (
    <figure class="picture">
      <svg
        viewBox={`${-width / 2} ${-height / 2} ${width} ${height}`}
        role="img"
        aria-label={label || 'No members'}
      >
        <marker
          id="arrow"
          viewBox="0 0 8 8"
          refX="6"
          refY="4"
          markerWidth="6"
          markerHeight="6"
          orient="auto"
        >
          <path d="M0 0 8 4 0 8z" />
        </marker>
        {groups.map(
          ([member], at) =>
            leading >= 0 &&
            at !== leading && (
              <path
                key={member.memberId}
                class={`link ${member.health === 'alive' ? '' : 'broken'}`}
                d={pathOf(point(leading), point(at), radius + 5, 0)}
              />
            ),
        )}
        {[...new Set(zones)].map(
          (zone) => zone && <Zone key={zone} {...{ zone, zones, radius }} />,
        )}
        {[...new Set(suspicions)].map((path) => (
          <path key={path} class="suspicion" d={path} marker-end="url(#arrow)" />
        ))}
        {groups.map((group, at) => (
          <Server
            key={group[0].memberId}
            {...{ group, status, radius }}
            at={point(at)}
            isNamed={groups.length <= namedMax}
          />
        ))}
      </svg>
      <figcaption>
        <span class="legend link">replicates to</span>
        <span class="legend suspicion">suspects</span>
        <span class="legend hollow">has no vote</span>
      </figcaption>
    </figure>
  );
}

/**
 * The band behind the members of a zone, with the zone's name along its inner side.
 * @param props.zones the zone of each symbol, in the order of the circle
 */
function Zone(props: { zone: string; zones: readonly (string | null)[]; radius: number }) {
  const { zone, zones, radius } = props;
  const [first, last] = [zones.indexOf(zone), zones.lastIndexOf(zone)];
  const points = zones.map((_, at) => pointOf(at, zones.length)).slice(first, last + 1);
  const arcs = points.map(({ x, y }) => `${x} ${y}`).join(`A${1.2 * circle} ${circle} 0 0 1 `);
  const { x, y } = pointOf((first + last) / 2, zones.length, 0.66);
  const degrees = (Math.atan(-x / 1.2 ** 2 / y) * 180) / Math.PI;
  // About 66 letters fit around the inner side of the circle, and each zone gets its share.
  const letters = Math.min(13, Math.floor((66 * points.length) / zones.length));
  return (
    <g class="zone">
      <path d={`M${arcs}h0`} stroke-width={2 * radius + 16} />
      <text transform={`translate(${x} ${y}) rotate(${degrees})`}>
        {shortened(zone.length > 3 ? zone : `zone ${zone}`, Math.max(6, letters))}
      </text>
    </g>
  );
}

function shortened(name: string, letters: number): string {
  const half = Math.floor((letters - 1) / 2);
  return name.length > letters ? `${name.slice(0, half)}…${name.slice(-half)}` : name;
}

/** The name of a symbol, and its state, such as `50 replicas` and `2 dead`. */
function labelsOf(group: Group): readonly [string, string] {
  const state = healthOf(group[0]).children;
  if (group.length === 1) return [group[0].name, state];
  const alike = group.filter((member) => healthOf(member).children === state);
  return [`${group.length} replicas`, `${alike.length} ${state}`];
}

function descriptionOf(group: Group, status: ClusterStatus): string {
  const [[name, state], [member]] = [labelsOf(group), group];
  const zone = member.zone === null ? '' : `, zone ${member.zone}`;
  return `${name}: ${roleOf(member, status)}, ${state}${zone}`;
}

interface ServerProps {
  readonly group: Group;
  readonly status: ClusterStatus;
  readonly at: Point;
  readonly radius: number;
  readonly isNamed: boolean;
}

function Server({ group, status, at, radius, isNamed }: ServerProps) {
  const [[member], [name, state]] = [group, labelsOf(group)];
  const role = roleOf(member, status);
  const health = healthOf(member);
  const isWell = health.tone === 'good';
  const plainSign = signs[member.health === 'alive' ? 'unhealthy' : 'suspect'];
  const sign = (isWell && signs[role]) || signs[health.children] || plainSign;
  // A label is on the outer side of its server, where no line passes.
  const isBeside = Math.abs(at.x) > 100;
  const x = isBeside ? Math.sign(at.x) * (radius + 12) : 0;
  const y = isBeside ? -2 : at.y < -1 ? -radius - 26 : radius + 20;
  return (
    <g
      class={`server ${health.tone} ${role}`}
      style={{ transform: `translate(${at.x}px, ${at.y}px)` }}
    >
      <title>{descriptionOf(group, status)}</title>
      <circle r={radius} />
      <path d={sign} transform={`scale(${radius / 22})`} />
      {isNamed && (
        <text x={x} y={y} text-anchor={isBeside ? (x > 0 ? 'start' : 'end') : 'middle'}>
          {shortened(name, 13)}
          <tspan x={x} dy="1.25em">
            {isWell && group.length === 1 ? role : state}
          </tspan>
        </text>
      )}
    </g>
  );
}

/** The SVG path of the icon in a member's symbol, by the member's role or health. */
const signs: Readonly<Record<string, string>> = {
  leader: 'M-8 6-9-5-4 0 0-7 4 0 9-5 8 6z',
  replica: 'M-9 0Q0-11 9 0 0 11-9 0zM0 0h.1',
  alive: 'M-7 0-2 5 7-5',
  unhealthy: 'M0-8V2M0 8h.1',
  drained: 'M-4-6V6M4-6V6',
  dead: 'M-6-6 6 6M6-6-6 6',
  suspect: 'M-7 0h.1M0 0h.1M7 0h.1',
};

/** The SVG path of a line between two servers, which leaves a `gap` at each end, and curves to one
 * side by `bend`. */
function pathOf(from: Point, to: Point, gap: number, bend: number): string {
  const length = Math.hypot(to.x - from.x, to.y - from.y) || 1;
  const [dx, dy] = [(to.x - from.x) / length, (to.y - from.y) / length];
  const side = bend / 4;
  const middle = `${(from.x + to.x) / 2 - dy * bend} ${(from.y + to.y) / 2 + dx * bend}`;
  const end = ({ x, y }: Point, along: number) =>
    `${x + dx * along - dy * side} ${y + dy * along + dx * side}`;
  return `M${end(from, gap)}Q${middle} ${end(to, -gap)}`;
}

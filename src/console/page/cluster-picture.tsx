/**
 * Draws the members on a circle. Lines lead from the leader to the others, and arrows from a member
 * to one that it suspects.
 */

import type { VNode } from 'preact';
import type { Tone } from './parts.js';
import type { Overview } from './server.js';

/** The status of the cluster. */
export type ClusterStatus = Overview['status'];

/** One of its members. */
export type MemberStatus = ClusterStatus['members'][number];

/** Beyond this number of members there is no space for their names. */
const namedMax = 12;

const [width, height, circle] = [520, 384, 118];

interface Point {
  readonly x: number;
  readonly y: number;
}

const tones: Readonly<Record<string, Tone>> = { alive: 'good', suspect: 'warn', dead: 'bad' };

/** A member's health, as the properties of a `Badge`. */
export function healthOf({ health }: MemberStatus): { tone: Tone; children: string } {
  return { tone: tones[health] ?? 'plain', children: health === 'left' ? 'stopped' : health };
}

/** `leader`, or the role in the configuration. */
export function roleOf({ memberId, role }: MemberStatus, { leader }: ClusterStatus): string {
  return memberId === leader?.memberId ? 'leader' : role;
}

/** The picture. The table of members has the same facts as text. */
export function ClusterPicture({ view: { status, peers } }: { readonly view: Overview }): VNode {
  const { members, leader } = status;
  const radius = Math.max(3, Math.min(22, 260 / Math.max(1, members.length)));
  const pointOf = (at: number): Point => {
    const angle =
      (2 * Math.PI * at) / members.length - (members.length === 2 ? Math.PI : Math.PI / 2);
    const distance = members.length === 1 ? 0 : circle;
    return { x: 1.2 * distance * Math.cos(angle), y: distance * Math.sin(angle) };
  };
  const leading = members.findIndex(({ memberId }) => memberId === leader?.memberId);
  const suspicions = peers.flatMap(({ memberId, suspectedBy }) => {
    const to = members.findIndex((member) => member.memberId === memberId);
    const from = suspectedBy.map((by) => members.findLastIndex(({ name }) => name === by));
    return from
      .filter((at) => at >= 0)
      .map((at) => pathOf(pointOf(at), pointOf(to), radius + 7, 26));
  });
  const label = members
    .map((one) => `${one.name}: ${roleOf(one, status)}, ${one.health}`)
    .join('; ');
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
        {members.map(
          (member, at) =>
            leading >= 0 &&
            at !== leading && (
              <path
                key={member.memberId}
                class={`link ${member.health === 'alive' ? '' : 'broken'}`}
                d={pathOf(pointOf(leading), pointOf(at), radius + 5, 0)}
              />
            ),
        )}
        {suspicions.map((path) => (
          <path key={path} class="suspicion" d={path} marker-end="url(#arrow)" />
        ))}
        {members.map((member, at) => (
          <Server
            key={member.memberId}
            member={member}
            status={status}
            at={pointOf(at)}
            radius={radius}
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

function Server(props: { member: MemberStatus; status: ClusterStatus; at: Point; radius: number }) {
  const { member, status, at, radius } = props;
  const role = roleOf(member, status);
  const health = healthOf(member);
  const isAlive = member.health === 'alive';
  const sign = isAlive
    ? signs[role === 'leader' ? 'leader' : 'alive']
    : signs[member.health === 'dead' ? 'dead' : 'unsure'];
  // A label is on the outer side of its server, where no line passes.
  const isBeside = Math.abs(at.x) > 100;
  const x = isBeside ? Math.sign(at.x) * (radius + 12) : 0;
  const y = isBeside ? -2 : at.y < -1 ? -radius - 26 : radius + 20;
  const name =
    member.name.length > 13 ? `${member.name.slice(0, 6)}…${member.name.slice(-6)}` : member.name;
  return (
    <g
      class={`server ${health.tone} ${role}`}
      style={{ transform: `translate(${at.x}px, ${at.y}px)` }}
    >
      <title>{member.name}</title>
      <circle r={radius} />
      <path d={sign} transform={`scale(${radius / 22})`} />
      {status.members.length <= namedMax && (
        <text x={x} y={y} text-anchor={isBeside ? (x > 0 ? 'start' : 'end') : 'middle'}>
          {name}
          <tspan x={x} dy="1.25em">
            {isAlive ? role : health.children}
          </tspan>
        </text>
      )}
    </g>
  );
}

const signs = {
  leader: 'M-8 6-9-5-4 0 0-7 4 0 9-5 8 6z',
  alive: 'M-7 0-2 5 7-5',
  dead: 'M-6-6 6 6M6-6-6 6',
  unsure: 'M-7 0h.1M0 0h.1M7 0h.1',
};

/** A line between two servers that leaves a gap at each, and bends to one side. */
function pathOf(from: Point, to: Point, gap: number, bend: number): string {
  const length = Math.hypot(to.x - from.x, to.y - from.y) || 1;
  const [dx, dy] = [(to.x - from.x) / length, (to.y - from.y) / length];
  const side = bend / 4;
  const middle = `${(from.x + to.x) / 2 - dy * bend} ${(from.y + to.y) / 2 + dx * bend}`;
  const end = ({ x, y }: Point, along: number) =>
    `${x + dx * along - dy * side} ${y + dy * along + dx * side}`;
  return `M${end(from, gap)}Q${middle} ${end(to, -gap)}`;
}

/**
 * The greeting of a server: what it tells anybody who asks, at its port and by mDNS. From it, a
 * client or a new server learns which of its account's secrets to use, or that it lacks one.
 *
 * Invariant: a greeting proves nothing. It can make its reader wait, warn, or try a secret, and
 * the handshake with that secret decides. It has no key, and nothing of the cluster's data.
 */

import * as v from 'valibot';

const nameSchema = v.pipe(v.string(), v.regex(/^[\w.-]{1,64}$/));

/** The fields of a greeting. */
export const greetingSchema = v.object({
  /** The server's name, the setting `id`. */
  name: nameSchema,
  /** `searching`: the server may create a cluster alone. `restored`: it may start one from a
   * backup. `gathering`: it may create one with others. `waiting`: it needs that of others. */
  state: v.picklist(['searching', 'restored', 'gathering', 'waiting', 'member']),
  /** The public ids of the keys of the server's secret; empty: it has no secret yet, or is open. */
  keys: v.array(v.pipe(v.string(), v.regex(/^[0-9a-f]{16}$/))),
  /** Whether the server runs without a secret. */
  isOpen: v.boolean(),
  /** The name of the server's cluster. It is left out where the greeting would be too long. */
  cluster: v.optional(nameSchema),
});

/** What a server says about itself to anybody. */
export type Greeting = v.InferOutput<typeof greetingSchema>;

/** What a greeting says about a server's secret. */
export type Keys = Pick<Greeting, 'keys' | 'isOpen'>;

/** A server whose greeting has arrived. */
export interface Neighbour {
  /** `host:port` */
  readonly address: string;
  readonly greeting: Greeting;
  readonly isOnThisHost: boolean;
  /** Whether the server has come to this server's port to say so. @default false */
  readonly hasKnocked?: boolean;
}

/** Whether two servers can connect, if their greetings are true. */
export function canConnect(one: Keys, other: Keys): boolean {
  return one.isOpen ? other.isOpen : one.keys.some((id) => other.keys.includes(id));
}

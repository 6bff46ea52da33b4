/**
 * Explains a refusal that concerns a set of entities. Its user has asked for a key or a topic, but
 * lacks `call` or `host`, so the message has the command that grants that.
 */

import { printable } from '../../../core/base/text/one-line.ts';
import { shellWord } from '../../../core/base/text/shell-word.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import { inSet, methodOfSend, methodOfTopic, operatorMark } from '../../model/entity-names.ts';
import type { Access, AuthState, User } from '../commands/auth-commands.ts';
import { shardsOfEntities } from './entity-grants.ts';

/** A longer name is not explained, because its text would be cut in the reply, bytes. */
const nameBytesMax = 4096;

/** The grant that would allow an access. */
interface Lack {
  readonly set: string;
  readonly access: 'call' | 'host';
  readonly method?: string | null;
  /** Whether callers and hosts both begin with this access, so that it may be either. */
  readonly mayHost?: boolean;
}

/** The message for a missing access; null: that does not concern entities. */
export function entityRefusal(name: string, state: AuthState, missing: Access): string | null {
  const { roles } = state.users.get(name) as User;
  const isHost = () =>
    roles.some((role) => state.roles.get(role)?.some(({ access }) => access === 'host'));
  const lack = lackOf(missing, isHost);
  if (lack === null) return null;
  const { set, access, method, mayHost } = lack;
  const role = roles.includes(name) ? name : (roles[0] ?? name);
  const commands = [
    ...(state.roles.get(role) ? [] : [['role', 'add', role]]),
    ...(roles.includes(role) ? [] : [['user', 'grant', name, role]]),
    [
      'role',
      'grant',
      role,
      access,
      set,
      '--on',
      'entities',
      ...(method ? ['--methods', method] : []),
    ],
  ];
  const line = commands.map((words) => `quorate ${words.map(shellWord).join(' ')}`).join(' && ');
  const verb = method ? `call "${method}" of` : mayHost ? 'use' : access;
  const refusal = `the user "${name}" may not ${verb} the entities "${set}"`;
  const what = mayHost ? 'all calls (for a host, write host instead of call)' : 'it';
  return printable(`${refusal}; to allow ${what}, run: ${line}`);
}

function lackOf(missing: Access, isHost: () => boolean): Lack | null {
  if (!('range' in missing) || missing.range.key.length > nameBytesMax) return null;
  const { space, key } = missing.range;
  const name = decodeUtf8(key) ?? '';
  const isShard = space === undefined && name.startsWith(shardsOfEntities);
  const isOperator = space === 'topics' && name.startsWith(operatorMark);
  const place = inSet(isShard || isOperator ? name.slice(name.indexOf('/') + 1) : name);
  if (place === null || (space !== undefined && space !== 'topics')) return null;
  const { set, rest } = place;
  const isRead = missing.access === 'read';
  if (isShard) return isRead ? { set, access: 'call', mayHost: true } : { set, access: 'host' };
  if (isRead || isOperator) return { set, access: 'host' };
  if (space === 'topics') return { set, access: 'call', method: methodOfTopic(rest) };
  const method = isHost() ? methodOfSend(rest) : null;
  return method === null ? { set, access: 'host' } : { set, access: 'call', method };
}

/**
 * Logs what an operator asks the console to change, and what was refused. The timeline shows both.
 *
 * Invariant: as everywhere in the log, there are no keys, values or passwords.
 */

import type { Log } from '../../../core/base/log.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import type { UnaryMethod } from '../../../service/api/grpc/methods.ts';

type Names = Readonly<Record<'name' | 'stream' | 'group' | 'text' | 'address' | 'set', string>>;

const counted = ({ length }: readonly unknown[], noun: string): string =>
  length === 1 ? `a ${noun}` : `${length} ${noun}s`;

/** The methods that change something. Each has the phrase that follows "An operator asked to". */
export const actions = {
  Txn: ({ success }: v1.TxnRequest) => `change ${counted(success, 'key')}`,
  EditZnodes: ({ edits }: v1.EditZnodesRequest) => `change ${counted(edits, 'znode')}`,
  DeleteStream: ({ stream }: Names) => `delete the stream ${stream}`,
  ChangeAuth: authPhrase,
  PauseGroup: ({ stream, group }: Names) => `pause the group ${group} of ${stream}`,
  ResumeGroup: ({ stream, group }: Names) => `resume the group ${group} of ${stream}`,
  ReleaseLock: ({ token }: v1.Fence) => `release the lock with the token ${token}`,
  CancelEntity: ({ set }: Names) => `cancel what an entity of ${set} runs`,
  RingEntity: ({ set, due }: Names & { readonly due: boolean }) =>
    `${due ? 'run what is due at' : 'ring'} an entity of ${set}`,
  ReloadEntity: ({ set }: Names) => `reload an entity of ${set}`,
  DeleteEntity: ({ set }: Names) => `delete an entity of ${set}`,
  TransferLeader: ({ name }: Names) => `make ${name || 'another server'} the leader`,
  RemoveMember: ({ name }: Names) => `remove ${name}`,
  Drain: ({ name }: Names) => `drain ${name}`,
  Undrain: ({ name }: Names) => `undrain ${name}`,
  SetPolicy: ({ text }: Names) => `set ${text}`,
  SaveBackup: () => 'save a backup',
  DisconnectClient: ({ address }: Names) => `disconnect ${address}`,
} satisfies Record<string, (request: never) => string>;

/** Such as `grant the role shop to ann`. */
function authPhrase({ change }: v1.ChangeAuthRequest): string {
  const name = change?.value;
  const { user, role }: { user?: string; role?: string } = Object(name);
  const phrases: Record<NonNullable<typeof change>['$case'], string> = {
    enable: 'turn authentication on',
    disable: 'turn authentication off',
    newKey: 'end all logins',
    addUser: `add the user ${user}`,
    deleteUser: `delete the user ${name}`,
    setPassword: `change the password of ${user}`,
    setLimits: `change the limits of ${user}`,
    addRole: `add the role ${name}`,
    deleteRole: `delete the role ${name}`,
    grantRole: `grant the role ${role} to ${user}`,
    revokeRole: `revoke the role ${role} from ${user}`,
    grantPermission: `grant a permission to the role ${role}`,
    revokePermission: `revoke a permission from the role ${role}`,
  };
  return change ? phrases[change.$case] : 'change users';
}

/** The most characters of a phrase. All settings of the policy together have fewer. */
const phraseCharsMax = 300;

/** Returns a method that also logs its requests and their failures. @param action in `actions` */
export function logged(method: UnaryMethod, action: string, log: Log): UnaryMethod {
  const handle: UnaryMethod['handle'] = (fields, call) => {
    const request = oneLine(actions[action as keyof typeof actions](fields), phraseCharsMax);
    const from = call.client.host;
    log.info({ action, request, from }, 'an operator uses the console');
    const failed = (error: string): void =>
      log.warn({ action, request, from, error }, 'a request from the console has failed');
    const [fail, reply] = [call.fail.bind(call), call.reply.bind(call)];
    call.fail = (error) => {
      // The errors about keys, znodes and entities may quote their names.
      const isPrivate = /^(?:Txn|EditZnodes|\w+Entity)$/.test(action);
      failed(isPrivate ? `the error is ${error.cause?.code}` : error.message);
      fail(error);
    };
    call.reply = (response) => {
      if (Object(response).succeeded === false) failed('a key was not as the operator had seen it');
      reply(response);
    };
    method.handle(fields, call);
  };
  return { ...method, handle };
}

/**
 * The view of users, roles and permissions. Each change explains its effect before it runs.
 */

import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { byteText, textBytes, utf8Text } from '../../../core/base/text/byte-text.ts';
import {
  type Names,
  namesOfRange,
  neededAccess,
  permissionKinds,
  rangeOfNames,
  validateNames,
} from '../../../service/state/commands/permission-names.ts';
import { Confirm, type Run } from './confirm.tsx';
import { Answer, Card, Choice, Empty, Field, Headline, Opens, ReadOnlyNote } from './parts.tsx';
import { call, type RequestOf, type ResponseOf, useLive } from './server.ts';
import { counted, shown, shownName } from './text.ts';

type Users = ResponseOf<'getUsers'>;
type User = Users['users'][number];
type Role = Users['roles'][number];
type Permission = Role['permissions'][number];

const accesses: Readonly<Record<string, string>> = {
  read: 'Read',
  write: 'Write',
  readWrite: 'Read and write',
  call: 'Call',
  host: 'Host',
};

/** The changes of users and roles that the view can make, each with the label of its button and the
 * message after its success. */
const changes = {
  addUser: ['Add', 'the user is added'],
  setPassword: ['Change', 'the password is changed'],
  deleteUser: ['Delete', 'the user is deleted'],
  grantRole: ['Grant', 'the role is granted'],
  revokeRole: ['Revoke', 'the role is revoked'],
  addRole: ['Add', 'the role is added'],
  deleteRole: ['Delete', 'the role is deleted'],
  grantPermission: ['Grant', 'the permission is granted'],
  revokePermission: ['Revoke', 'the permission is revoked'],
} as const;

type Change = Extract<RequestOf<'changeAuth'>['change'], { $case: keyof typeof changes }>;

const named = (name: string): string => shownName(utf8Text(name));

/** The console's view of users, roles and permissions. */
export function UsersView(): VNode {
  return (
    <>
      <Headline title="Users and roles">
        A user may do what its roles allow, on every server and with every protocol.
      </Headline>
      <ReadOnlyNote />
      <Answer to={useLive('getUsers')}>{(all) => <Lists all={all} />}</Answer>
    </>
  );
}

function Lists({ all }: { readonly all: Users }): VNode {
  return (
    <>
      {!all.isEnabled && (
        <p class="note warn">
          Authentication is off, so permissions have no effect yet. Turn it on with{' '}
          <code>quorate auth enable</code>.
        </p>
      )}
      <div class="columns">
        <Card title="Users" aside={<Opens dialog={<AddUser />}>Add a user…</Opens>}>
          {all.users.length === 0 && <Empty>There are no users.</Empty>}
          {all.users.map((user) => (
            <UserEntry key={user.name} user={user} all={all} />
          ))}
        </Card>
        <Card title="Roles" aside={<Opens dialog={<AddRole />}>Add a role…</Opens>}>
          {all.roles.length === 0 && <Empty>There are no roles besides root.</Empty>}
          {all.roles.map((role) => (
            <RoleEntry key={role.name} role={role} all={all} />
          ))}
        </Card>
      </div>
    </>
  );
}

/**
 * A dialog that confirms and makes one change of users or roles.
 * @param props.error why the input is invalid; if set, it is shown instead of making the change
 */
function Ask(
  props: Change & { title: string; error?: string | null; children: ComponentChildren },
) {
  const { $case, value, error } = props;
  const [verb, result] = changes[$case];
  const run: Run = async (signal) => {
    if (error) throw new Error(error);
    await call('changeAuth', { change: { $case, value } as Change }, signal);
    return result;
  };
  return <Confirm {...props} verb={verb} isDangerous={/Delete|Revoke/.test(verb)} run={run} />;
}

/** The entry of a user or a role in its list, with its buttons and its roles or permissions. */
function Entry(props: {
  name: string;
  about: string;
  buttons: VNode;
  children: ComponentChildren;
}) {
  return (
    <div class="entry">
      <div class="card-head">
        <div>
          <h3>{props.name}</h3>
          <small>{props.about}</small>
        </div>
        {props.buttons}
      </div>
      <ul class="grants">{props.children}</ul>
    </div>
  );
}

function UserEntry({ user: one, all }: { readonly user: User; readonly all: Users }): VNode {
  const { name: user, hasPassword, roles } = one;
  const name = named(user);
  const others = [...new Set([...all.roles.map((role) => role.name), 'root'])].filter(
    (role) => !roles.includes(role),
  );
  const isNeeded = all.isEnabled && user === 'root';
  const deletion = (
    <Ask title={`Delete ${name}?`} $case="deleteUser" value={user}>
      <p>Its logins and its open calls end at once. Its data stays.</p>
    </Ask>
  );
  const revocation = (role: string): VNode => (
    <Ask title={`Revoke ${named(role)}?`} $case="revokeRole" value={{ user, role }}>
      <p>{name} loses the permissions of this role at once, also in its open calls.</p>
    </Ask>
  );
  const buttons = (
    <div class="buttons">
      {others.length > 0 && (
        <Opens aria-label={`Grant a role to ${name}`} dialog={<GrantRole {...{ user, others }} />}>
          Grant…
        </Opens>
      )}
      {hasPassword && (
        <Opens aria-label={`Password of ${name}`} dialog={<SetPassword user={user} />}>
          Password…
        </Opens>
      )}
      {!isNeeded && (
        <Opens aria-label={`Delete the user ${name}`} dialog={deletion}>
          Delete…
        </Opens>
      )}
    </div>
  );
  return (
    <Entry
      name={name}
      about={hasPassword ? 'Has a password' : 'Logs in only by certificate'}
      buttons={buttons}
    >
      {roles.length === 0 && <li class="muted">No roles</li>}
      {roles.map((role) => (
        <li key={role}>
          {named(role)}
          {!(isNeeded && role === 'root') && (
            <Opens aria-label={`Revoke ${named(role)} from ${name}`} dialog={revocation(role)}>
              ×
            </Opens>
          )}
        </li>
      ))}
    </Entry>
  );
}

function RoleEntry({ role: one, all }: { readonly role: Role; readonly all: Users }): VNode {
  const { name: role, permissions } = one;
  const name = named(role);
  const users = counted(all.users.filter(({ roles }) => roles.includes(role)).length, 'user');
  const deletion = (
    <Ask title={`Delete ${name}?`} $case="deleteRole" value={role}>
      <p>The role has {users}. They lose its permissions at once, also in their open calls.</p>
    </Ask>
  );
  const revocation = (row: Permission): VNode => (
    <Ask
      title={`Revoke a permission from ${name}?`}
      $case="revokePermission"
      value={{ role, permission: withBytes(row) }}
    >
      <p class="mono">{permissionText(row)}</p>
      {row.space === 'entities' && !row.key.includes('//') && (
        <p>The role also loses its other permissions for exactly these entities.</p>
      )}
      <p>The role has {users}. They lose this permission at once, also in their open calls.</p>
    </Ask>
  );
  const grant = <GrantPermission role={role} />;
  const buttons = (
    <div class="buttons">
      {role !== 'root' && (
        <Opens aria-label={`Grant a permission to ${name}`} dialog={grant}>
          Grant…
        </Opens>
      )}
      {!(all.isEnabled && role === 'root') && (
        <Opens aria-label={`Delete the role ${name}`} dialog={deletion}>
          Delete…
        </Opens>
      )}
    </div>
  );
  return (
    <Entry name={name} about={users} buttons={buttons}>
      {role === 'root' && <li>Everything</li>}
      {role !== 'root' && permissions.length === 0 && <li class="muted">No permissions</li>}
      {permissions.map((row) => (
        <li key={JSON.stringify(row)}>
          {permissionText(row)}
          <Opens
            aria-label={`Revoke from ${name}: ${permissionText(row)}`}
            dialog={revocation(row)}
          >
            ×
          </Opens>
        </li>
      ))}
    </Entry>
  );
}

function withBytes({ key, end, ...rest }: Permission) {
  return { ...rest, key: textBytes(key), end: end === null ? null : textBytes(end) };
}

function isSameRange(...ranges: { key: Uint8Array; end: Uint8Array | null; space?: string }[]) {
  return new Set(ranges.map(({ key, end, space = '' }) => `${space} ${key} ${end}`)).size === 1;
}

/** Describes a permission in words, such as `Read keys that begin with “shop/”`. */
function permissionText(permission: Permission): string {
  const { access, key, end } = permission;
  const space = (permission.space || undefined) as never;
  const names = namesOfRange({ ...withBytes(permission), space });
  if (names !== null) return `${accesses[access]} ${namesText(names)}`;
  const until = end ? `up to, but not including, “${shown(end)}”` : 'on';
  return `${accesses[access]} ${permission.space || 'keys'} from “${shown(key)}” ${until}`;
}

function namesText({ on, name, isPrefix, method }: Names): string {
  const text = shown(byteText(name));
  if (method !== undefined) return `“${shown(utf8Text(method))}” of the entities “${text}”`;
  if (on === 'entities' && !isPrefix) return `the entities “${text}”`;
  if (!isPrefix) return `the ${on.slice(0, -1)} “${text}”`;
  return text === '' ? `all ${on}` : `${on} that begin with “${text}”`;
}

/** Makes a password of 128 random bits in hex, as `quorate user` does. */
function newPassword(): string {
  return crypto.getRandomValues(new Uint8Array(16)).toHex();
}

const validatePassword = (password: string | null): string | null =>
  password === '' ? 'the password is empty' : null;

function Password(props: { value: string; change: (value: string) => void }): VNode {
  return (
    <>
      <Field label="Password" {...props} />
      <p class="muted">Copy this random password now, or type another. Only its hash is stored.</p>
    </>
  );
}

function AddUser(): VNode {
  const [user, setUser] = useState('');
  const [password, setPassword] = useState(newPassword);
  const [login, setLogin] = useState<'password' | 'certificate'>('password');
  const value = { user: user.trim(), password: login === 'password' ? password : null };
  const options = { password: 'Password', certificate: 'Only a certificate' };
  return (
    <Ask title="Add a user" $case="addUser" value={value} error={validatePassword(value.password)}>
      <Field label="Name" value={user} change={setUser} isTrimmed />
      <Choice label="Login" options={options} value={login} choose={setLogin} />
      {login === 'password' ? (
        <Password value={password} change={setPassword} />
      ) : (
        <p class="muted">It logs in with a client certificate that has its name.</p>
      )}
      <p>The user has no permissions until you grant it a role.</p>
    </Ask>
  );
}

function SetPassword({ user }: { readonly user: string }): VNode {
  const [password, setPassword] = useState(newPassword);
  const [title, error] = [`Change the password of ${named(user)}?`, validatePassword(password)];
  return (
    <Ask title={title} $case="setPassword" value={{ user, password }} error={error}>
      <Password value={password} change={setPassword} />
      <p>All logins with the old password end at once. That may include this page.</p>
    </Ask>
  );
}

function GrantRole({ user, others }: { user: string; others: readonly string[] }): VNode {
  const [role, setRole] = useState('');
  const error = role === '' ? 'choose a role' : null;
  return (
    <Ask
      title={`Grant a role to ${named(user)}`}
      $case="grantRole"
      value={{ user, role }}
      error={error}
    >
      <Select label="Role" options={['', ...others]} value={role} choose={setRole} />
      <p>
        {role === 'root'
          ? 'The user may then do everything, also change all users.'
          : 'The user gets the permissions of this role at once.'}
      </p>
    </Ask>
  );
}

function AddRole(): VNode {
  const [role, setRole] = useState('');
  return (
    <Ask title="Add a role" $case="addRole" value={role.trim()}>
      <Field label="Name" value={role} change={setRole} isTrimmed />
      <p>The role allows nothing until you grant it a permission.</p>
    </Ask>
  );
}

/** The accesses that allow something for these names. Locks and the like are written only by those
 * who may also read them. */
function accessesFor(names: Names): typeof accesses {
  const known = neededAccess(rangeOfNames(names));
  const needed = known.length > 0 ? known : ['read', 'write'];
  const isBoth = needed.includes('read') && needed.includes('write');
  const isComposed = /locks|elections|shards|machines/.test(names.on);
  const isOffered = (access: string): boolean =>
    access === 'readWrite'
      ? isBoth
      : needed.includes(access) && !(isComposed && access === 'write');
  return Object.fromEntries(Object.entries(accesses).filter(([access]) => isOffered(access)));
}

function GrantPermission({ role }: { readonly role: string }): VNode {
  const [wanted, setAccess] = useState('read');
  const [on, setOn] = useState<Names['on']>('keys');
  const [match, setMatch] = useState<'prefix' | 'name' | 'all'>('prefix');
  const [text, setText] = useState('');
  const [method, setMethod] = useState('');
  const isAll = match === 'all';
  const isOneSet = on === 'entities' && match === 'name';
  const names = {
    on,
    name: textBytes(utf8Text(isAll ? '' : text)),
    isPrefix: match !== 'name',
    method: (isOneSet && method.trim()) || undefined,
  };
  const offered = accessesFor(names);
  const usual = on === 'entities' ? 'call' : Object.keys(offered).at(-1);
  const access = wanted in offered ? wanted : (usual ?? wanted);
  // A grant replaces the permission for the same names, so it must include what that one allows.
  const held = useLive('getUsers')
    .value?.roles.find(({ name }) => name === role)
    ?.permissions.find((one) => isSameRange(withBytes(one), rangeOfNames(names)))?.access;
  const both = held === undefined || held === access || on === 'entities' ? access : 'readWrite';
  const value = { role, permission: { access: both, ...rangeOfNames(names) } };
  const title = `Grant a permission to ${named(role)}`;
  const error = isAll ? null : validateNames(names);
  const matches = { prefix: 'With a prefix', name: 'With one name', all: 'All' };
  return (
    <Ask title={title} $case="grantPermission" value={value} error={error}>
      <Select label="On" options={permissionKinds} value={on} choose={setOn} />
      <Choice label="Which" options={matches} value={match} choose={setMatch} />
      {!isAll && <Field label={names.isPrefix ? 'Prefix' : 'Name'} value={text} change={setText} />}
      {isOneSet && <Field label="Only the method" value={method} change={setMethod} />}
      <Choice label="Access" options={offered} value={access} choose={setAccess} />
      {(isAll || text !== '') && (
        <p>
          The users of this role may then {accesses[both]?.toLowerCase()} {namesText(names)}.
          {both !== access && ' They keep what they have. To take that away, revoke it first.'}
        </p>
      )}
    </Ask>
  );
}

function Select<T extends string>(props: {
  readonly label: string;
  readonly options: readonly T[];
  readonly value: T;
  readonly choose: (value: T) => void;
}): VNode {
  return (
    <label class="field">
      {props.label}
      <select
        value={props.value}
        onChange={(event) => props.choose(event.currentTarget.value as T)}
      >
        {props.options.map((option) => (
          <option key={option} value={option}>
            {named(option) || 'Choose…'}
          </option>
        ))}
      </select>
    </label>
  );
}

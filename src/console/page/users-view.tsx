/**
 * The view of users, roles and permissions. Each change explains its effect before it runs.
 */

import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { PermissionRow, UserChange, Users } from '../backend/messages.js';
import { Answer, Card, Choice, Confirm, Empty, Field, ReadOnlyNote, useMayWrite } from './parts.js';
import { act, Shown, useLive, useShown } from './server.js';
import { bytesOf, counted, shown } from './text.js';

type User = Users['users'][number];
type Role = Users['roles'][number];
type Names = NonNullable<PermissionRow['names']>;

const accesses = { read: 'Read', write: 'Write', readWrite: 'Read and write' } as const;

/** The open dialog. */
const dialog = new Shown<VNode | null>(null);

const named = (name: string): string => shown(bytesOf(name));

/** The view. */
export function UsersView(): VNode {
  const users = useLive('users', {});
  const isReadOnly = useLive('cluster', {}).value?.mayWrite === false;
  const open = useShown(dialog, () => dialog.listeners.size === 0 && dialog.set(null));
  return (
    <>
      <div class="headline">
        <h1>Users and roles</h1>
        <p>A user may do what its roles allow, on every server and with every protocol.</p>
      </div>
      {isReadOnly && <ReadOnlyNote />}
      <Answer to={users}>{(all) => <Lists all={all} />}</Answer>
      {open}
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

/** A button that opens a dialog. @param props.label its name, if its text is not enough */
function Opens(props: { dialog: VNode; label?: string; children: ComponentChildren }): VNode {
  return (
    <button
      type="button"
      disabled={!useMayWrite()}
      aria-label={props.label}
      onClick={() => dialog.set(props.dialog)}
    >
      {props.children}
    </button>
  );
}

/** A dialog that makes a change. */
function Ask(props: {
  title: string;
  verb: string;
  change: UserChange;
  children: VNode | VNode[];
}) {
  return (
    <Confirm
      {...props}
      isDangerous={/^(delete|revoke)/.test(props.change.kind)}
      run={() => act('changeUsers', props.change)}
      close={() => dialog.set(null)}
    />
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
    <Ask title={`Delete ${name}?`} verb="Delete" change={{ kind: 'deleteUser', user }}>
      <p>Its logins and its open calls end at once. Its data stays.</p>
    </Ask>
  );
  const revocation = (role: string): VNode => (
    <Ask title={`Revoke ${named(role)}?`} verb="Revoke" change={{ kind: 'revokeRole', user, role }}>
      <p>{name} loses the permissions of this role at once, also in its open calls.</p>
    </Ask>
  );
  return (
    <div class="entry">
      <div class="card-head">
        <div>
          <h3>{name}</h3>
          <small>{hasPassword ? 'Has a password' : 'Logs in only by certificate'}</small>
        </div>
        <div class="buttons">
          {others.length > 0 && (
            <Opens label={`Grant a role to ${name}`} dialog={<GrantRole {...{ user, others }} />}>
              Grant…
            </Opens>
          )}
          {hasPassword && (
            <Opens label={`Password of ${name}`} dialog={<SetPassword user={user} />}>
              Password…
            </Opens>
          )}
          {!isNeeded && (
            <Opens label={`Delete the user ${name}`} dialog={deletion}>
              Delete…
            </Opens>
          )}
        </div>
      </div>
      <ul class="grants">
        {roles.length === 0 && <li class="muted">No roles</li>}
        {roles.map((role) => (
          <li key={role}>
            {named(role)}
            {!(isNeeded && role === 'root') && (
              <Opens label={`Revoke ${named(role)} from ${name}`} dialog={revocation(role)}>
                ×
              </Opens>
            )}
          </li>
        ))}
      </ul>
    </div>
  );
}

function RoleEntry({ role: one, all }: { readonly role: Role; readonly all: Users }): VNode {
  const { name: role, permissions } = one;
  const name = named(role);
  const users = counted(all.users.filter(({ roles }) => roles.includes(role)).length, 'user');
  const deletion = (
    <Ask title={`Delete ${name}?`} verb="Delete" change={{ kind: 'deleteRole', role }}>
      <p>The role has {users}. They lose its permissions at once, also in their open calls.</p>
    </Ask>
  );
  const revocation = (row: PermissionRow): VNode => (
    <Ask
      title={`Revoke a permission from ${name}?`}
      verb="Revoke"
      change={{ kind: 'revokePermission', role, ...row.range }}
    >
      <p class="mono">{permissionText(row)}</p>
      <p>The role has {users}. They lose this permission at once, also in their open calls.</p>
    </Ask>
  );
  const grant = <GrantPermission role={role} kinds={all.kinds} />;
  return (
    <div class="entry">
      <div class="card-head">
        <div>
          <h3>{name}</h3>
          <small>{users}</small>
        </div>
        <div class="buttons">
          {role !== 'root' && (
            <Opens label={`Grant a permission to ${name}`} dialog={grant}>
              Grant…
            </Opens>
          )}
          {!(all.isEnabled && role === 'root') && (
            <Opens label={`Delete the role ${name}`} dialog={deletion}>
              Delete…
            </Opens>
          )}
        </div>
      </div>
      <ul class="grants">
        {role === 'root' && <li>Everything</li>}
        {role !== 'root' && permissions.length === 0 && <li class="muted">No permissions</li>}
        {permissions.map((row) => (
          <li key={JSON.stringify(row)}>
            {permissionText(row)}
            <Opens label={`Revoke from ${name}: ${permissionText(row)}`} dialog={revocation(row)}>
              ×
            </Opens>
          </li>
        ))}
      </ul>
    </div>
  );
}

/** Such as `Read keys that begin with “shop/”`. */
function permissionText({ access, names, range }: PermissionRow): string {
  if (names !== null) return `${accesses[access]} ${namesText(names)}`;
  const end = range.end ? `up to, but not including, “${shown(range.end)}”` : 'on';
  return `${accesses[access]} ${range.space} from “${shown(range.key)}” ${end}`;
}

function namesText({ on, name, isPrefix }: Names): string {
  if (!isPrefix) return `the ${on.slice(0, -1)} “${shown(name)}”`;
  return name === '' ? `all ${on}` : `${on} that begin with “${shown(name)}”`;
}

/** 128 random bits, as `quorate user` makes them. */
function newPassword(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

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
  const change = { user, password: login === 'password' ? password : null };
  const options = [
    ['password', 'Password'],
    ['certificate', 'Only a certificate'],
  ] as const;
  return (
    <Ask title="Add a user" verb="Add" change={{ kind: 'addUser', ...change }}>
      <Field label="Name" value={user} change={setUser} />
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
  const change = { kind: 'setPassword', user, password } as const;
  return (
    <Ask title={`Change the password of ${named(user)}?`} verb="Change" change={change}>
      <Password value={password} change={setPassword} />
      <p>All logins with the old password end at once. That may include this page.</p>
    </Ask>
  );
}

function GrantRole({ user, others }: { user: string; others: readonly string[] }): VNode {
  const [role, setRole] = useState(others[0] as string);
  const change = { kind: 'grantRole', user, role } as const;
  return (
    <Ask title={`Grant a role to ${named(user)}`} verb="Grant" change={change}>
      <Select label="Role" options={others} value={role} choose={setRole} />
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
    <Ask title="Add a role" verb="Add" change={{ kind: 'addRole', role }}>
      <Field label="Name" value={role} change={setRole} />
      <p>The role allows nothing until you grant it a permission.</p>
    </Ask>
  );
}

function GrantPermission({ role, kinds }: { role: string; kinds: Users['kinds'] }): VNode {
  const [access, setAccess] = useState<PermissionRow['access']>('read');
  const [on, setOn] = useState<Names['on']>('keys');
  const [match, setMatch] = useState<'prefix' | 'name'>('prefix');
  const [text, setText] = useState('');
  const names = { on, name: bytesOf(text), isPrefix: match === 'prefix' };
  const change = { kind: 'grantPermission', role, access, ...names } as const;
  const allAccesses = Object.entries(accesses) as [typeof access, string][];
  const matches = [
    ['prefix', 'With a prefix'],
    ['name', 'With one name'],
  ] as const;
  return (
    <Ask title={`Grant a permission to ${named(role)}`} verb="Grant" change={change}>
      <Choice label="Access" options={allAccesses} value={access} choose={setAccess} />
      <Select label="On" options={kinds} value={on} choose={setOn} />
      <Choice label="Which" options={matches} value={match} choose={setMatch} />
      <Field label={names.isPrefix ? 'Prefix' : 'Name'} value={text} change={setText} />
      <p>
        The users of this role may then {accesses[access].toLowerCase()} {namesText(names)}.
      </p>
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
            {named(option)}
          </option>
        ))}
      </select>
    </label>
  );
}

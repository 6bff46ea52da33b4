/**
 * Options of `quorate user`, `role` and `auth`. What they do is in user-commands.ts, which is
 * loaded when one of them is called.
 */

import { Argument, type Command, Option } from 'commander';
import { permissionKinds } from '../../machine/commands/permission-names.js';
import { examples, readName, readSize, readWhole } from '../base/arguments.js';
import { withClient } from '../base/context.js';
import type { UserCommands } from './user-commands.js';

/** Adds the three commands. */
export function addUsers(program: Command): void {
  addUser(program.command('user').description('add and change the users of all protocols'));
  addRole(program.command('role').description('add roles, and give them permissions'));
  const auth = program.command('auth').description('turn authentication on or off');
  add(auth, 'enable', 'require a login; adds the user root if it is missing', ['']);
  add(auth, 'disable', 'let every client do everything again', ['']);
  add(auth, 'status', 'show whether authentication is on', ['']);
}

function addUser(user: Command): void {
  const name = ['<name>', 'name of the user', readName] as const;
  const role = ['<role>', 'name of the role; root may do everything', readName] as const;
  const passwordFile = (): Option =>
    new Option('--password-file <file>', 'read the password from it; "-" is standard input')
      .argParser(readName)
      .conflicts('certificateOnly');
  add(user, 'add', 'add a user, and print a new password', ['ann', 'app --certificate-only'])
    .argument(...name)
    .addOption(passwordFile())
    .option('--certificate-only', 'it has no password, and needs a client certificate');
  add(user, 'password', 'replace the password, and end all logins', ['ann'])
    .argument(...name)
    .addOption(passwordFile());
  add(user, 'grant', 'give a role to a user', ['ann shop'])
    .argument(...name)
    .argument(...role);
  add(user, 'revoke', 'take a role from a user', ['ann shop'])
    .argument(...name)
    .argument(...role);
  add(user, 'limit', 'limit what a user may use; 0 removes a limit', [
    'ann --requests-per-second 500 --stored-bytes 100MB',
    'ann --watches 0',
  ])
    .argument(...name)
    .option('--requests-per-second <n>', 'requests at each server', readWhole)
    .option('--stored-bytes <size>', 'size of all data that the user may write', (text) =>
      readSize(text, 0),
    )
    .option('--watches <n>', 'open watches and follows at each server', readWhole);
  add(user, 'delete', 'delete a user', ['ann']).argument(...name);
  add(user, 'list', 'list the users with their roles and limits', ['']);
}

function addRole(role: Command): void {
  const name = ['<role>', 'name of the role', readName] as const;
  const key = ['<name>', 'a key or another name, or with --prefix its beginning'] as const;
  const prefix = ['--prefix', 'all names that begin like this; "" is all names'] as const;
  const on = (): Option =>
    new Option('--on <kind>', 'the kind of name').choices(permissionKinds).default('keys');
  const access = new Argument('<access>', 'what it allows').choices(['read', 'write', 'readwrite']);
  add(role, 'add', 'add a role without permissions', ['shop']).argument(...name);
  add(role, 'grant', 'allow a role to read or write', [
    'shop readwrite --prefix shop/',
    'shop write orders --on streams',
    'shop readwrite --prefix /shop --on znodes',
    'monitor read metrics --on actions',
  ])
    .argument(...name)
    .addArgument(access)
    .argument(...key)
    .option(...prefix)
    .addOption(on());
  add(role, 'revoke', 'take a permission from a role', ['shop --prefix shop/'])
    .argument(...name)
    .argument(...key)
    .option(...prefix)
    .addOption(on());
  add(role, 'delete', 'delete a role, and take it from all users', ['shop']).argument(...name);
  add(role, 'list', 'list the roles with their permissions', ['']);
}

/** Adds a subcommand. @param shown the arguments of its examples */
function add(parent: Command, verb: string, what: string, shown: readonly string[]): Command {
  const name = `${parent.name()} ${verb}` as keyof UserCommands;
  const command = parent.command(verb).description(what);
  return command
    .addHelpText('after', examples(...shown.map((words) => `${name} ${words}`.trim())))
    .action(async () => {
      const { userCommands } = await import('./user-commands.js');
      const flags = command.optsWithGlobals();
      const run: UserCommands['role grant'] = userCommands[name];
      const [first, second, third] = command.args;
      await withClient(flags, (context) => run({ context, flags }, first, second, third));
    });
}

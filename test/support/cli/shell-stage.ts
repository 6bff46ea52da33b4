/**
 * A shell against a cluster in memory: each line goes through the parser of the command line.
 */

import { buildShellProgram } from '../../../src/service/cli/program.ts';
import { ShellCommands } from '../../../src/service/cli/shell/shell-commands.ts';
import { CommandStage } from './command-stage.ts';

/** A cluster, and a shell that is connected to it. */
export class ShellStage extends CommandStage {
  readonly shell = new ShellCommands(
    {},
    { program: buildShellProgram, open: async () => this.client },
  );

  /** What a line prints. */
  line(text: string): Promise<readonly string[]> {
    return this.run(() => this.shell.run(text));
  }

  /** The same for a line that goes on until Ctrl-C, which comes once it has printed this. */
  lineUntil(said: RegExp, text: string): Promise<readonly string[]> {
    let all = '';
    this.heard = (more) => {
      all += more;
      if (said.test(all)) this.shell.interrupt();
    };
    return this.line(text).finally(() => {
      this.heard = () => {};
    });
  }
}

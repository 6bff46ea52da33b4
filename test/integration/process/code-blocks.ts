/**
 * The code blocks of a page: commands (sh), what they print (text), and a program (js).
 */

import * as fs from 'node:fs';

/** One block. */
export interface CodeBlock {
  /** The heading above it. */
  readonly section: string;
  readonly language: string;
  readonly text: string;
}

/** All blocks, in order. */
export function blocksOf(page: string): readonly CodeBlock[] {
  const blocks: CodeBlock[] = [];
  let section = '';
  const parts = fs.readFileSync(page, 'utf8').matchAll(/^#+ (.*)$|^```(.*)\n((?:.*\n)*?)^```$/gm);
  for (const [, heading, language = '', text = ''] of parts) {
    if (heading === undefined) blocks.push({ section, language, text });
    else section = heading;
  }
  return blocks;
}

/** The commands of a block; a command may go on behind a backslash. */
export function commandsOf({ text }: CodeBlock): readonly string[] {
  return text.trimEnd().split(/(?<!\\)\n/);
}

/**
 * What follows from the table of settings: the reference page and the help.
 * With FIX=1, as in `make fix`, it first rewrites the tables of the page.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { buildProgram } from '../../../../../src/service/cli/program.ts';
import { optionOf } from '../../../../../src/service/cli/server/start.ts';
import type { Setting } from '../../../../../src/service/server/settings/setting.ts';
import { settingGroups, settingName } from '../../../../../src/service/server/settings/settings.ts';

const pagePath = 'docs/reference/configuration.md';

function rowOf([name, setting]: readonly [string, Setting]): string {
  const { help, details, choices, range = '', byDefault = 'none' } = setting;
  const { short, long, negate } = optionOf(name, setting);
  const otherFlag = negate ? long : short;
  const cells = [
    `\`${settingName(name)}\`${otherFlag === undefined ? '' : ` (\`${otherFlag}\`)`}`,
    byDefault,
    choices?.map((choice) => `\`${choice}\``).join(', ') ?? range,
    details === undefined ? help : `${help}. ${details}`,
  ];
  return `| ${cells.join(' | ')} |\n`;
}

/** Replaces the first table below the heading of each group. */
function withCurrentTables(page: string): string {
  return Object.entries(settingGroups).reduce((text, [heading, group]) => {
    const table = new RegExp(`(?<=^### ${heading}\\n(?:[^|#\\n].*\\n|\\n)*)(?:\\|.*\\n)+`, 'm');
    assert.ok(table.test(text), `${pagePath} needs the heading "${heading}" with a table`);
    const head = '| setting | default | values | meaning |\n|---|---|---|---|\n';
    return text.replace(table, () => head + Object.entries(group).map(rowOf).join(''));
  }, page);
}

test('the reference page agrees with the settings', () => {
  const current = withCurrentTables(readFileSync(pagePath, 'utf8'));
  if (process.env['FIX'] === '1') writeFileSync(pagePath, current);
  assert.fixture(readFileSync(pagePath, 'utf8'), current, `run make fix to update ${pagePath}`);
});

test('the help of start shows each setting under its heading, without Markdown', () => {
  const start = buildProgram({ code: 0 }).commands.find((each) => each.name() === 'start');
  const help = start?.helpInformation() ?? '';
  const sections = help.split('\n\n');
  for (const [heading, group] of Object.entries(settingGroups)) {
    for (const name of Object.keys(group)) {
      const title = name === 'secretFile' || name === 'open' ? 'Global Options' : heading;
      const section = sections.find((each) => each.startsWith(`${title}:`)) ?? '';
      assert.match(section, new RegExp(`^  (?:-\\w, )?--(?:no-)?${settingName(name)}\\s`, 'm'));
    }
  }
  assert.not.match(help, /`|\]\(/);
});

test.run();

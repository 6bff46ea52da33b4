/**
 * Types the commands of the README's start into two terminals, and writes what they print, and
 * when, as an animated image: docs/recording.svg. GitHub shows SVG, but no recordings of asciinema;
 * and tools that convert these know one terminal only.
 *
 * Usage: make build && node --import tsx test/demo/recording.ts
 */

import { execFile, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { commandsOf, readmeBlocks } from '../process/readme.js';

const file = 'docs/recording.svg';

/** For the reader, between two commands and at the end, milliseconds. */
const readMillis = 1200;
/** Longer waits for a command are cut to this, milliseconds. */
const waitMillisMax = 1500;
const endMillis = 6000;

const columns = 86;
const charWidth = 8.43;
const lineHeight = 20;
const margin = 16;

const style = `
text{font:14px ui-monospace,SFMono-Regular,Menlo,Consolas,"DejaVu Sans Mono",monospace}
text{white-space:pre;fill:#1f2328}
rect{fill:#f6f8fa;stroke:#d1d9e0}
.command{font-weight:600}
.prompt{fill:#1a7f37}
@media (prefers-color-scheme:dark){
text{fill:#e6edf3}
rect{fill:#161b22;stroke:#3d444d}
.prompt{fill:#3fb950}
}`;

interface Line {
  readonly text: string;
  readonly kind: 'command' | 'output';
  readonly atMillis: number;
}

const terminals: readonly [Line[], Line[]] = [[], []];
let shownAt = performance.now();
let playedMillis = 0;

function show(terminal: Line[], kind: Line['kind'], text: string): void {
  const now = performance.now();
  playedMillis += Math.min(now - shownAt, waitMillisMax);
  shownAt = now;
  terminal.push({ text, kind, atMillis: playedMillis });
}

const [first, second] = readmeBlocks().filter(
  ({ section, language }) => section === 'Start' && language === 'sh',
);
if (first === undefined || second === undefined) throw new Error('README.md has no start');

const start = commandsOf(first).at(-1) as string;
show(terminals[0], 'command', start);
// In a group of its own, which Ctrl-C reaches as a whole.
const cluster = spawn('sh', ['-c', start], {
  detached: true,
  stdio: ['ignore', 'pipe', 'inherit'],
});
const ended = new Promise((resolve) => cluster.once('close', resolve));
try {
  await new Promise<void>((resolve, reject) => {
    let isAdvice = false;
    createInterface({ input: cluster.stdout }).on('line', (text) => {
      // The other terminal shows what it advises to type.
      if (text === '') isAdvice = !isAdvice;
      else if (!isAdvice) show(terminals[0], 'output', text);
      if (isAdvice) resolve();
    });
    cluster.once('close', () => reject(new Error('the cluster ended')));
  });
  for (const command of commandsOf(second)) {
    await pause(readMillis);
    show(terminals[1], 'command', command);
    const { stdout } = await promisify(execFile)('sh', ['-c', command]);
    for (const text of stdout.trimEnd().split('\n')) show(terminals[1], 'output', text);
  }
  fs.writeFileSync(file, image(terminals, playedMillis + endMillis));
  console.log(file);
} finally {
  if (cluster.exitCode === null) process.kill(-(cluster.pid as number), 'SIGINT');
  await ended;
}

/** The image: each line appears at its time, and all stay where nothing may move. */
function image(shown: readonly (readonly Line[])[], totalMillis: number): string {
  const width = Math.ceil(columns * charWidth) + 2 * margin;
  const moments: string[] = [];
  const drawn: string[] = [];
  let top = 0;
  for (const lines of shown) {
    const height = lines.length * lineHeight + 1.5 * margin;
    drawn.push(`<rect x="1" y="${top + 1}" width="${width - 2}" height="${height - 2}" rx="8"/>`);
    lines.forEach(({ text, kind, atMillis }, at) => {
      const name = `t${moments.length}`;
      const percent = ((100 * atMillis) / totalMillis).toFixed(2);
      moments.push(`@keyframes ${name}{0%{opacity:0}${percent}%{opacity:1}}`);
      const place = `x="${margin}" y="${top + (at + 0.7) * lineHeight + 0.75 * margin}"`;
      const prompt = kind === 'command' ? '<tspan class="prompt">$ </tspan>' : '';
      const said = text.replace(/&/g, '&amp;').replace(/</g, '&lt;');
      drawn.push(
        `<text class="${kind}" ${place} style="animation-name:${name}">${prompt}${said}</text>`,
      );
    });
    top += height + margin / 2;
  }
  const size = `width="${width}" height="${top}" viewBox="0 0 ${width} ${top}"`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} role="img">`,
    '<title>Three servers form a cluster; its leader is killed; the next write succeeds</title>',
    `<style>${style}`,
    `text{animation:${(totalMillis / 1000).toFixed(1)}s step-end infinite}`,
    '@media (prefers-reduced-motion){text{animation:none}}',
    ...moments,
    '</style>',
    ...drawn,
    '</svg>\n',
  ].join('\n');
}

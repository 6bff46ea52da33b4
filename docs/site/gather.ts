/**
 * Gathers the pages of the site for VitePress: the README and all that its links lead to, and the
 * generated references. A linked source file becomes a page. The indexes for users and
 * for contributors are the menu.
 *
 * Usage: node docs/site/gather.ts
 */

import * as fs from 'node:fs';
import { dirname, extname, join } from 'node:path/posix';
import { apiPage } from './api-page.ts';
import { commandsPage } from './commands-page.ts';

const source = 'docs/site/vitepress/source';
const forContributors = 'docs/dev/README.md';

/** An entry of the menu. With a target, the browser leaves the site's own pages. */
interface Item {
  readonly text: string;
  readonly link: string;
  readonly target?: string;
}

interface Section {
  readonly text: string;
  readonly collapsed: boolean;
  readonly items: readonly Item[];
}

const generated = [
  { text: 'All commands', link: '/docs/reference/commands.md', page: commandsPage() },
  { text: 'The API, field by field', link: '/docs/reference/api.md', page: apiPage() },
];

/** Made by TypeDoc. */
const library: Item = { text: "The library's types", link: '/library/index.html', target: '_self' };

const isPicture = (path: string): boolean => /\.(?:png|svg)$/.test(path);

/** The name of a file on the site. It also works for a relative link. */
function siteName(path: string): string {
  if (path.endsWith('.md')) return path.replace(/README\.md$/, 'index.md');
  return isPicture(path) ? path : `${path}.md`;
}

function write(path: string, content: string | Buffer): void {
  fs.mkdirSync(dirname(join(source, path)), { recursive: true });
  fs.writeFileSync(join(source, path), content);
}

function pageOf(path: string): string {
  if (fs.statSync(path).isDirectory()) {
    const list = fs.readdirSync(path).map((name) => `- [${name}](/${join(path, name)})\n`);
    return `# ${path}\n\n${list.join('')}`;
  }
  const text = fs.readFileSync(path, 'utf8');
  if (path.endsWith('.md')) return text.replace(/^<!--.*-->\n/gm, '');
  const language = /^\.(?:ts|py|go|proto|yaml|json|sh)$/.test(extname(path)) && extname(path);
  return `# ${path}\n\n\`\`\`\`${(language || '.text').slice(1)}\n${text}\`\`\`\`\n`;
}

/** Copies a file, and all that it links to. */
function gather(path: string): void {
  if (fs.existsSync(join(source, siteName(path)))) return;
  if (isPicture(path)) return write(path, fs.readFileSync(path));
  const linked: string[] = [];
  const links = /^(`{3,})[\s\S]*?^\1$|(?<=\]\()(?!\w+:)([^)#\s]+)/gm;
  const page = pageOf(path).replace(links, (code, _fence, link?: string) => {
    if (link === undefined) return code;
    linked.push(link.startsWith('/') ? link.slice(1) : join(dirname(path), link));
    return siteName(link);
  });
  write(siteName(path), page);
  for (const each of linked) gather(each);
}

/** The sections of an index. */
function menuOf(index: string): readonly Section[] {
  const [, ...sections] = fs.readFileSync(index, 'utf8').split(/^## /m);
  return sections.map((section) => {
    const [text = ''] = section.split('\n', 1);
    const items: Item[] = [...section.matchAll(/^- \[(.+?)\]\((.+?)(#.*?)?\)/gm)].map(
      ([, name = '', link = '']) => ({
        text: name,
        link: `/${siteName(join(dirname(index), link))}`,
      }),
    );
    if (text === 'Reference') {
      items.push(...generated.map(({ text, link }) => ({ text, link })), library);
    }
    return { text, collapsed: index === forContributors, items };
  });
}

fs.rmSync(source, { recursive: true, force: true });
gather('README.md');
gather(forContributors);
for (const { link, page } of generated) write(link, page);
write('menu.json', JSON.stringify(['docs/README.md', forContributors].flatMap(menuOf)));

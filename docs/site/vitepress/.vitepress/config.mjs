/**
 * The site of the documentation. `make site` first lets gather.ts put its pages into ../source.
 * The build fails if a link leads nowhere.
 */

import { readFileSync } from 'node:fs';
import { slug } from 'github-slugger';
import { withMermaid } from 'vitepress-plugin-mermaid';

const sidebar = JSON.parse(readFileSync(new URL('../source/menu.json', import.meta.url), 'utf8'));

/** The theme's tall lines would cut off the labels of diagrams. 80 columns of output must fit. */
const style = `
  .vp-doc .mermaid p { margin: 0; line-height: 1.5 }
  .vp-doc .language-text { --vp-code-font-size: 12px }`;

export default withMermaid({
  title: 'Quorate',
  description: 'A small database on a cluster that assembles itself',
  base: process.env.SITE_BASE ?? '/',
  head: [['style', {}, style]],
  srcDir: 'source',
  outDir: '../../../dist/site',
  ignoreDeadLinks: 'localhostLinks',
  // Pages must look the same on GitHub: the same anchors, and braces and brackets are only text.
  markdown: { html: false, attrs: { disable: true }, anchor: { slugify: slug } },
  themeConfig: {
    sidebar,
    nav: sidebar.map(({ text, items }) => ({ text, link: items[0].link })),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        // Decision records and source files would bury the pages that answer a question.
        _render: (text, env, markdown) =>
          /^docs\/adr\/|\.\w+\.md$/.test(env.relativePath) ? '' : markdown.render(text, env),
      },
    },
  },
});

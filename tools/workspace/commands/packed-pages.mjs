/** The README and the folder `docs` of a package, for readers who have its tarball and not the repository. */
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { root } from '../places.mjs';

/** A fenced block, inline code, or a link to a relative path. Only the link has groups. */
const codeOrLink = /^```[\s\S]*?^```$|\[([^\]]+)\]\((?!#|[a-z]+:)([^)#\s]+)[^)]*\)|`[^`\n]*`/gm;

/**
 * Copies the pages.
 *
 * @param {string} folder of the package in the repository
 * @param {string} target the folder that is packed
 */
export function writePages(folder, target) {
  const docs = join(root, folder, 'docs');
  const files = ['README.md'];
  if (existsSync(docs)) {
    cpSync(docs, join(target, 'docs'), { recursive: true });
    files.push(...readdirSync(docs).map((name) => `docs/${name}`));
  }
  const packed = new Set(files.map((file) => posix.join(folder, file)));
  for (const file of files.filter((each) => each.endsWith('.md'))) {
    writeFileSync(join(target, file), withoutDeadLinks(posix.join(folder, file), packed));
  }
}

/**
 * Puts the command that installs a package before the first example of its README.
 *
 * @param {string} target the folder that is packed
 * @param {readonly string[]} tarballs of the package, and of our packages that it needs
 */
export function addInstallCommand(target, tarballs) {
  const readme = join(target, 'README.md');
  const install = `\`\`\`sh\nnpm install ${tarballs.map((name) => `./${name}`).join(' ')}\n\`\`\`\n\n`;
  writeFileSync(readme, readFileSync(readme, 'utf8').replace(/^(?=```|## )/m, install));
}

/**
 * Links to files that are not packed become text, and a list at the end gives their paths.
 *
 * @param {string} page its path in the repository
 * @param {ReadonlySet<string>} packed paths in the repository
 */
function withoutDeadLinks(page, packed) {
  /** @type {Map<string, string>} */
  const labels = new Map();
  const text = readFileSync(join(root, page), 'utf8').replace(codeOrLink, (whole, label, path) => {
    if (path === undefined) return whole;
    const file = posix.join(posix.dirname(page), path);
    if (packed.has(file)) return whole;
    if (!labels.has(file)) labels.set(file, label.replace(/\s+/g, ' '));
    return label;
  });
  if (labels.size === 0) return text;
  const list = [...labels].map(([file, label]) => `- ${label}: \`${file}\`\n`).join('');
  return `${text}\n## In the repository\n\n${list}`;
}

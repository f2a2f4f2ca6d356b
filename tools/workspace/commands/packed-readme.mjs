/** The README of a package, for readers who have its tarball and not the repository. */
import { posix } from 'node:path';

/** A fenced block, inline code, or a link to a relative path. Only the link has groups. */
const codeOrLink = /^```[\s\S]*?^```$|\[([^\]]+)\]\((?!#|[a-z]+:)([^)#\s]+)[^)]*\)|`[^`\n]*`/gm;

/**
 * Adds the command that installs the package. Links to files of the repository become text, and a list at the end gives their paths.
 *
 * @param {string} text
 * @param {string} folder of the README in the repository
 * @param {readonly string[]} tarballs of the package, and of our packages that it needs
 */
export function packedReadme(text, folder, tarballs) {
  /** @type {Map<string, string>} */
  const pages = new Map();
  const unlinked = text.replace(codeOrLink, (whole, label, path) => {
    if (path === undefined) return whole;
    const page = posix.join(folder, path);
    if (!pages.has(page)) pages.set(page, label.replace(/\s+/g, ' '));
    return label;
  });
  const install = `\`\`\`sh\nnpm install ${tarballs.map((name) => `./${name}`).join(' ')}\n\`\`\`\n\n`;
  const installable = unlinked.replace(/^(?=```|## )/m, install);
  if (pages.size === 0) return installable;
  const list = [...pages].map(([page, label]) => `- ${label}: \`${page}\`\n`).join('');
  return `${installable}\n## In the repository\n\n${list}`;
}

/** The links of a Markdown text that lead into the repository. Code has no links. */
export function relativeLinks(markdown: string): { path: string; anchor: string }[] {
  const prose = markdown.replace(/^(```|~~~)[\s\S]*?^\1/gm, '').replace(/`[^`\n]*`/g, '');
  return [...prose.matchAll(/\]\(([^)\s]+)[^)]*\)/g)]
    .map(([, target = '']) => target)
    .filter((target) => !/^[a-z]+:/.test(target))
    .map((target) => {
      const [path = '', anchor = ''] = target.split('#');
      return { path: decodeURIComponent(path), anchor };
    });
}

/** The places where a Markdown text says `"part of a title" in [name](file.test.ts)`. */
export function quotedTitles(markdown: string): { quoted: string; path: string }[] {
  const quotes = markdown.matchAll(/["“]([^"“”]+)["”]\s+in\s+\[[^\]]+\]\(([^)\s]+\.test\.tsx?)\)/g);
  return [...quotes].map(([, quoted = '', path = '']) => ({ quoted: quoted.replace(/\s+/g, ' '), path }));
}

/** Returns the `sh` and `js` blocks of a page, without their indentation. */
export function codeBlocksIn(page: string): string[] {
  return [...page.matchAll(/^( *)```(?:sh|js)\n([^]*?)^\1```$/gm)].map(([, indent = '', block = '']) =>
    block.replaceAll(new RegExp(`^${indent}`, 'gm'), '').trim(),
  );
}

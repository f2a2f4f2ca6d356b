/**
 * Wire has a second, quicker codec beside the specification of each frequent message: see `layout/straight.ts`. A page gains less from
 * these than their download costs, so the build for the web reads and writes by the specifications.
 *
 * @type {import('rolldown').Plugin}
 */
export const withoutStraightCodecs = {
  name: 'without-straight-codecs',
  transform: {
    filter: { id: /\/packages\/wire\/src\//, code: /\bstraight[(<]/ },
    handler(code) {
      const edits = editsIn(this.parse(code, { lang: 'ts' }));
      return edits.reduceRight((text, { start, end, by }) => text.slice(0, start) + by + text.slice(end), code);
    },
  },
};

/**
 * @param {any} node of a syntax tree
 * @returns {{ start: number, end: number, by: string }[]} in the order of the text
 */
function editsIn(node) {
  if (typeof node !== 'object' || node === null) return [];
  if (node.type === 'FunctionDeclaration' && node.id?.name === 'straight') {
    const { start, end } = node.body;
    return [{ start, end, by: '{ return { ...specification, specification, codec: specification }; }' }];
  }
  if (node.type === 'CallExpression' && node.callee.name === 'straight') {
    const [specification, codec] = node.arguments;
    return [...editsIn(specification), { start: specification.end, end: codec.end, by: '' }];
  }
  return Object.values(node).flatMap(editsIn);
}

/**
 * Turns top-level function declarations into arrow functions, which minify better. A minifier does not do that, because declarations
 * are hoisted. So a declaration stays if code before it may call it while the bundle loads.
 *
 * @type {import('rolldown').Plugin}
 */
export const withArrowFunctions = {
  name: 'with-arrow-functions',
  renderChunk(code) {
    const { body } = this.parse(code);
    /** Functions and classes by name, until code that runs at load mentions them, directly or through others. */
    const unreached = new Map(body.map((node) => [nameOf(node), node]));
    /** @param {any} node */
    const reach = (node) => {
      if (typeof node !== 'object' || node === null) return;
      const declared = node.type === 'Identifier' && unreached.get(node.name);
      if (declared && unreached.delete(node.name)) reach(declared);
      for (const [field, child] of Object.entries(node)) {
        if (node.computed || (field !== 'key' && field !== 'property')) reach(child);
      }
    };
    let [result, from] = ['', 0];
    for (const node of body) {
      if (nameOf(node) === undefined) reach(node);
      if (node.type !== 'FunctionDeclaration' || !node.id || !node.body || !unreached.has(node.id.name)) continue;
      const [parameters, block] = [code.slice(node.id.end, node.body.start), code.slice(node.body.start, node.end)];
      if (node.generator || /\b(this|arguments)\b/.test(parameters + block)) continue;
      result += `${code.slice(from, node.start)}const ${node.id.name} = ${node.async ? 'async ' : ''}${parameters}=> ${block};`;
      from = node.end;
    }
    return result + code.slice(from);
  },
};

/**
 * @param {any} node a top-level statement
 * @returns {string | undefined} the name of the function or class that it declares, unless the statement runs code
 */
function nameOf(node) {
  if (node.type === 'FunctionDeclaration') return node.id.name;
  const [only, other] = node.declarations ?? [];
  if (only?.init?.type !== 'ClassExpression' || other) return undefined;
  /** @param {any} member */
  const runs = (member) => member.type === 'StaticBlock' || (member.static && member.type !== 'MethodDefinition');
  return only.init.body.body.some(runs) ? undefined : only.id.name;
}

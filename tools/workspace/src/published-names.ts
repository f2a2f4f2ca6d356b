/** What the packages let programs use, by name, read by the compiler from their sources. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { listPackageFolders } from './repository.ts';

/** What is known of something by its name, as words. */
export type Names = Readonly<Record<string, string>>;

interface Manifest {
  readonly name: string;
  readonly exports: Readonly<Record<string, string | Readonly<Record<string, string>>>>;
}

const options: ts.CompilerOptions = {
  strict: true,
  noEmit: true,
  module: ts.ModuleKind.NodeNext,
  target: ts.ScriptTarget.ES2023,
  lib: ['lib.es2023.d.ts'],
  types: [],
  allowImportingTsExtensions: true,
  customConditions: ['@kv/source'],
};

export class PublishedPackages {
  readonly #entries: ReadonlyMap<string, string>;
  readonly #program: ts.Program;
  readonly #user: string;

  /**
   * @param root of the workspace, with a slash at its end
   * @param code a program that uses the packages
   */
  constructor(root: string, code: string) {
    this.#entries = entriesOf(root);
    this.#user = join(root, 'user.ts');
    const host = hostFor(new Map([[this.#user, code]]));
    this.#program = ts.createProgram([...this.#entries.values(), this.#user], options, host);
  }

  /** Of each entry of a package, such as `@kv/gossip/testing`, what it exports. */
  exportedNames(): Readonly<Record<string, Names>> {
    return this.#describeExports(describe);
  }

  /** The required members of the exported types, by entry point. */
  requiredMembers(): Readonly<Record<string, Names>> {
    return this.#describeExports(describeRequired);
  }

  #describeExports(wordsOf: typeof describe): Readonly<Record<string, Names>> {
    const checker = this.#program.getTypeChecker();
    return Object.fromEntries(
      Array.from(this.#entries, ([entry, path]) => {
        const file = this.#program.getSourceFile(path);
        const module = file && checker.getSymbolAtLocation(file);
        const symbols = module === undefined ? [] : checker.getExportsOfModule(module);
        return [entry, Object.fromEntries(symbols.map((symbol) => [symbol.name, wordsOf(symbol, checker)]))];
      }),
    );
  }

  /** What the compiler says against the program. */
  complaints(): string[] {
    const file = this.#program.getSourceFile(this.#user);
    return this.#program.getSemanticDiagnostics(file).map(({ start = 0, messageText }) => {
      const line = (file?.getLineAndCharacterOfPosition(start).line ?? 0) + 1;
      return `line ${line}: ${ts.flattenDiagnosticMessageText(messageText, ' ')}`;
    });
  }
}

function entriesOf(root: string): Map<string, string> {
  const found = new Map<string, string>();
  for (const folder of listPackageFolders(root)) {
    const at = join(root, 'packages', folder);
    const { name, exports } = JSON.parse(readFileSync(join(at, 'package.json'), 'utf8')) as Manifest;
    for (const [entry, conditions] of Object.entries(exports)) {
      const source = typeof conditions === 'string' ? undefined : conditions['@kv/source'];
      if (source !== undefined) found.set(name + entry.slice(1), join(at, source));
    }
  }
  return found;
}

/** The types of Node and of other people's packages are half of the work, and none of the names. */
function hostFor(files: ReadonlyMap<string, string>): ts.CompilerHost {
  const host = ts.createCompilerHost(options);
  const disk = { ...host };
  const cache = ts.createModuleResolutionCache(host.getCurrentDirectory(), (path) => path, options);
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseNone;
  host.fileExists = (path) => files.has(path) || disk.fileExists(path);
  host.readFile = (path) => files.get(path) ?? disk.readFile(path);
  host.getSourceFile = (path, version) => {
    const text = files.get(path);
    return text === undefined ? disk.getSourceFile(path, version) : ts.createSourceFile(path, text, version);
  };
  host.resolveModuleNameLiterals = (literals, from, redirected, settings, { impliedNodeFormat }) =>
    literals.map(({ text }) =>
      /^(\.|@kv\/)/.test(text)
        ? ts.resolveModuleName(text, from, settings, host, cache, redirected, impliedNodeFormat)
        : { resolvedModule: undefined },
    );
  return host;
}

/** `value` or `type`, then the names of its public members, or the texts that it is one of. */
function describe(exported: ts.Symbol, checker: ts.TypeChecker): string {
  const symbol = resolve(exported, checker);
  const isTypeOnly = exported.declarations?.some((each) => ts.isTypeOnlyImportOrExportDeclaration(each)) === true;
  const isValue = !isTypeOnly && (symbol.flags & ts.SymbolFlags.Value) !== 0;
  return [isValue ? 'value' : 'type', ...membersOf(symbol, checker)].join(' ');
}

/** A subclass inherits new members, so a class requires none. */
function describeRequired(exported: ts.Symbol, checker: ts.TypeChecker): string {
  const type = checker.getDeclaredTypeOfSymbol(resolve(exported, checker));
  if (!(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) || type.isClass()) return '';
  const required = checker.getPropertiesOfType(type).filter(({ flags }) => !(flags & ts.SymbolFlags.Optional));
  return required
    .filter(isPublic)
    .map(({ name }) => name)
    .join(' ');
}

function resolve(exported: ts.Symbol, checker: ts.TypeChecker): ts.Symbol {
  return exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
}

function membersOf(symbol: ts.Symbol, checker: ts.TypeChecker): string[] {
  if (!(symbol.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias))) return [];
  const type = checker.getDeclaredTypeOfSymbol(symbol);
  if (type.isUnion()) return type.types.flatMap((each) => (each.isStringLiteral() ? [each.value] : []));
  const statics = symbol.flags & ts.SymbolFlags.Class ? [...(symbol.exports?.values() ?? [])] : [];
  const own = type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection) ? checker.getPropertiesOfType(type) : [];
  return [...statics, ...own].filter(isPublic).map(({ name }) => name);
}

function isPublic({ name, declarations = [] }: ts.Symbol): boolean {
  const hidden = ts.ModifierFlags.Private | ts.ModifierFlags.Protected;
  return (
    /^[a-z]\w*$/i.test(name) &&
    name !== 'prototype' &&
    declarations.every(
      (each) =>
        !each.getSourceFile().fileName.includes('node_modules') && !(ts.getCombinedModifierFlags(each) & hidden),
    )
  );
}

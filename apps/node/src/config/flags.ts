/** Reads the command line of a node. The schema checks the values later. */
import { parseArgs } from 'node:util';

export interface FlagOption {
  /** The option's key in the configuration. */
  readonly key: string;
  readonly type: 'boolean' | 'string';
  /** True if a repeated flag adds a value. Otherwise the last value wins. */
  readonly isList?: boolean;
}

export type Warn = (warning: string) => void;

interface Flags {
  readonly options: Record<string, unknown>;
  readonly config: string | undefined;
  readonly faults: string[];
}

/** @param known the options, by flag name without the dashes */
export function readFlags(
  args: readonly string[],
  known: ReadonlyMap<string, FlagOption>,
  warn?: Warn,
): Flags | 'help' {
  // `strict` is off, because strict mode would stop at the first error.
  const { tokens } = parseArgs({ args: [...args], options: Object.fromEntries(known), strict: false, tokens: true });
  const given: Record<string, string | true> = {};
  const faults: string[] = [];
  for (const token of tokens) {
    const argument = args[token.index];
    if (argument === '--help' || argument === '-h') return 'help';
    const option = token.kind === 'option' ? known.get(token.name) : undefined;
    if (token.kind !== 'option' || option === undefined) {
      faults.push(`there is no option ${JSON.stringify(argument)}`);
      continue;
    }
    const { rawName, inlineValue, value = true } = token;
    const before = given[option.key];
    // `parseArgs` takes even the next flag as the value.
    const lacksValue = value === true ? option.type === 'string' : !inlineValue && value.startsWith('--');
    if (lacksValue) faults.push(`${rawName} needs a value`);
    else if (before !== undefined && option.isList) given[option.key] = `${before},${value}`;
    else {
      if (before !== undefined && before !== value)
        warn?.(`${rawName} is given twice, and only the last value is used`);
      given[option.key] = value;
    }
  }
  const { config, ...options } = given;
  return { options, config: config?.toString(), faults };
}

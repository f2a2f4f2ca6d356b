/** Reads the command line of a node. The schema checks the values later. */

export interface FlagOption {
  /** Its name in the configuration. */
  readonly key: string;
  /** True if it needs no value. */
  readonly isSwitch?: boolean;
  /** True if a repeated flag adds a value. Otherwise the last value wins. */
  readonly isList?: boolean;
}

export type Warn = (warning: string) => void;

interface Flags {
  readonly options: Record<string, unknown>;
  readonly config?: string;
  readonly help: boolean;
  readonly faults: string[];
}

export function readFlags(
  args: readonly string[],
  optionFor: (flag: string) => FlagOption | undefined,
  warn: Warn | undefined,
): Flags {
  const given: Record<string, string | boolean> = {};
  const faults: string[] = [];
  const rest = [...args];
  for (let argument = rest.shift(); argument !== undefined; argument = rest.shift()) {
    if (argument === '--help' || argument === '-h') return { options: {}, help: true, faults };
    const [flag, inline] = splitOnce(argument, '=');
    const option: FlagOption | undefined = flag === '--config' ? { key: 'config' } : optionFor(flag);
    if (option === undefined) {
      faults.push(`there is no option ${JSON.stringify(argument)}`);
      continue;
    }
    const { key, isSwitch, isList } = option;
    const [before, value] = [given[key], inline ?? (isSwitch ? true : nextValue(rest))];
    if (value === undefined) faults.push(`${flag} needs a value`);
    else if (before !== undefined && isList) given[key] = `${before},${value}`;
    else {
      if (before !== undefined && before !== value) warn?.(`${flag} is given twice, and only the last value counts`);
      given[key] = value;
    }
  }
  const { config, ...options } = given;
  return { options, help: false, faults, ...(config !== undefined && { config: String(config) }) };
}

/** A value is whatever follows, unless it looks like the next flag. */
function nextValue(rest: string[]): string | undefined {
  return rest[0]?.startsWith('--') ? undefined : rest.shift();
}

function splitOnce(text: string, separator: string): [string, string?] {
  const at = text.indexOf(separator);
  return at < 0 ? [text] : [text.slice(0, at), text.slice(at + 1)];
}

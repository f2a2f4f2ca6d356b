/**
 * Redis's Lua 5.1 with its libraries, compiled to WebAssembly. Its memory is put back to the first state after every script.
 * So a script leaves nothing for the next one: no setting of a library, no finalizer, and no garbage to collect.
 */
import { load, type LuaEngine, type RedisProps, type ReplyValue } from 'lua-redis-wasm';
import { redisVersion } from '../commands/server.ts';
import { asReply, bytesOf, type Protocol, type Reply, ReplyError, textOf } from '../protocol/reply.ts';
import type { ScriptCall } from '../store/script-runner.ts';
import { LuaMemory } from './lua-memory.ts';
import { encodeResult, toLua } from './lua-values.ts';
import { changedTables, prelude, runScript } from './prelude.ts';

type RunCommand = (words: readonly string[]) => Reply;
/** What {@link runScript} returns, or the library's error if it cannot encode that. */
type Outcome = [kind: Buffer, protocolOrMessage: number | Buffer, valueOrPlace?: ReplyValue] | { err: Buffer };

const maxReplyBytes = 4 * 1024 * 1024;
/** The limit on instructions cannot be turned off. With this one, the limit on time comes first. */
const maxFuel = 2 ** 31 - 1;

/** Scripts for older releases of Redis choose how they are replicated. Here that has no effect. */
const redisProps: RedisProps = {
  REDIS_VERSION: { value: redisVersion },
  REDIS_VERSION_NUM: { value: redisVersion.split('.').reduce((number, part) => 256 * number + Number(part), 0) },
  REPL_NONE: { value: 0 },
  REPL_AOF: { value: 1 },
  REPL_SLAVE: { value: 2 },
  REPL_REPLICA: { value: 2 },
  REPL_ALL: { value: 3 },
  replicate_commands: { returns: true },
  set_repl: { returns: null },
};

/** Where a table of Redis's Lua has the flag that makes it read-only. */
const readOnlyOffset = 8;

export class Interpreter {
  readonly #engine: LuaEngine;
  readonly #memory: LuaMemory;
  #runCommand: RunCommand | undefined;
  #protocol: Protocol = 2;
  /** An exception of a command that is no `ReplyError`. The library would turn it into an error that the script can catch. */
  #bug: { readonly error: unknown } | undefined;

  private constructor(module: Awaited<ReturnType<typeof load>>) {
    const call = (words: Buffer[]): ReplyValue => this.#call(words);
    const onSetResp = (protocol: Protocol): void => void (this.#protocol = protocol);
    this.#engine = module.create({ redisCall: call, redisPcall: call, log: () => undefined, onSetResp });
    // The library has no method for its memory.
    const { HEAPU8: bytes } = Reflect.get(this.#engine, 'exports') as { HEAPU8: Uint8Array };
    this.#runPrelude(bytes);
    this.#memory = new LuaMemory(bytes);
  }

  static async load(): Promise<Interpreter> {
    return new Interpreter(await load({ profile: 'redis-8.0', redisProps, limits: { maxFuel, maxReplyBytes } }));
  }

  /** Returns the encoded reply. @throws ReplyError if the script fails */
  run({ script, keys, args, mode, protocol }: ScriptCall, runCommand: RunCommand): string {
    this.#runCommand = runCommand;
    this.#protocol = 2;
    // From the first state, every script would draw the same numbers.
    const seed = mode === 'check' ? '' : String(Math.floor(Math.random() * 2 ** 31));
    const words = [...args, script.source, seed].map(bytesOf);
    const outcome = this.#engine.evalWithArgs(runScript, keys.map(bytesOf), words) as Outcome;
    const { hasStackOverflowed } = this.#memory;
    this.#memory.reset();
    if (this.#bug !== undefined) throw this.#bug.error;
    if (hasStackOverflowed) throw new ReplyError('the script nests calls or data too deeply; nothing was changed');
    if (!Array.isArray(outcome)) {
      const isLarge = outcome.err.includes('limit');
      const reason = isLarge ? `has more than ${maxReplyBytes} bytes` : 'cannot be a reply';
      throw new ReplyError(`the result of the script ${reason}; nothing was changed`);
    }
    const [kind, detail, last = null] = outcome;
    if (textOf(kind) === 'done') return encodeResult(last, protocol, detail === 3);
    // With `__tostring`, a script can make its message any value.
    const message = detail instanceof Uint8Array ? textOf(detail) : 'unknown error';
    if (textOf(kind) === 'invalid') throw new ReplyError(`Error compiling script (new function): ${message}`);
    throw failureOf(message, script.sha, textOf(last as Buffer));
  }

  #runPrelude(memory: Uint8Array): void {
    const flags = changedTables.map((name) => {
      const address = textOf(this.#engine.eval(`return tostring(${name})`) as Buffer).replace('table: ', '');
      return Number(address) + readOnlyOffset;
    });
    // The library locks the globals again before each script. So a command unlocks them, when the prelude is about to run.
    this.#runCommand = () => {
      for (const flag of flags) memory[flag] = 0;
      return null;
    };
    const install = "redis.call('unlock') assert(loadstring(ARGV[1], '=library'))() collectgarbage() return 1";
    const result = this.#engine.evalWithArgs(install, [], [prelude]);
    if (result !== 1) throw new Error(`its prelude failed: ${encodeResult(result, 2, false)}`);
    for (const flag of flags) memory[flag] = 1;
  }

  #call(words: readonly Buffer[]): ReplyValue {
    try {
      return toLua(this.#runCommand?.(words.map(textOf)) ?? null, this.#protocol);
    } catch (error) {
      if (!(error instanceof ReplyError)) this.#bug = { error };
      return toLua(asReply(error), 2);
    }
  }
}

/** Gives the library's markers the words of Redis. The error of a command keeps its code. */
function failureOf(text: string, sha: string, place: string): ReplyError {
  const [, code = 'ERR', message = text] = /^([A-Z]+) (.*)$/s.exec(text) ?? [];
  const plain = message
    .replace(/^library:\d+/, place)
    .replace(/^.{0,40}__RLUA_E__:command-arg-type/, 'Lua redis lib command arguments must be strings or integers')
    .replace(
      /^.{0,40}__RLUA_E__:global-read:(.*)/,
      `${place}: Script attempted to access nonexistent global variable '$1'`,
    );
  return new ReplyError(`${plain} script: ${sha}, on @${place}.`, code);
}

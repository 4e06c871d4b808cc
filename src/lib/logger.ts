/** Structured logs: pino, one JSON object per line on standard error, a child logger per scope. */

import { type Logger as Pino, pino } from 'pino';
import { withSourcePositions } from './source-positions.ts';

/**
 * The part of pino's interface that the code may use: `log.info({pod}, 'pod started')`.
 *
 * No line repeats a key. If the line has a fact's key already, with another value, the fact is
 * renamed: `node` becomes `otherNode`. A child's binding replaces its parent's of the same key.
 */
export interface Logger {
  debug(facts: object, message: string): void;
  info(facts: object, message: string): void;
  warn(facts: object, message: string): void;
  error(facts: object, message: string): void;
  child(bindings: object): Logger;
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent';

type Facts = Readonly<Record<string, unknown>>;

/** The keys that pino itself writes in every line. */
const LINE_KEYS: ReadonlySet<string> = new Set(['level', 'time', 'msg']);

/**
 * Creates the process's root logger. `level` defaults to info. Keys that hold secrets are redacted.
 * `sync` is for lines that precede an exit, which cancels asynchronous writes.
 */
export function createLogger(
  level: LogLevel = 'info',
  bindings: object = {},
  { sync = false } = {},
): Logger {
  const root = pino(
    {
      level,
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { error: serializeError },
      redact: ['token', 'secret', 'password', '*.token', '*.secret', '*.password'],
    },
    pino.destination({ fd: 2, sync }),
  );
  return new UniqueKeyLogger(root, bindings);
}

/** Pino joins bindings and facts as text, so it would write a key that both have twice. */
class UniqueKeyLogger implements Logger {
  readonly #root: Pino;
  readonly #bindings: Facts;
  readonly #pino: Pino;

  /** `root` has no bindings. */
  constructor(root: Pino, bindings: object) {
    this.#root = root;
    this.#bindings = withFreeKeys(bindings as Facts, {});
    this.#pino = root.child(this.#bindings);
  }

  debug(facts: object, message: string): void {
    this.#write('debug', facts, message);
  }

  info(facts: object, message: string): void {
    this.#write('info', facts, message);
  }

  warn(facts: object, message: string): void {
    this.#write('warn', facts, message);
  }

  error(facts: object, message: string): void {
    this.#write('error', facts, message);
  }

  child(bindings: object): Logger {
    return new UniqueKeyLogger(this.#root, { ...this.#bindings, ...bindings });
  }

  #write(level: Exclude<LogLevel, 'silent'>, facts: object, message: string): void {
    if (!this.#root.isLevelEnabled(level)) return;
    this.#pino[level](withFreeKeys(facts as Facts, this.#bindings), message);
  }
}

/** Renames or drops the facts whose keys the line has already. Copies `facts` only if it must. */
function withFreeKeys(facts: Facts, bindings: Facts): Facts {
  const isTaken = (key: string) => LINE_KEYS.has(key) || Object.hasOwn(bindings, key);
  if (!Object.keys(facts).some(isTaken)) return facts;
  const free: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(facts)) {
    if (value === bindings[key]) continue;
    let name = key;
    while (isTaken(name) || (name !== key && (name in facts || name in free))) {
      name = `other${name.charAt(0).toUpperCase()}${name.slice(1)}`;
    }
    free[name] = value;
  }
  return free;
}

function serializeError(error: Error): unknown {
  const fields = pino.stdSerializers.err(error);
  // Anything may be logged as `error`; pino passes on what is no Error.
  if (typeof fields?.stack !== 'string') return fields;
  return { ...fields, stack: withSourcePositions(fields.stack) };
}

/** A logger without output, for tests. */
export const silentLogger: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  child: () => silentLogger,
};

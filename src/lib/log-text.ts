/** Turns the end of a node's log, which is JSON, into lines for a person. Pure. */

type LogRecord = { readonly [key: string]: unknown };

/**
 * Fields that are not listed as facts: they have their own place in the line, or do not help to
 * find a cause.
 */
const NO_FACTS = new Set(['time', 'level', 'msg', 'error', 'node']);
const FACT_LENGTH_MAX = 80;

/**
 * Returns the last `count` lines of `log` as `time level: message: error (facts)`. Lines that are
 * no records stay as they are. Reports of stalls are left out: a slow machine logs little else.
 */
export function readableLog(log: string, count: number): string[] {
  const lines = log.split('\n').flatMap((line) => {
    const record = parseRecord(line);
    if (record === undefined) return line.trim() === '' ? [] : [line];
    return 'stallMs' in record ? [] : [describeRecord(record)];
  });
  return lines.slice(-count);
}

function parseRecord(line: string): LogRecord | undefined {
  try {
    const record = JSON.parse(line) as LogRecord | null;
    return typeof record?.['msg'] === 'string' ? record : undefined;
  } catch {
    return undefined;
  }
}

function describeRecord(record: LogRecord): string {
  const { time = '', level, msg, error } = record;
  const cause = (error as { message?: unknown } | null | undefined)?.message ?? error;
  const facts = Object.entries(record)
    .filter(([key, value]) => !NO_FACTS.has(key) && [value].flat().every(isScalar))
    .map(([key, value]) => `${key} ${String(value).slice(0, FACT_LENGTH_MAX)}`);
  const words = [level, msg, cause].filter(isScalar).join(': ');
  const clockTime = String(time).slice(11, 19);
  return `${clockTime} ${words}${facts.length > 0 ? ` (${facts.join(', ')})` : ''}`.trim();
}

const isScalar = (value: unknown): boolean => value !== undefined && typeof value !== 'object';

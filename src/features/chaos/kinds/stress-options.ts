/**
 * The options of stress-ng that a StressChaos may use. Others could read or write the node's files,
 * use its network, or change its kernel's settings. Pure.
 */

/**
 * A function that returns undefined for a valid option value, and otherwise describes what is
 * expected. 'flag' marks an option without a value.
 */
type Check = ((value: string) => string | undefined) | 'flag';

export type ParsedOptions = { readonly words: readonly string[] } | { readonly problem: string };

/**
 * `--hdd` writes its files to the node's disk, where they count toward none of the pod's limits.
 */
export const HDD_BYTES_MAX = 256 * 2 ** 20;

const UNIT_BYTES: Readonly<Record<string, number>> = { k: 2 ** 10, m: 2 ** 20, g: 2 ** 30 };

const upTo = (max: number) => (value: string) =>
  /^\d{1,9}$/.test(value) && Number(value) <= max ? undefined : `a number from 0 to ${max}`;
const matching = (pattern: RegExp, what: string) => (value: string) =>
  pattern.test(value) ? undefined : what;
const workers = upTo(8192);
const method = matching(/^[a-z][a-z\d-]{0,31}$/, 'the name of a method');
const size = matching(/^\d{1,15}[bkmg%]?$/i, 'a size such as 256M or 50%');

function hddSize(value: string): string | undefined {
  const [, digits, unit = ''] = /^(\d{1,15})([bkmg]?)$/.exec(value.toLowerCase()) ?? [];
  const isFit = Number(digits) * (UNIT_BYTES[unit] ?? 1) <= HDD_BYTES_MAX;
  return isFit ? undefined : 'a size of at most 256M';
}

/** Each of these options takes a number of workers; 0 means one worker per CPU. */
export const STRESSORS = [
  ...['--bigheap', '--brk', '--cache', '--cpu', '--fork', '--hdd', '--malloc', '--matrix'],
  ...['--memcpy', '--mmap', '--pipe', '--qsort', '--stream', '--switch', '--vm'],
];

const OPTIONS = new Map<string, Check>([
  ...STRESSORS.map((name) => [name, workers] as const),
  ['--cpu-load', upTo(100)],
  ['--cpu-load-slice', upTo(5000)],
  ['--cpu-method', method],
  // Few workers are allowed, because the size limit `--hdd-bytes` applies to each worker.
  ['--hdd', matching(/^[1-4]$/, 'a number from 1 to 4')],
  ['--hdd-bytes', hddSize],
  ['--malloc-bytes', size],
  ['--matrix-method', method],
  ['--matrix-size', upTo(8192)],
  ['--mmap-bytes', size],
  ['--timeout', matching(/^\d{1,9}[smhd]?$/, 'a time such as 600 or 10m')],
  ['--vm-bytes', size],
  ['--vm-hang', upTo(3600)],
  ['--vm-keep', 'flag'],
  ['--vm-method', method],
  ['--vm-populate', 'flag'],
]);

const SHORT = new Map([
  ['-c', '--cpu'],
  ['-d', '--hdd'],
  ['-l', '--cpu-load'],
  ['-m', '--vm'],
  ['-t', '--timeout'],
]);

/** Splits a text such as `--cpu 2 --timeout=10m` into arguments with long names, and checks each. */
export function parseStressOptions(text: string): ParsedOptions {
  const given = text
    .split(/\s+/)
    .filter((word) => word !== '')
    .flatMap((word) => /^(--[^=]+)=(.*)$/.exec(word)?.slice(1) ?? [word])
    .values();
  const words: string[] = [];
  for (const word of given) {
    const name = SHORT.get(word) ?? word;
    const check = OPTIONS.get(name);
    if (check === undefined) {
      const known = [...OPTIONS.keys()].sort().join(', ');
      return { problem: `${word.slice(0, 64)} is not carried out: use only ${known}` };
    }
    words.push(name);
    if (check === 'flag') continue;
    const value = given.next().value ?? '';
    const wanted = check(value);
    if (wanted !== undefined) return { problem: `${word} needs ${wanted}` };
    words.push(value);
  }
  return { words };
}

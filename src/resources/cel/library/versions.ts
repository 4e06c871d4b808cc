/**
 * The semver library of Kubernetes. It follows semver.org 2.0.0, so comparisons ignore build
 * metadata.
 */

import { compare, fail, fitsUint, Opaque, spendOn } from '../values.ts';
import { quote } from './conversions.ts';
import {
  type Overload,
  orderMethods,
  overload,
  SCANS,
  spendParsing,
  succeeds,
} from './overload.ts';

const SEMVER = 'kubernetes.Semver';
const NUMBERS = ['Major', 'Minor', 'Patch'];
const IDENTIFIER = /^[0-9A-Za-z-]+$/;

export class Version extends Opaque {
  readonly type = SEMVER;
  /** Major, minor and patch, then the pre-release identifiers. */
  readonly key: readonly (bigint | string)[];

  /** Parses a version. Throws Failure if it is malformed. */
  constructor(text: string) {
    super();
    spendParsing(text);
    if (text === '') fail('Version string empty');
    const parts = /^([^.]*)\.([^.]*)\.([^+-]*)(?:-([^+]*))?(?:\+(.*))?$/s.exec(text);
    if (parts === null) fail('No Major.Minor.Patch elements found');
    const numbers = NUMBERS.map((name, at) => parseNumber(parts[at + 1] ?? '', `${name} number`));
    this.key = [...numbers, ...(parts[4]?.split('.') ?? []).map(parseLabel)];
    for (const label of parts[5]?.split('.') ?? []) requireIdentifier(label, 'Build meta data');
  }
}

/** Declares `semver()` and the methods of its values. */
export function versionFunctions(): Overload[] {
  const parse = (text: string, isTolerant = false) =>
    new Version(isTolerant ? normalize(text) : text);
  return [
    ...['string', 'string, bool'].flatMap((params) => [
      overload(`semver(${params}): ${SEMVER}`, parse, SCANS),
      overload(`isSemver(${params}): bool`, succeeds<[string, boolean]>(parse), SCANS),
    ]),
    ...orderMethods(SEMVER, compareVersions),
    ...NUMBERS.map((name, at) =>
      overload(`.${name.toLowerCase()}(${SEMVER}): int`, ({ key }: Version) =>
        BigInt.asIntN(64, key[at] as bigint),
      ),
    ),
  ];
}

function parseNumber(text: string, what: string): bigint {
  if (/\D/.test(text)) fail(`Invalid character(s) found in ${what.toLowerCase()} ${quote(text)}`);
  if (/^0./.test(text)) fail(`${what} must not contain leading zeroes ${quote(text)}`);
  if (text !== '' && fitsUint(BigInt(text))) return BigInt(text);
  const why = text === '' ? 'invalid syntax' : 'value out of range';
  return fail(`strconv.ParseUint: parsing ${quote(text)}: ${why}`);
}

function parseLabel(text: string): bigint | string {
  requireIdentifier(text, 'Prerelease');
  return /\D/.test(text) ? text : parseNumber(text, 'Numeric PreRelease version');
}

function requireIdentifier(text: string, what: string): void {
  if (text === '') fail(`${what} is empty`);
  if (!IDENTIFIER.test(text))
    fail(`Invalid character(s) found in ${what.toLowerCase()} ${quote(text)}`);
}

/** Strips a leading `v` and leading zeros, and adds missing numbers. */
function normalize(text: string): string {
  spendParsing(text);
  const parts = text.replace(/^v/, '').split('.');
  if (parts.length < NUMBERS.length && /[+-]/.test(parts.at(-1) ?? '')) {
    fail('short version cannot contain PreRelease/Build meta data');
  }
  const strip = (part = '0') => (part.length > 1 ? `0${part}`.replace(/^0+(?=\d)/, '') : part);
  return [...NUMBERS.map((_, at) => strip(parts[at])), ...parts.slice(NUMBERS.length)].join('.');
}

function compareVersions({ key: a }: Version, { key: b }: Version): number {
  const shared = Math.min(a.length, b.length);
  for (let at = 0; at < shared; at++) {
    const [one = '', other = ''] = [a[at], b[at]];
    spendOn(one);
    // Numeric identifiers precede alphanumeric ones.
    if (typeof one !== typeof other) return typeof one === 'bigint' ? -1 : 1;
    if (one !== other) return compare(one, other);
  }
  // All shared parts are equal. A pre-release precedes its release, and of two pre-releases the one
  // with fewer identifiers comes first.
  return shared === NUMBERS.length ? compare(b.length, a.length) : compare(a.length, b.length);
}

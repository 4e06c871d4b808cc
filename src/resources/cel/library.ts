/**
 * The CEL libraries of Kubernetes: lists, regular expressions, sets, quantities, URLs, addresses,
 * versions and named formats. Functions in a namespace (`sets.contains`) are methods of a constant
 * of that name.
 */

import {
  dns1035LabelProblems,
  dnsLabelProblems,
  dnsSubdomainProblems,
  labelKeyProblems,
  labelValueProblems,
} from '../common/names-validation.ts';
import {
  addQuantities,
  compareQuantities,
  isWhole,
  parseQuantity,
  type Quantity,
  quantityFromUnits,
  subtractQuantities,
  unitsOf,
} from '../common/quantity.ts';
import { hasFormat } from '../patterns/formats.ts';
import { patternOf } from '../patterns/pattern.ts';
import { addressLibrary } from './addresses.ts';
import { authorizerLibrary } from './authorizer.ts';
import { type CelEnvironment, createEnvironment, optional } from './language.ts';
import { pairLoops } from './pair-loops.ts';
import { versionLibrary } from './versions.ts';

class QuantityValue {
  readonly quantity: Quantity;
  constructor(quantity: Quantity) {
    this.quantity = quantity;
  }
}
class UrlValue {
  readonly url: URL;
  constructor(url: URL) {
    this.url = url;
  }
}
class FormatValue {
  readonly problems: (value: string) => readonly string[];
  constructor(problems: (value: string) => readonly string[]) {
    this.problems = problems;
  }
}
class SetsNamespace {}
class FormatNamespace {}
class JsonPatchNamespace {}
class StringsNamespace {}

type Comparable = number | bigint | string | boolean | Date;

let environment: CelEnvironment | undefined;

/** The base environment of all rules. */
export function kubernetesEnvironment(): CelEnvironment {
  if (environment === undefined) {
    environment = createEnvironment();
    listFunctions(environment);
    textFunctions(environment);
    quantityFunctions(environment);
    urlFunctions(environment);
    formatFunctions(environment);
    addressLibrary(environment);
    authorizerLibrary(environment);
    versionLibrary(environment);
    patchFunctions(environment);
    pairLoops(environment);
  }
  return environment;
}

/** `jsonpatch.escapeKey`: escapes `~` and `/` in names. */
function patchFunctions(env: CelEnvironment): void {
  env
    .registerType('JsonPatchNamespace', { ctor: JsonPatchNamespace, fields: {} })
    .registerConstant('jsonpatch', 'JsonPatchNamespace', new JsonPatchNamespace())
    .registerFunction('JsonPatchNamespace.escapeKey(string): string', (_: unknown, key: string) =>
      key.replaceAll('~', '~0').replaceAll('/', '~1'),
    );
}

function listFunctions(env: CelEnvironment): void {
  const ordered = (list: readonly Comparable[]) =>
    list.every((item, at) => at === 0 || (list[at - 1] as Comparable) <= item);
  const extreme = (
    list: readonly Comparable[],
    wins: (a: Comparable, b: Comparable) => boolean,
  ) => {
    if (list.length === 0) throw new Error('min/max called on empty list');
    return list.reduce((best, item) => (wins(item, best) ? item : best));
  };
  const sum = (list: readonly (number | bigint)[]) =>
    list.reduce(
      (total, item) => (total as number) + (item as number),
      list.length > 0 && typeof list[0] === 'number' ? 0 : 0n,
    );
  env
    .registerOperator('google.protobuf.Timestamp == null', () => false)
    .registerOperator('google.protobuf.Duration == null', () => false)
    .registerFunction('list.first(): optional', (list: unknown[]) => optional(list[0]))
    .registerFunction('list.last(): optional', (list: unknown[]) => optional(list.at(-1)))
    .registerFunction('list.isSorted(): bool', ordered)
    .registerFunction('list.sum(): dyn', sum)
    .registerFunction('list.min(): dyn', (list: Comparable[]) => extreme(list, (a, b) => a < b))
    .registerFunction('list.max(): dyn', (list: Comparable[]) => extreme(list, (a, b) => a > b))
    .registerFunction('list.indexOf(dyn): int', (list: unknown[], item: unknown) =>
      BigInt(list.indexOf(item)),
    )
    .registerFunction('list.lastIndexOf(dyn): int', (list: unknown[], item: unknown) =>
      BigInt(list.lastIndexOf(item)),
    );
  const within = (inner: unknown[], outer: unknown[]) => inner.every((one) => outer.includes(one));
  env
    .registerType('SetsNamespace', { ctor: SetsNamespace, fields: {} })
    .registerConstant('sets', 'SetsNamespace', new SetsNamespace())
    .registerFunction('SetsNamespace.contains(list, list): bool', (_: unknown, a: [], b: []) =>
      within(b, a),
    )
    .registerFunction(
      'SetsNamespace.equivalent(list, list): bool',
      (_: unknown, a: [], b: []) => within(a, b) && within(b, a),
    )
    .registerFunction('SetsNamespace.intersects(list, list): bool', (_: unknown, a: [], b: []) =>
      a.some((one) => b.includes(one)),
    );
}

function textFunctions(env: CelEnvironment): void {
  const all = (text: string, pattern: string, limit = -1n) =>
    patternOf(pattern).findAll(text, limit < 0n ? Number.POSITIVE_INFINITY : Number(limit));
  env
    .registerFunction('string.find(string): string', (text: string, pattern: string) => {
      return all(text, pattern, 1n)[0] ?? '';
    })
    .registerFunction('string.findAll(string): list<string>', all)
    .registerFunction('string.findAll(string, int): list<string>', all)
    .registerFunction('string.charAt(int): string', (text: string, at: bigint) => {
      return [...text][Number(at)] ?? '';
    })
    .registerFunction(
      'string.replace(string, string): string',
      (text: string, a: string, b: string) => text.split(a).join(b),
    )
    .registerFunction(
      'string.replace(string, string, int): string',
      (text: string, a: string, b: string, times: bigint) => {
        let left = times < 0n ? Number.MAX_SAFE_INTEGER : Number(times);
        return text.replaceAll(a, (found) => (left-- > 0 ? b : found));
      },
    )
    .registerType('StringsNamespace', { ctor: StringsNamespace, fields: {} })
    .registerConstant('strings', 'StringsNamespace', new StringsNamespace())
    .registerFunction('StringsNamespace.quote(string): string', (_: unknown, text: string) =>
      JSON.stringify(text),
    )
    .registerFunction('string.reverse(): string', (text: string) => [...text].reverse().join(''))
    .registerFunction('string.format(list): string', formatted);
}

/** `format()` of strings, with the verbs that messages use. */
function formatted(text: string, values: readonly unknown[]): string {
  let next = 0;
  return text.replaceAll(
    /%(?:\.(\d+))?([%sdfebxXo])/g,
    (_whole, digits: string | undefined, verb: string) => {
      if (verb === '%') return '%';
      const value = values[next];
      next += 1;
      switch (verb) {
        case 'f':
          return Number(value).toFixed(digits === undefined ? 6 : Number(digits));
        case 'e':
          return Number(value).toExponential(digits === undefined ? 6 : Number(digits));
        case 'b':
        case 'o':
        case 'x':
        case 'X': {
          const base = verb === 'b' ? 2 : verb === 'o' ? 8 : 16;
          const shown = BigInt(value as bigint).toString(base);
          return verb === 'X' ? shown.toUpperCase() : shown;
        }
        default:
          return shownValue(value);
      }
    },
  );
}

function shownValue(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(shownValue).join(', ')}]`;
  if (value instanceof Date) return value.toISOString().replace(/\.000Z$/, 'Z');
  return String(value);
}

function quantityFunctions(env: CelEnvironment): void {
  const parse = (text: string): QuantityValue => {
    const quantity = parseQuantity(text);
    if (quantity === undefined) throw new Error(`${JSON.stringify(text)} is not a quantity`);
    return new QuantityValue(quantity);
  };
  const units = (value: bigint) => quantityFromUnits(value, 'DecimalSI');
  const compare = ({ quantity: a }: QuantityValue, { quantity: b }: QuantityValue) =>
    compareQuantities(a, b);
  const of = (quantity: Quantity) => new QuantityValue(quantity);
  const type = 'kubernetes.Quantity';
  env
    .registerType(type, { ctor: QuantityValue, fields: {} })
    .registerFunction(`quantity(string): ${type}`, parse)
    .registerFunction(
      'isQuantity(string): bool',
      (text: string) => parseQuantity(text) !== undefined,
    )
    .registerFunction(`${type}.sign(): int`, ({ quantity }: QuantityValue) =>
      BigInt(Math.sign(Number(quantity.nanos))),
    )
    .registerFunction(
      `${type}.isGreaterThan(${type}): bool`,
      (a: QuantityValue, b: QuantityValue) => compare(a, b) > 0,
    )
    .registerFunction(
      `${type}.isLessThan(${type}): bool`,
      (a: QuantityValue, b: QuantityValue) => compare(a, b) < 0,
    )
    .registerFunction(`${type}.compareTo(${type}): int`, (a: QuantityValue, b: QuantityValue) =>
      BigInt(compare(a, b)),
    )
    .registerOperator(
      `${type} == ${type}`,
      (a: QuantityValue, b: QuantityValue) => compare(a, b) === 0,
    )
    .registerFunction(`${type}.isInteger(): bool`, ({ quantity }: QuantityValue) =>
      isWhole(quantity),
    )
    .registerFunction(`${type}.asInteger(): int`, ({ quantity }: QuantityValue) => {
      if (!isWhole(quantity)) throw new Error('cannot convert value to integer');
      return BigInt(unitsOf(quantity));
    })
    .registerFunction(
      `${type}.asApproximateFloat(): double`,
      ({ quantity }: QuantityValue) => Number(quantity.nanos) / 1e9,
    )
    .registerFunction(`${type}.add(${type}): ${type}`, (a: QuantityValue, b: QuantityValue) =>
      of(addQuantities(a.quantity, b.quantity)),
    )
    .registerFunction(`${type}.add(int): ${type}`, (a: QuantityValue, b: bigint) =>
      of(addQuantities(a.quantity, units(b))),
    )
    .registerFunction(`${type}.sub(${type}): ${type}`, (a: QuantityValue, b: QuantityValue) =>
      of(subtractQuantities(a.quantity, b.quantity)),
    )
    .registerFunction(`${type}.sub(int): ${type}`, (a: QuantityValue, b: bigint) =>
      of(subtractQuantities(a.quantity, units(b))),
    );
}

function urlFunctions(env: CelEnvironment): void {
  const parse = (text: string): UrlValue => {
    // A path alone is a URL, too; its placeholder host is never shown.
    const url = text.startsWith('/') ? new URL(text, 'none://') : new URL(text);
    return new UrlValue(url);
  };
  const part = (name: string, read: (url: URL) => unknown, type = 'string') =>
    env.registerFunction(`kubernetes.URL.${name}(): ${type}`, ({ url }: UrlValue) => read(url));
  env
    .registerType('kubernetes.URL', { ctor: UrlValue, fields: {} })
    .registerFunction('url(string): kubernetes.URL', parse)
    .registerFunction(
      'isURL(string): bool',
      (text: string) => text.startsWith('/') || URL.canParse(text),
    )
    .registerOperator(
      'kubernetes.URL == kubernetes.URL',
      (a: UrlValue, b: UrlValue) => a.url.href === b.url.href,
    );
  part('getScheme', ({ protocol }) => (protocol === 'none:' ? '' : protocol.slice(0, -1)));
  part('getHost', ({ host }) => host);
  part('getHostname', ({ hostname }) => hostname.replace(/^\[(.*)\]$/, '$1'));
  part('getPort', ({ port }) => port);
  part('getEscapedPath', ({ pathname }) => pathname);
  const query = ({ searchParams }: URL) =>
    new Map([...new Set(searchParams.keys())].map((key) => [key, searchParams.getAll(key)]));
  part('getQuery', query, 'map<string, list<string>>');
}

function formatFunctions(env: CelEnvironment): void {
  const ofFormat = (format: string) => (value: string) =>
    hasFormat(value, format) ? [] : [`must be of format ${format}`];
  const formats: Readonly<Record<string, (value: string) => readonly string[]>> = {
    dns1123Label: dnsLabelProblems,
    dns1123Subdomain: dnsSubdomainProblems,
    dns1035Label: dns1035LabelProblems,
    qualifiedName: labelKeyProblems,
    labelValue: labelValueProblems,
    uri: ofFormat('uri'),
    uuid: ofFormat('uuid'),
    byte: ofFormat('byte'),
    date: ofFormat('date'),
    datetime: ofFormat('datetime'),
  };
  const type = 'kubernetes.NamedFormat';
  env
    .registerType(type, { ctor: FormatValue, fields: {} })
    .registerType('FormatNamespace', { ctor: FormatNamespace, fields: {} })
    .registerConstant('format', 'FormatNamespace', new FormatNamespace())
    .registerFunction(
      `${type}.validate(string): optional<list<string>>`,
      (format: FormatValue, value: string) => {
        const problems = format.problems(value);
        return optional(problems.length === 0 ? undefined : problems);
      },
    )
    .registerFunction(
      `FormatNamespace.named(string): optional<${type}>`,
      (_: unknown, name: string) => {
        const problems = Object.hasOwn(formats, name) ? formats[name] : undefined;
        return optional(problems === undefined ? undefined : new FormatValue(problems));
      },
    );
  for (const [name, problems] of Object.entries(formats)) {
    const value = new FormatValue(problems);
    env.registerFunction(`FormatNamespace.${name}(): ${type}`, () => value);
  }
}

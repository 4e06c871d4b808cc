/**
 * YAML as Kubernetes' parser and writer (sigs.k8s.io/yaml) treat it: scalars of YAML 1.1, in which
 * manifests are written. `0400` is octal, `on` and `yes` are true, `<<` merges; timestamps and base
 * 60 numbers stay strings.
 */

import { type ScalarTag, Schema } from 'yaml';
import { type Int64, toInt64 } from './exact-json.ts';

const INTEGER = /^[-+]?(?:0[bB][01_]+|0[xX][0-9a-fA-F_]+|0[oO]?[0-7_]+|[1-9][0-9_]*)$/;
/** `.inf` and `.nan` are the same in YAML 1.2. */
const FLOAT = /^[-+]?(?:[0-9][0-9_]*(?:\.[0-9_]*)?|\.[0-9]+)(?:[eE][-+]?[0-9]+)?$/;

const scalar = (tag: string, test: RegExp, resolve: (text: string) => unknown): ScalarTag => ({
  tag: `tag:yaml.org,2002:${tag}`,
  default: true,
  test,
  resolve,
});

const WORDS_OF_1_1: readonly ScalarTag[] = [
  scalar('bool', /^(?:[yY]|yes|Yes|YES|on|On|ON)$/, () => true),
  scalar('bool', /^(?:[nN]|no|No|NO|off|Off|OFF)$/, () => false),
  scalar('int', INTEGER, (text) => finiteOr(integerOf(text), text)),
  scalar('float', FLOAT, (text) => finiteOr(Number(text.replaceAll('_', '')), text)),
  // Strings to Kubernetes, but not to other parsers: defined here so that they are written in
  // quotes.
  scalar('timestamp', /^\d{4}-\d\d?-\d\d?(?:[Tt ]|$)/, (text) => text),
  scalar('int', /^[-+]?\d[\d_]*(?::[0-5]?\d)+(?:\.[\d_]*)?$/, (text) => text),
  {
    tag: 'tag:yaml.org,2002:binary',
    resolve: (text: string) => Buffer.from(text, 'base64').toString(),
  },
];

/** Reads and writes scalars like Kubernetes: parsers of YAML 1.1 and 1.2 read its output alike. */
export const KUBERNETES_YAML: Schema = new Schema({
  schema: 'core',
  customTags: (core) => [...WORDS_OF_1_1, ...core, 'merge'],
});

/** A number that overflows stays a string, as in Go. A commit's short hash may be `123e456`. */
function finiteOr(number: Int64, text: string): Int64 | string {
  return typeof number === 'bigint' || Number.isFinite(number) ? number : text;
}

function integerOf(text: string): Int64 {
  const digits = text.replace(/^[-+]/, '').replaceAll('_', '');
  // JavaScript's literals have the same prefixes, except for the octal numbers of YAML 1.1.
  const literal = /^0[0-7]+$/.test(digits) ? `0o${digits}` : digits;
  const sign = text.startsWith('-') ? -1 : 1;
  const size = Number(literal);
  const isRounded = size > Number.MAX_SAFE_INTEGER && Number.isFinite(size);
  return isRounded ? toInt64(BigInt(sign) * BigInt(literal)) : sign * size;
}

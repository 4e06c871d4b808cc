/** Makes the fields of a Bundle's spec from flags. Pure. */

import { siteName } from '../../../cli/cluster-access.ts';
import { parseLabelSelector } from '../../../resources/common/labels.ts';
import type { LabelSelector } from '../../../resources/generated/kinds.ts';
import { invalid } from '../folder/file-tree.ts';
import { selectorOf } from '../folder/settings-file.ts';
import type { RolloutPolicy, Values, Wave } from '../kinds/bundle.ts';
import type { RolloutFlags } from './rollout-flags.ts';

const VALUE = /^([\w-]+(?:\.[\w-]+)*)=(.*)$/s;
const VALUE_FOR_SOME = /^([^:]+):([\w-]+(?:\.[\w-]+)*)=(.*)$/s;

/** Returns only the fields of the roll-out policy that the flags set. */
export function policyOf({
  wave,
  soak,
  deadline,
  tolerate,
  onFailure,
}: RolloutFlags): Partial<RolloutPolicy> {
  return {
    ...(wave && { waves: wave.map(waveOf) }),
    ...(soak !== undefined && { soakSeconds: soak }),
    ...(deadline !== undefined && { deadlineSeconds: deadline }),
    ...(tolerate !== undefined && { toleratedFailures: tolerate }),
    ...(onFailure && { onFailure: onFailure === 'stop' ? 'Stop' : 'Undo' }),
  };
}

/** Takes `@berlin:` off the text of `--set` or `--values`. */
export function splitSite(written: string): { readonly site?: string; readonly rest: string } {
  const [, site, rest = written] = /^@([^:=/]*):(.*)$/s.exec(written) ?? [];
  return { rest, ...(site !== undefined && { site: siteName(site) }) };
}

/**
 * Returns the two possible keys of an ambiguous `--set` argument, or else undefined. For example,
 * `dsn=mysql:host=db` is either the value `dsn`, or the value `host` for the sites with the label
 * `dsn=mysql`. The result is `['dsn', 'host']`.
 */
export function rivalKeysOf(written: string): readonly [string, string] | undefined {
  const [, label] = VALUE.exec(written) ?? [];
  const [, labels = '', path] = VALUE_FOR_SOME.exec(written) ?? [];
  const isBoth = label && path && parseLabelSelector(labels).kind !== 'invalid';
  return isBoth ? [label, path] : undefined;
}

/**
 * Parses `[selector:]a.b=value`. As in Helm, only whole numbers, true and false are converted, so
 * `1.10` stays a string. `hasSelector` decides if the text can be read with or without a selector.
 */
export function parseValue(
  written: string,
  hasSelector: boolean,
): {
  readonly selector?: LabelSelector;
  readonly values: Values;
} {
  const plain = hasSelector ? null : VALUE.exec(written);
  const [labels, path, value = ''] = plain
    ? [undefined, ...plain.slice(1)]
    : (VALUE_FOR_SOME.exec(written)?.slice(1) ?? []);
  if (path === undefined)
    throw invalid(
      '--set: expected key=value, region=north:key=value or @berlin:key=value; put other forms into fleet.yaml',
    );
  // Helm would read these as several values, or as a list.
  if (/,[\w.-]+=|^\{.*\}$/.test(value))
    throw invalid(`--set ${path}: give each value its own --set; put other forms into fleet.yaml`);
  const leaf: unknown = /^(true|false|0|-?[1-9]\d{0,14})$/.test(value) ? JSON.parse(value) : value;
  const values = path.split('.').reduceRight((inner, key) => ({ [key]: inner }), leaf) as Values;
  return { values, ...(labels && { selector: selectorOf(labels, '--set') }) };
}

function waveOf(written: string): Wave {
  const [, labels, count, percent] = /^(?:(.+):)?(-?[\d.]+)(%?)$/.exec(written) ?? [];
  if (count === undefined) return { selector: selectorOf(written, '--wave') };
  if (!/^[1-9]\d*$/.test(count) || (percent && Number(count) > 100))
    throw invalid(`--wave ${written}: give 1 or more sites, or a whole percentage from 1% to 100%`);
  return {
    sites: percent ? `${count}%` : Number(count),
    ...(labels && { selector: selectorOf(labels, '--wave') }),
  };
}

/** NetworkChaos: the parsers of its values, and its validation. */

import { isIP } from 'node:net';
import { canonicalIp, formatRange, parsePort, parseRange } from '../../../lib/ip.ts';
import { invalid, required, tooMany } from '../../../resources/common/field-errors.ts';
import type { FieldError } from '../../../resources/types.ts';
import { chaosDurationMs } from './duration.ts';
import type { IgnoredField, SpecRules } from './rules.ts';
import type { NetworkChaosSpec } from './schemas/pod-faults.ts';

/** `address` is an address or a CIDR block in canonical form. */
export type ExternalTarget = ({ readonly address: string } | { readonly name: string }) & {
  readonly port?: number;
};

/** Every action but `partition` and `bandwidth` applies all of these that are set. */
const NETEM_FIELDS = ['delay', 'loss', 'duplicate', 'corrupt', 'rate'] as const;
const EXTERNAL_TARGETS_MAX = 100;
/** The limit comes from tc, which passes a delay to the kernel in 32 bits. */
const DELAY_MS_MAX = 240_000;
/** Queued packets use kernel memory, which does not count toward the pod's memory limit. */
const QUEUE_BYTES_MAX = 64 * 2 ** 20;
const UINT32_MAX = 2 ** 32 - 1;
const BITS_PER_SECOND_MAX = 1e12;
const RATE_PREFIXES = ['', 'k', 'm', 'g', 't'];
const HOST_NAME = /^(?=.{1,254}$)([\w-]{1,63}\.)*[a-z_][\w-]{0,62}\.?$/i;

export const networkChaosRules: SpecRules<NetworkChaosSpec> = {
  validate: (spec, field) => [
    ...validateAction(spec, field),
    ...validateDelay(spec.delay, `${field}.delay`),
    ...validateChance(spec.loss, 'loss', `${field}.loss`),
    ...validateChance(spec.duplicate, 'duplicate', `${field}.duplicate`),
    ...validateChance(spec.corrupt, 'corrupt', `${field}.corrupt`),
    ...validateRate(spec.rate?.rate, `${field}.rate.rate`),
    ...validateBandwidth(spec.bandwidth, `${field}.bandwidth`),
    ...validateExternalTargets(spec.externalTargets ?? [], `${field}.externalTargets`),
    ...validateDevice(spec.device, `${field}.device`),
    ...validateDevice(spec.targetDevice, `${field}.targetDevice`),
  ],
  ignored,
};

/** Parses `25` or `0.5`; undefined unless it is from 0 to 100. An absent or empty text is 0. */
export function parsePercent(text = ''): number | undefined {
  return /^(\d+\.?\d*|\.\d+)?$/.test(text) && Number(text) <= 100 ? Number(text) : undefined;
}

/** Parses `10mbit` or `100kbps` into bits per second. As in tc, `bps` is bytes per second. */
export function parseRate(text: string): number | undefined {
  const [, digits, prefix = '', unit] = /^\s*(\d+)\s*([kmgt]?)(bit|bps)\s*$/i.exec(text) ?? [];
  const scale = 1000 ** RATE_PREFIXES.indexOf(prefix.toLowerCase());
  const bits = Number(digits) * scale * (unit?.toLowerCase() === 'bps' ? 8 : 1);
  return bits >= 8 && bits <= BITS_PER_SECOND_MAX ? bits : undefined;
}

/** Parses an address, a CIDR block or a name, each with an optional port: `[fd00::/64]:22`. */
export function parseExternalTarget(text: string): ExternalTarget | undefined {
  const [, bracketed, plain, digits] = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(text) ?? [];
  const host = bracketed ?? plain ?? text;
  const port = digits === undefined ? undefined : parsePort(digits);
  if ((digits !== undefined && port === undefined) || host.includes('%')) return undefined;
  const at = port === undefined ? {} : { port };
  const range = parseRange(host);
  if (range) return { address: formatRange(range), ...at };
  if (isIP(host) !== 0) return { address: canonicalIp(host), ...at };
  return HOST_NAME.test(host) ? { name: host, ...at } : undefined;
}

/** The spec without the settings that its action ignores. */
export function withoutIgnored(spec: NetworkChaosSpec): NetworkChaosSpec {
  const paths = new Set(ignored(spec).map(({ path }) => path));
  const kept = Object.entries(spec).filter(([name]) => !paths.has(name));
  return Object.fromEntries(kept) as NetworkChaosSpec;
}

function settingsOf({ action }: NetworkChaosSpec): readonly (keyof NetworkChaosSpec)[] {
  if (action === 'partition') return [];
  return action === 'bandwidth' ? [action] : NETEM_FIELDS;
}

function ignored(spec: NetworkChaosSpec): IgnoredField[] {
  const why = `the action ${spec.action} does not use it: make it an experiment of its own`;
  return [...NETEM_FIELDS, 'bandwidth' as const]
    .filter((name) => spec[name] !== undefined && !settingsOf(spec).includes(name))
    .map((path) => ({ path, why }));
}

function validateAction(spec: NetworkChaosSpec, field: string): FieldError[] {
  const { action } = spec;
  if (action === 'partition' || settingsOf(spec).some((name) => spec[name] !== undefined))
    return [];
  const missing =
    action === 'netem'
      ? required(`${field}.delay`, `the action netem needs one of ${NETEM_FIELDS.join(', ')}`)
      : required(`${field}.${action}`, `the action ${action} takes its settings from this field`);
  return [missing];
}

function validateDelay(delay: NetworkChaosSpec['delay'], field: string): FieldError[] {
  if (delay === undefined) return [];
  const { latency, jitter, correlation, reorder } = delay;
  const time = (name: string, text: string): FieldError[] => {
    const ms = chaosDurationMs(text) ?? -1;
    if (ms >= 0 && ms <= DELAY_MS_MAX) return [];
    return [invalid(`${field}.${name}`, text, 'must be a duration from 0ms to 4m, such as 100ms')];
  };
  const errors = [
    ...time('latency', latency),
    ...time('jitter', jitter || '0'),
    ...validatePercent(correlation, `${field}.correlation`),
    ...validateChance(reorder, 'reorder', `${field}.reorder`),
    ...validateUint32(reorder?.gap, `${field}.reorder.gap`),
  ];
  if (reorder === undefined || chaosDurationMs(latency) !== 0) return errors;
  const detail = 'must be above 0 with reorder: a packet is reordered by skipping the delay';
  return [...errors, invalid(`${field}.latency`, latency, detail)];
}

function validateChance<Name extends string>(
  chance: (Record<Name, string> & { correlation?: string }) | undefined,
  name: Name,
  field: string,
): FieldError[] {
  if (chance === undefined) return [];
  return [
    ...validatePercent(chance[name], `${field}.${name}`),
    ...validatePercent(chance.correlation, `${field}.correlation`),
  ];
}

function validatePercent(text: string | undefined, field: string): FieldError[] {
  if (parsePercent(text) !== undefined) return [];
  return [invalid(field, text, 'must be a percentage from "0" to "100", without the sign %')];
}

function validateRate(text: string | undefined, field: string): FieldError[] {
  if (text === undefined || parseRate(text) !== undefined) return [];
  const units = 'bit, kbit, mbit, gbit or tbit, or for bytes bps, kbps, mbps or gbps';
  return [invalid(field, text, `must be from 1bps to 1tbit: a whole number with ${units}`)];
}

function validateUint32(value: number | undefined, field: string): FieldError[] {
  if (value === undefined || (value >= 0 && value <= UINT32_MAX)) return [];
  return [invalid(field, value, `must be from 0 to ${UINT32_MAX}`)];
}

function validateBandwidth(bandwidth: NetworkChaosSpec['bandwidth'], field: string): FieldError[] {
  if (bandwidth === undefined) return [];
  const { rate, limit, peakrate = 0, minburst = 0 } = bandwidth;
  const errors = [
    ...validateRate(rate, `${field}.rate`),
    ...(['buffer', 'minburst'] as const).flatMap((name) =>
      validateUint32(bandwidth[name], `${field}.${name}`),
    ),
  ];
  if (limit < 0 || limit > QUEUE_BYTES_MAX) {
    const detail = `must be from 0 to ${QUEUE_BYTES_MAX} (64 MiB): the bytes that may wait on the node`;
    errors.push(invalid(`${field}.limit`, limit, detail));
  }
  if (peakrate > 0 && minburst === 0) {
    errors.push(
      required(`${field}.minburst`, 'peakrate needs it: set it to the MTU, such as 1500'),
    );
  }
  if (peakrate === 0 && minburst > 0) {
    errors.push(required(`${field}.peakrate`, 'minburst has no effect without it'));
  }
  if (peakrate > 0 && (peakrate <= (parseRate(rate) ?? 0) || peakrate > BITS_PER_SECOND_MAX)) {
    const detail = 'must be in bits per second, above rate, and at most 1000000000000';
    errors.push(invalid(`${field}.peakrate`, peakrate, detail));
  }
  return errors;
}

function validateExternalTargets(targets: readonly string[], field: string): FieldError[] {
  if (targets.length > EXTERNAL_TARGETS_MAX) {
    return [tooMany(field, targets.length, EXTERNAL_TARGETS_MAX)];
  }
  const detail =
    'must be an address, a CIDR block or a name, with or without a port, such as 192.0.2.0/24 or example.com:443';
  return targets.flatMap((text, index) =>
    parseExternalTarget(text) ? [] : [invalid(`${field}[${index}]`, text, detail)],
  );
}

function validateDevice(device: string | undefined, field: string): FieldError[] {
  // `ip link` shows a veth device as eth0@if7, so accept a name with such a suffix.
  if (!device || device.split('@')[0] === 'eth0') return [];
  return [invalid(field, device, "only the pod's interface eth0 is supported: remove the field")];
}

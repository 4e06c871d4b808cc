/** The address ranges of pods and Services, of one family or of both. Pure. */

import { SkeinError } from '../lib/errors.ts';
import {
  cidrAddress,
  cidrsOverlap,
  familyOf,
  formatRange,
  type IpFamily,
  parseIp,
  parseRange,
} from '../lib/ip.ts';
import { expected, text } from './setting-readers.ts';

/**
 * The ranges as written in flags and files: one CIDR block, or two separated by a comma, the
 * primary family first.
 */
export type CidrSettings = { readonly clusterCidr: string; readonly serviceCidr: string };

/** One block per family, the primary family first; both lists have the same families. */
export type ClusterCidrs = {
  readonly clusterCidrs: readonly string[];
  readonly serviceCidrs: readonly string[];
};

type CidrKey = keyof CidrSettings;

/**
 * Defaults, and the limits of the prefix length. The IPv6 defaults are unique local addresses
 * (RFC 4193), with room for as many nodes and Services as the IPv4 ones.
 */
const RANGES = {
  clusterCidr: {
    IPv4: { standard: '10.244.0.0/16', minBits: 8, maxBits: 22 },
    IPv6: { standard: 'fd00:10:244::/56', minBits: 32, maxBits: 62 },
  },
  serviceCidr: {
    IPv4: { standard: '10.96.0.0/16', minBits: 12, maxBits: 24 },
    IPv6: { standard: 'fd00:10:96::/112', minBits: 108, maxBits: 120 },
  },
} as const;

/**
 * Ranges to use instead of a default that the local network already uses. The last IPv4 range of
 * each list is reserved for benchmarks (RFC 2544). It is outside Docker's address pools, unlike
 * most of 172.16.0.0/12 and 192.168.0.0/16.
 */
const ALTERNATIVES = {
  clusterCidr: {
    IPv4: ['10.245.0.0/16', '10.246.0.0/16', '10.144.0.0/16', '198.18.0.0/16'],
    IPv6: ['fd00:10:245::/56', 'fd53:6b65:696e:100::/56'],
  },
  serviceCidr: {
    IPv4: ['10.97.0.0/16', '10.98.0.0/16', '10.196.0.0/16', '198.19.0.0/16'],
    IPv6: ['fd00:10:97::/112', 'fd53:6b65:696e:96::/112'],
  },
} as const;

/** Loopback, IPv4-mapped, link-local and multicast addresses: the kernel does not forward them. */
const UNROUTABLE_IPV6 = ['::/8', 'fe80::/10', 'ff00::/8'];

/** Returns the ranges as lists. */
export function cidrsOf({ clusterCidr, serviceCidr }: CidrSettings): ClusterCidrs {
  return { clusterCidrs: clusterCidr.split(','), serviceCidrs: serviceCidr.split(',') };
}

/**
 * Returns the setting's parser, which turns comma-separated text or a YAML list into canonical
 * text.
 */
export function cidrList(key: CidrKey): (value: unknown) => string {
  return (value) => {
    const parts: readonly unknown[] = Array.isArray(value) ? value : text(value).split(',');
    const cidrs = parts.map((part) => readCidr(key, String(part).trim()));
    if (cidrs.length === 0 || new Set(cidrs.map(familyOf)).size < cidrs.length) {
      return expected('one range, or one of IPv4 and one of IPv6');
    }
    return cidrs.join(',');
  };
}

/**
 * Fills in a missing setting with the defaults for the IP families of the other setting, or for
 * `family` if both are missing. Throws config-invalid if the two contradict each other.
 */
export function completeCidrs(given: Partial<CidrSettings>, family: IpFamily): CidrSettings {
  const families = (given.clusterCidr ?? given.serviceCidr)?.split(',').map(familyOf) ?? [family];
  const complete = (key: CidrKey): string =>
    given[key] ?? families.map((one) => RANGES[key][one].standard).join(',');
  return checkCidrs({ clusterCidr: complete('clusterCidr'), serviceCidr: complete('serviceCidr') });
}

/**
 * Returns the setting's default or else its first alternative that overlaps none of `used`. If all
 * overlap, returns the default.
 */
export function freeRange(key: CidrKey, family: IpFamily, used: readonly string[]): string {
  const { standard } = RANGES[key][family];
  const isFree = (cidr: string) => !used.some((other) => cidrsOverlap(cidr, other));
  return [standard, ...ALTERNATIVES[key][family]].find(isFree) ?? standard;
}

/**
 * Chooses the ranges of a new cluster. A setting in `given` is kept. Any other gets a range that
 * avoids the CIDR blocks in `used`.
 */
export function freeCidrs(
  settings: CidrSettings,
  given: ReadonlySet<string>,
  used: readonly string[],
): CidrSettings {
  const choose = (key: CidrKey, other: CidrKey): string => {
    if (given.has(key)) return settings[key];
    const avoided = [...used, ...settings[other].split(',')];
    return settings[key]
      .split(',')
      .map((cidr) => freeRange(key, familyOf(cidr), avoided))
      .join();
  };
  return {
    clusterCidr: choose('clusterCidr', 'serviceCidr'),
    serviceCidr: choose('serviceCidr', 'clusterCidr'),
  };
}

/** Returns the settings. Throws config-invalid if they contradict each other. */
export function checkCidrs(settings: CidrSettings): CidrSettings {
  const rule = brokenRule(cidrsOf(settings));
  if (rule === undefined) return settings;
  throw new SkeinError(
    'config-invalid',
    `--cluster-cidr and --service-cidr: expected ${rule}, got ${settings.clusterCidr} and ${settings.serviceCidr}`,
  );
}

function brokenRule({ clusterCidrs, serviceCidrs }: ClusterCidrs): string | undefined {
  if (clusterCidrs.map(familyOf).join() !== serviceCidrs.map(familyOf).join()) {
    return 'the same address families in the same order';
  }
  const overlap = clusterCidrs.some((pods) => serviceCidrs.some((one) => cidrsOverlap(pods, one)));
  return overlap ? 'ranges that do not overlap' : undefined;
}

function readCidr(key: CidrKey, cidr: string): string {
  const family = familyOf(cidr);
  const { standard, minBits, maxBits } = RANGES[key][family];
  const range = parseRange(cidr);
  if (range === undefined || range.bits < minBits || range.bits > maxBits) {
    return expected(`an ${family} range like ${standard} of /${minBits} to /${maxBits}`);
  }
  if (parseIp(cidrAddress(cidr)) !== range.first) return expected('the first address of its range');
  if (UNROUTABLE_IPV6.some((special) => cidrsOverlap(special, cidr))) {
    return expected(`unique local or global addresses like ${standard}`);
  }
  return formatRange(range);
}

/**
 * The TXT registry of external-dns. `a-www.example.com TXT "heritage=external-dns,..."` says who owns
 * the A records of www.example.com. Before its version 0.12 the name had no type in it.
 */

import { txtData, txtText } from '../common/rfc2136/message.ts';

/** external-dns' flags of the same names; empty if unset. At most one of prefix and suffix is set. */
export type Naming = {
  readonly prefix: string;
  readonly suffix: string;
  readonly wildcardReplacement: string;
};

export type Ownership = {
  readonly owner: string;
  /** `ingress/<namespace>/<name>`; empty in the records of early versions. */
  readonly resource: string;
};

export const RECORD_TYPES = ['A', 'AAAA', 'CNAME'] as const;
export type RecordType = (typeof RECORD_TYPES)[number];

/** In a prefix or suffix, it stands for the record's type. */
export const TYPE_TEMPLATE = '%{record_type}';

/** The types that external-dns recognizes in the name of an owner record. */
const REGISTRY_TYPES = [...RECORD_TYPES, 'NS', 'MX', 'SRV', 'NAPTR', 'PTR', 'TXT'];

/**
 * The name of the TXT owner record for records of `type`. Without `type`, returns the old, untyped
 * name.
 */
export function ownerName(naming: Naming, name: string, type = ''): string {
  const [first = '', ...rest] = name.split('.');
  const { prefix, suffix } = affixesOf(naming, type);
  const label = first === '*' ? naming.wildcardReplacement || first : first;
  return [prefix + label + suffix, ...rest].join('.');
}

/**
 * The reverse of `ownerName`. `a-b.example.com` is always read as the typed owner name for
 * b.example.com, never as the old, untyped name for a-b.example.com.
 */
export function ownedBy(
  naming: Naming,
  txtName: string,
): { name: string; type: string } | undefined {
  for (const type of [...REGISTRY_TYPES, '']) {
    const { prefix, suffix } = affixesOf(naming, type);
    if (!txtName.startsWith(prefix)) continue;
    const labels = txtName.slice(prefix.length).split('.');
    const head = labels.splice(0, suffix.split('.').length).join('.');
    if (!head.endsWith(suffix) || head === suffix) continue;
    const label = head.slice(0, head.length - suffix.length);
    return {
      name: [label === naming.wildcardReplacement ? '*' : label, ...labels].join('.'),
      type,
    };
  }
  return undefined;
}

/** The data of an owner record. */
export function formatOwnership({ owner, resource }: Ownership): string {
  return txtData(
    `heritage=external-dns,external-dns/owner=${owner},external-dns/resource=${resource}`,
  );
}

/** Reads the data of a TXT record; undefined if it is no owner record. */
export function parseOwnership(data: string): Ownership | undefined {
  const pairs = txtText(data).replace(/^"|"$/g, '').split(',');
  const get = (key: string) => pairs.find((pair) => pair.startsWith(key))?.slice(key.length) ?? '';
  if (get('heritage=') !== 'external-dns') return undefined;
  return { owner: get('external-dns/owner='), resource: get('external-dns/resource=') };
}

function affixesOf({ prefix, suffix }: Naming, type: string) {
  const fill = (affix: string) => affix.replaceAll(TYPE_TEMPLATE, type.toLowerCase());
  if (type === '' || (prefix + suffix).includes(TYPE_TEMPLATE))
    return { prefix: fill(prefix), suffix: fill(suffix) };
  return { prefix: `${prefix}${type.toLowerCase()}-`, suffix };
}

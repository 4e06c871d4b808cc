/**
 * Decides the DNS update for one name: writes the records that an object claims for the name, or
 * removes the records that this cluster owns there. Pure.
 */

import type { ResourceRecord } from '../common/rfc2136/message.ts';
import type { Update } from '../common/rfc2136/name-server.ts';
import type { Zone } from '../common/rfc2136/zone.ts';
import type { NameState, TypeState } from './name-state.ts';
import { formatOwnership, TYPE_TEMPLATE } from './registry.ts';
import type { Settings } from './settings.ts';
import type { Claim } from './sources/claims.ts';

export type NameInput = {
  readonly zone: Zone;
  readonly name: string;
  readonly state: NameState;
  /** Absent: our records are removed. */
  readonly claim: Claim | undefined;
  readonly settings: Pick<Settings, 'owner' | 'policy' | 'ttl'>;
};

/** DNSSEC's records may stand beside a CNAME. */
const SIGNING_TYPES = ['RRSIG', 'NSEC'];

/**
 * Returns the update, whose `updates` are empty if there is nothing to do. `obstacles` explains why
 * any claimed records cannot be written.
 */
export function decideName(input: NameInput): Update & { readonly obstacles: readonly string[] } {
  const { zone, name, state, claim, settings } = input;
  const obstacles = new Set<string>();
  const wanted = new Map<TypeState, readonly string[]>();
  for (const one of state.types) {
    const values = claim?.records[one.type];
    const obstacle = values && obstacleTo(one, input);
    if (obstacle) obstacles.add(obstacle);
    else if (values) wanted.set(one, values);
  }
  const nothing = { prerequisites: [], updates: [], obstacles: [...obstacles] };
  // The records of a name stay as they are if none of the new ones can be written.
  if (claim !== undefined && wanted.size === 0) return nothing;

  const ttl = claim?.ttl ?? settings.ttl;
  const ownership = formatOwnership({ owner: settings.owner, resource: claim?.resource ?? '' });
  // Servers ignore a CNAME beside other records, and the reverse: so removals come first.
  const removals: ResourceRecord[] = [];
  const additions: ResourceRecord[] = [];
  const keptOwners = new Set<string | undefined>();
  const newOwners = new Set<string>();
  for (const one of state.types) {
    const { type, records } = one;
    const values = wanted.get(one);
    if (records && one.isOurs && isFrozen(one, values, input)) {
      keptOwners.add(one.ownership?.name);
      continue;
    }
    const isCurrent = records?.ttl === ttl && records.values.toSorted().join() === values?.join();
    if (records && one.isOurs && !isCurrent) removals.push({ name, type, class: 'ANY' });
    if (values === undefined || one.ownerName === undefined) continue;
    if (!isCurrent) additions.push(...values.map((data) => ({ name, type, ttl, data })));
    newOwners.add(one.ownerName);
  }
  for (const { name, data } of state.ours) {
    if (keptOwners.has(name) || (data === ownership && newOwners.delete(name))) continue;
    removals.push({ name, type: 'TXT', class: 'NONE', data });
  }
  for (const name of newOwners) {
    // All records of a record set share one TTL. Reuse the existing TTL, so that the owner record
    // does not change the TTL of another TXT record, such as an SPF record.
    additions.push({ name, type: 'TXT', ttl: zone.get(name, 'TXT')?.ttl ?? ttl, data: ownership });
  }
  const updates = [...removals, ...additions];
  if (updates.length === 0) return nothing;
  return { ...nothing, updates, prerequisites: prerequisitesOf(input, newOwners) };
}

/** True if the policy forbids the change of records that we own. */
function isFrozen(one: TypeState, values: unknown, { claim, settings }: NameInput): boolean {
  if (settings.policy !== 'upsert-only') return settings.policy === 'create-only';
  // Under upsert-only, a switch between address records and a CNAME counts as an update, so the old
  // records may be removed.
  const isReplaced = one.type === 'CNAME' || claim?.records.CNAME !== undefined;
  return values === undefined && !isReplaced;
}

function obstacleTo(
  one: TypeState,
  { zone, name, state, settings }: NameInput,
): string | undefined {
  const cut = zone.cutAbove(name);
  if (cut !== undefined)
    return `${cut} is delegated or redirected: add its zone to the setting zones`;
  if (one.type === 'CNAME' && name === zone.apex) return 'the apex of a zone cannot be a CNAME';
  const foreign = state.types.find(
    (other) => !other.isOurs && (other.records ?? (other === one && other.ownership)),
  );
  if (foreign !== undefined && !(one.isOurs && one.records)) {
    const owner = foreign.ownership?.owner;
    return owner === undefined
      ? `it has ${foreign.type} records without an owner record: delete them at the server`
      : `it belongs to the owner ${JSON.stringify(owner)}: remove the name in the cluster or program that has that owner-id`;
  }
  if (one.ownerName === undefined) {
    const remedy = `set txt-prefix to "${TYPE_TEMPLATE}.", or use another name`;
    return `the zone has no valid name for the owner record of its ${one.type} records: ${remedy}`;
  }
  if (zone.get(one.ownerName, 'CNAME'))
    return `${one.ownerName}, the name of its owner record, is a CNAME: set another txt-prefix`;
  if (one.records) return undefined;
  const excluded = state.types.filter(({ type }) => (type === 'CNAME') !== (one.type === 'CNAME'));
  if (settings.policy === 'create-only' && excluded.some(({ records }) => records))
    return 'the policy create-only keeps its present records';
  if (one.type !== 'CNAME') return undefined;
  const ourTexts = state.ours.filter((record) => record.name === name).length;
  const other = zone.typesAt(name).find((type) => {
    if (type === 'TXT') return zone.get(name, type)?.values.length !== ourTexts;
    return !SIGNING_TYPES.includes(type) && !excluded.some((state) => state.type === type);
  });
  return other && `a CNAME cannot stand beside its ${other} records: use addresses as targets`;
}

/** All that the decision has read must be unchanged when the server applies it (RFC 2136, 2.4). */
function prerequisitesOf(
  { zone, name, state }: NameInput,
  newOwners: Iterable<string>,
): ResourceRecord[] {
  const unchanged = (name: string, type: string): ResourceRecord[] =>
    zone.get(name, type)?.values.map((data) => ({ name, type, data })) ?? [
      { name, type, class: 'NONE' },
    ];
  const types = zone.typesAt(name).length === 0 ? ['ANY'] : state.types.map(({ type }) => type);
  return [
    ...types.flatMap((type) => unchanged(name, type)),
    ...state.ownerNames.flatMap((ownerName) => unchanged(ownerName, 'TXT')),
    ...[...newOwners].flatMap((ownerName) => unchanged(ownerName, 'CNAME')),
  ];
}

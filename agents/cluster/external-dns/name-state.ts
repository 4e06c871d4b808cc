/** Who owns the records of one name in a zone. Pure. */

import { isDomainName, isWithin } from '../common/rfc2136/names.ts';
import type { RecordSet, Zone } from '../common/rfc2136/zone.ts';
import {
  type Ownership,
  ownedBy,
  ownerName,
  parseOwnership,
  RECORD_TYPES,
  type RecordType,
} from './registry.ts';
import type { Settings } from './settings.ts';

/** An owner record: the name and data of the TXT record, and its meaning. */
export type OwnerRecord = Ownership & { readonly name: string; readonly data: string };

export type TypeState = {
  readonly type: RecordType;
  readonly records: RecordSet | undefined;
  /**
   * The owner record that decides who owns this type. If there are several, a record of another
   * owner takes precedence over ours.
   */
  readonly ownership: OwnerRecord | undefined;
  readonly isOurs: boolean;
  /** The name for a new owner record; undefined if the zone cannot hold one. */
  readonly ownerName: string | undefined;
};

export type NameState = {
  readonly types: readonly TypeState[];
  /** Every name at which an owner record counts. */
  readonly ownerNames: readonly string[];
  /** Our owner records at these names. */
  readonly ours: readonly OwnerRecord[];
};

/**
 * Reads the state of `name`. As in external-dns, an owner record in the old format, whose name
 * contains no record type, never covers AAAA records.
 */
export function observeName(
  zone: Zone,
  name: string,
  { naming, owner }: Pick<Settings, 'naming' | 'owner'>,
): NameState {
  const usableName = (type: string) => {
    const txtName = ownerName(naming, name, type);
    const back = ownedBy(naming, txtName);
    const isUnambiguous = back?.name === name && back.type === type;
    return isUnambiguous && isDomainName(txtName) && isWithin(txtName, zone.apex)
      ? txtName
      : undefined;
  };
  const oldName = usableName('');
  const old = ownerRecordsAt(zone, oldName);
  const ownerNames = oldName === undefined ? [] : [oldName];
  const all = [...old];
  const types = RECORD_TYPES.map((type): TypeState => {
    const typedName = usableName(type);
    const typed = ownerRecordsAt(zone, typedName);
    if (typedName !== undefined) ownerNames.push(typedName);
    all.push(...typed);
    const records = zone.get(name, type);
    const candidates = typed.length > 0 || type === 'AAAA' ? typed : old;
    const ownership = candidates.find((one) => one.owner !== owner) ?? candidates[0];
    // The typed owner name of the apex, `a-example.com`, lies outside example.com. The old, untyped
    // name may lie inside the zone, so use that for the apex's A records.
    const fallback = name === zone.apex && type === 'A' ? oldName : undefined;
    const isOurs = ownership?.owner === owner;
    return { type, records, ownership, isOurs, ownerName: typedName ?? fallback };
  });
  return { types, ownerNames, ours: all.filter((one) => one.owner === owner) };
}

/** The owner records at a name, among its other TXT records. */
export function ownerRecordsAt(zone: Zone, name: string | undefined): OwnerRecord[] {
  if (name === undefined) return [];
  return (zone.get(name, 'TXT')?.values ?? []).flatMap((data) => {
    const ownership = parseOwnership(data);
    return ownership === undefined ? [] : [{ ...ownership, name, data }];
  });
}

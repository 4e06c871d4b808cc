/** Decides which namespace a name belongs to, and so which claims to it count. Pure. */

import { howToShare } from '../../../src/resources/networking/share-with.ts';
import { type NameState, observeName } from './name-state.ts';
import type { Zone } from './rfc2136/zone.ts';
import type { Settings } from './settings.ts';
import type { Claim, Problem } from './sources/claims.ts';

type Input = {
  readonly zone: Zone;
  readonly claims: ReadonlyMap<string, readonly Claim[]>;
  readonly settings: Pick<Settings, 'naming' | 'owner'>;
};

/** Of the `candidates` for a name, in their order, those of its owner or with its consent. */
export function admitClaims(
  input: Input,
  { name, state }: { readonly name: string; readonly state: NameState },
  candidates: readonly Claim[],
): { readonly admitted: readonly Claim[]; readonly problems: readonly Problem[] } {
  const claims = input.claims.get(name) ?? [];
  const holders = holdersOf(state, claims);
  const wider = state.ours.length === 0 ? wildcardHolders(name, input) : [];
  const belowWildcard = candidates.filter((one) => isAdmitted(one, wider));
  const first = claims.find(({ holdsHost }) => holdsHost) ?? belowWildcard[0];
  const owners =
    holders.length > 0
      ? holders
      : claims.filter((one) => namespaceOf(one) === (first && namespaceOf(first)));
  const admitted = belowWildcard.filter((one) => isAdmitted(one, owners));
  const problems = candidates.flatMap((claim): Problem[] => {
    if (admitted.includes(claim)) return [];
    const objectors = isAdmitted(claim, wider) ? owners : wider;
    const [owner] = objectors;
    // The name resolves as this object wants it to.
    if (!owner || objectors.some((one) => sameRecords(one, claim))) return [];
    const whose = `${owner.name === name ? 'it' : owner.name} belongs to the namespace ${namespaceOf(owner)}`;
    const remedy = `To consent: ${howToShare(owner.object, namespaceOf(claim))}`;
    return [{ object: claim.object, message: `Cannot publish ${name}: ${whose}. ${remedy}` }];
  });
  return { admitted, problems };
}

export const sameRecords = (a: Claim, b: Claim): boolean =>
  JSON.stringify(a.records) === JSON.stringify(b.records);

/** The claims of the namespace that the name's owner records show. */
function holdersOf({ ours }: NameState, claims: readonly Claim[]): readonly Claim[] {
  const namespaces = ours.map(({ resource }) => resource.split('/')[1]);
  return claims.filter((one) => namespaces.includes(namespaceOf(one)));
}

/** Those of the wildcard that answers for a name while it does not exist (RFC 4592, 3.3.1). */
function wildcardHolders(name: string, { zone, claims, settings }: Input): readonly Claim[] {
  for (let parent = name; parent !== zone.apex; ) {
    parent = parent.slice(parent.indexOf('.') + 1);
    const wildcard = `*.${parent}`;
    const rivals = wildcard === name ? undefined : claims.get(wildcard);
    const holders = rivals ? holdersOf(observeName(zone, wildcard, settings), rivals) : [];
    if (holders.length > 0 || zone.typesAt(parent).length > 0) return holders;
  }
  return [];
}

function isAdmitted(claim: Claim, owners: readonly Claim[]): boolean {
  return (
    owners.length === 0 ||
    owners.some(
      ({ gateways, consentsTo }) =>
        consentsTo(claim.object) || gateways.some((key) => claim.gateways.includes(key)),
    )
  );
}

const namespaceOf = ({ object }: Claim): string => object.metadata.namespace ?? '';

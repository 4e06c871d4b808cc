/** Decides which namespace a name belongs to, and so which claims to it count. Pure. */

import { endsStep, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { howToShare } from '../../../src/resources/networking/share-with.ts';
import type { Zone } from '../common/rfc2136/zone.ts';
import { type NameState, observeName } from './name-state.ts';
import type { Settings } from './settings.ts';
import type { Claim, Problem } from './sources/claims.ts';

type Input = {
  readonly zone: Zone;
  readonly claims: ReadonlyMap<string, readonly Claim[]>;
  readonly settings: Pick<Settings, 'naming' | 'owner'>;
};

/**
 * Admits those `candidates` for a name that come from the namespace that owns the name, or that
 * have the owner's consent. Keeps their order. Refused claims become `problems`.
 */
export function* admitClaims(
  input: Input,
  { name, state }: { readonly name: string; readonly state: NameState },
  candidates: readonly Claim[],
): Steps<{ readonly admitted: readonly Claim[]; readonly problems: readonly Problem[] }> {
  const claims = input.claims.get(name) ?? [];
  const wider = state.ours.length === 0 ? wildcardHolders(name, input) : [];
  const ofNamespace = (first: Claim) =>
    claims.filter((one) => namespaceOf(one) === namespaceOf(first));
  const first = holdersOf(state, claims)[0] ?? claims.find(({ holdsHost }) => holdsHost);
  let owners = first && ofNamespace(first);
  const admitted: Claim[] = [];
  const problems: Problem[] = [];
  for (const claim of candidates) {
    const isCovered = !isAdmitted(claim, wider);
    if (!isCovered) owners ??= ofNamespace(claim);
    const objectors = isCovered ? wider : (owners ?? []);
    const [owner] = objectors;
    if (owner === undefined || isAdmitted(claim, objectors)) admitted.push(claim);
    // Report a refused claim only if its records differ from the owner's. With the same records,
    // the name resolves as the object wants anyway.
    else if (!objectors.some((one) => sameRecords(one, claim)))
      problems.push(refusalOf(claim, owner));
    if (admitted.at(-1) !== claim || endsStep()) yield;
  }
  return { admitted, problems };
}

/** True if both claims give their name the same targets. */
export const sameRecords = (a: Claim, b: Claim): boolean =>
  JSON.stringify(a.records) === JSON.stringify(b.records);

function refusalOf(claim: Claim, owner: Claim): Problem {
  const { name, object } = claim;
  const whose = `${owner.name === name ? 'it' : owner.name} belongs to the namespace ${namespaceOf(owner)}`;
  const remedy = `To consent: ${howToShare(owner.object, namespaceOf(claim))}`;
  return { object, message: `Cannot publish ${name}: ${whose}. ${remedy}` };
}

/** The claims from the namespace that the name's TXT owner records refer to. */
function holdersOf({ ours }: NameState, claims: readonly Claim[]): readonly Claim[] {
  const namespaces = ours.map(({ resource }) => resource.split('/')[1]);
  return claims.filter((one) => namespaces.includes(namespaceOf(one)));
}

/**
 * The claims that hold the wildcard which would answer for `name` if `name` did not exist (RFC
 * 4592, 3.3.1).
 */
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

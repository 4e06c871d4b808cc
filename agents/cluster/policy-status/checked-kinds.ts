/** The kinds against which the expressions of a policy are checked. Pure. */

import { isEstablished } from '../../../src/resources/apiextensions/names.ts';
import type { TypeMeta } from '../../../src/resources/common/schema.ts';
import type { ResourceKind } from '../../../src/resources/types.ts';
import type {
  CustomResourceDefinition,
  NamedRuleWithOperations,
  ParamKind,
} from '../../common/kinds.ts';

/** A kind in one group version. */
export type ServedKind = TypeMeta & {
  /** Its plural and its singular. */
  readonly names: readonly string[];
} & ({ readonly schema: string } | { readonly definition: string });

/** Upstream stops collecting kinds once one rule has named this many. */
const KINDS_PER_RULE_MAX = 10;

/** All kinds in all their served versions. The outlines of definitions suffice. */
export function servedKinds(
  builtIn: readonly ResourceKind[],
  definitions: readonly CustomResourceDefinition[],
): ServedKind[] {
  const generated = builtIn.flatMap((own) =>
    [own, ...own.served].map(({ group, version, schema }) => {
      return { group, version, schema, kind: own.kind, names: [own.plural, own.singular] };
    }),
  );
  const custom = definitions.filter(isEstablished).flatMap(({ metadata, spec }) => {
    const { kind, plural, singular = plural } = spec.names;
    const common = { group: spec.group, kind, names: [plural, singular] };
    return spec.versions
      .filter(({ served }) => served)
      .map(({ name }) => ({ ...common, version: name, definition: metadata.name }));
  });
  return [...generated, ...custom];
}

/** The kinds that rules name without wildcards, ordered by group, version and kind. */
export function matchedKinds(
  rules: readonly NamedRuleWithOperations[],
  served: readonly ServedKind[],
): ServedKind[] {
  const byName = Map.groupBy(
    served.flatMap((kind) => [...new Set(kind.names)].map((name) => ({ name, kind }))),
    ({ name }) => name,
  );
  const matched = new Set<ServedKind>();
  for (const { apiGroups = [], apiVersions = [], resources = [] } of rules) {
    if (apiGroups.includes('*')) continue;
    const [groups, versions] = [new Set(apiGroups), new Set(apiVersions)];
    const named = [...new Set(resources)]
      .flatMap((resource) => byName.get(resource.toLowerCase()) ?? [])
      .map(({ kind }) => kind)
      // As upstream, the core group in a rule matches any group.
      .filter(
        ({ group, version }) => (groups.has(group) || groups.has('')) && versions.has(version),
      )
      .sort(byNames(({ names }) => names[0]));
    for (const kind of named.slice(0, KINDS_PER_RULE_MAX)) matched.add(kind);
    if (named.length >= KINDS_PER_RULE_MAX) break;
  }
  return [...matched].sort(byNames(({ kind }) => kind));
}

/** The kind of a policy's parameters, if it is served. */
export function parameterKind(
  paramKind: ParamKind | undefined,
  served: readonly ServedKind[],
): ServedKind | undefined {
  return served.find(({ group, version, kind }) => {
    const apiVersion = group === '' ? version : `${group}/${version}`;
    return kind === paramKind?.kind && apiVersion === paramKind.apiVersion;
  });
}

function byNames(last: (kind: ServedKind) => string | undefined) {
  const keyOf = (kind: ServedKind) => `${kind.group} ${kind.version} ${last(kind)}`;
  return (a: ServedKind, b: ServedKind) => (keyOf(a) < keyOf(b) ? -1 : 1);
}

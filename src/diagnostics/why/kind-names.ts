/** Resolves the names of kinds as kubectl does: `Service`, `services`, `svc`, `deployments.apps`. */

import type { ObjectRef } from '../../contracts/diagnostics.ts';
import { SkeinError } from '../../lib/errors.ts';
import { nearMiss } from '../../lib/near-miss.ts';
import { allKinds } from '../../resources/registry.ts';
import type { WhyContext } from './common/explainer.ts';

type NamedKind = {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  readonly plural: string;
  readonly namespaced: boolean;
  readonly shortNames?: readonly string[] | undefined;
};

/**
 * Turns `{kind, namespace?, name}` into a reference. Built-in kinds win over custom ones. Throws
 * config-invalid if the question is malformed or names no kind.
 */
export function resolveRef(
  client: WhyContext['client'],
  { kind, namespace = 'default', name }: Readonly<Record<string, unknown>>,
): ObjectRef {
  if (typeof kind !== 'string' || typeof namespace !== 'string' || typeof name !== 'string')
    throw new SkeinError('config-invalid', 'expected texts in "kind", "namespace" and "name"');
  const kinds = [...allKinds.filter(({ computed }) => !computed), ...customKinds(client)];
  const found = kinds.find((one) => spellingsOf(one).includes(kind.toLowerCase()));
  if (!found) {
    const meant = nearMiss(kind, kinds.flatMap(namesOf));
    const hint = meant ? `did you mean ${meant}?` : 'kubectl api-resources lists the kinds';
    throw new SkeinError('config-invalid', `there is no kind ${JSON.stringify(kind)}; ${hint}`);
  }
  const apiVersion = found.group ? `${found.group}/${found.version}` : found.version;
  return { apiVersion, kind: found.kind, ...(found.namespaced && { namespace }), name };
}

function customKinds(client: WhyContext['client']): NamedKind[] {
  return client
    .definitionOutlines()
    .list()
    .map(({ spec: { group, names, scope, versions } }) => {
      const version = versions.find(({ storage }) => storage)?.name ?? '';
      return { ...names, group, version, namespaced: scope === 'Namespaced' };
    });
}

function namesOf({ kind, plural, shortNames = [] }: NamedKind): string[] {
  return [kind.toLowerCase(), plural, ...shortNames];
}

function spellingsOf(kind: NamedKind): string[] {
  const { group, version } = kind;
  return namesOf(kind).flatMap((name) => [name, `${name}.${group}`, `${name}.${version}.${group}`]);
}

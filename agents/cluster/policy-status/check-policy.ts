/** Gathers the schemas of the kinds that a policy names, and has its expressions checked. */

import { findTypeWarnings } from '../../../src/client/type-warnings.ts';
import type { Client } from '../../../src/client/types.ts';
import type { TypedKind } from '../../../src/resources/admissionregistration/type-checking.ts';
import type { ResourceKind } from '../../../src/resources/types.ts';
import type { ExpressionWarning, ValidatingAdmissionPolicy } from '../../common/kinds.ts';
import type { ControllerContext } from '../common/controller.ts';
import { matchedKinds, parameterKind, type ServedKind, servedKinds } from './checked-kinds.ts';

/** The warnings for the policy's status. Rejects if the check should be repeated later. */
export async function checkPolicy(
  { client, user, signal }: ControllerContext,
  builtIn: readonly ResourceKind[],
  { spec }: ValidatingAdmissionPolicy,
): Promise<ExpressionWarning[]> {
  const definitions = client.definitionOutlines();
  await definitions.whenIndexed(signal);
  const served = servedKinds(builtIn, definitions.list());
  const objects: TypedKind[] = [];
  for (const kind of matchedKinds(spec.matchConstraints?.resourceRules ?? [], served)) {
    objects.push(await withSchema(client, kind));
  }
  const paramKind = parameterKind(spec.paramKind, served);
  const params = paramKind && (await withSchema(client, paramKind));
  return findTypeWarnings(user, { spec, objects, params });
}

async function withSchema(client: Client, kind: ServedKind): Promise<TypedKind> {
  if ('schema' in kind) return kind;
  const { spec } = await client.get('CustomResourceDefinition', { name: kind.definition });
  const version = spec.versions.find(({ name }) => name === kind.version);
  return { ...kind, schema: version?.schema?.openAPIV3Schema ?? {} };
}

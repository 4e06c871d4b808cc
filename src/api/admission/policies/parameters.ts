/** The parameter objects that a binding gives to its policy, with upstream's errors. */

import { parseJson } from '../../../lib/exact-json.ts';
import { matchesLabelSelector } from '../../../resources/common/labels.ts';
import type { ParamKind, ParamRef } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { objectKey } from '../../../store/keys.ts';
import type { StoredObject } from '../../../store/types.ts';
import { convertAhead } from '../../custom/conversion.ts';
import { bytesOf } from '../../objects/versions.ts';
import { toApiError } from '../../status.ts';
import type { Target } from '../../types.ts';
import { objectsOf } from '../look-up.ts';
import type { Subject } from '../webhooks/subject.ts';

/** A policy or binding that cannot be applied. */
export type ParameterFault = { readonly of: 'policy' | 'binding'; readonly message: string };

type Parameters =
  | { readonly objects: readonly (KubeObject | null)[]; readonly fault?: undefined }
  | { readonly objects?: undefined; readonly fault: ParameterFault };

/** The objects in the version of `paramKind`; one null if policy or binding name none. */
export async function parametersOf(
  subject: Subject,
  paramKind: ParamKind | undefined,
  reference: ParamRef | undefined,
): Promise<Parameters> {
  if (paramKind === undefined) return { objects: [null] };
  const target = subject.verbs.servingOf(paramKind);
  if (target === undefined) {
    const { apiVersion = '', kind } = paramKind;
    const name = `${apiVersion.includes('/') ? '' : '/'}${apiVersion}, Kind=${kind}`;
    return faultOf('policy', `failed to find resource referenced by paramKind: '${name}'`);
  }
  if (reference === undefined) return { objects: [null] };
  const { namespaced } = target.kind;
  const namespace = reference.namespace || (namespaced ? subject.namespace : '');
  if (namespaced && namespace === '') {
    const why =
      'cannot use namespaced paramRef in policy binding that matches cluster-scoped resources';
    return faultOf('binding', why);
  }
  if (!namespaced && namespace !== '') {
    return faultOf(
      'binding',
      'paramRef.namespace must not be provided for a cluster-scoped `paramKind`',
    );
  }
  const items = selected(subject, target, { ...reference, namespace });
  if (items.length === 0 && reference.parameterNotFoundAction !== 'Allow') {
    return faultOf(
      'binding',
      'no params found for policy binding with `Deny` parameterNotFoundAction',
    );
  }
  try {
    await convertAhead({ ...subject, target }, items);
  } catch (error) {
    return faultOf('binding', toApiError(error).message);
  }
  return { objects: items.map((item) => objectOf(target, item)) };
}

function selected(
  { verbs }: Subject,
  { kind }: Target,
  { namespace = '', name = '', selector }: ParamRef,
): readonly StoredObject[] {
  if (name === '') {
    return objectsOf(verbs, kind, kind.namespaced ? namespace : undefined).filter(({ object }) =>
      matchesLabelSelector(selector, (object as KubeObject).metadata.labels),
    );
  }
  const found = verbs.store.get(
    objectKey({ group: kind.group, plural: kind.plural, namespace, name }),
  );
  return found === undefined ? [] : [found];
}

/**
 * The parameter object in the target's version. Most are stored in that version, and then the
 * already parsed object is reused.
 */
function objectOf(target: Target, item: StoredObject): KubeObject {
  const bytes = bytesOf(target, item);
  return (bytes === item.bytes ? item.object : parseJson(bytes.toString())) as KubeObject;
}

function faultOf(of: ParameterFault['of'], why: string): Parameters {
  return { fault: { of, message: `failed to configure ${of}: ${why}` } };
}

/**
 * Decides which fields of a chart's object are repaired. Charts set fields that other programs
 * later take over, such as `replicas` or an empty certificate. A chart's users cannot remove such
 * fields from it, so repairs have to skip them. Pure.
 */

import { isRecord } from '../../../lib/is-record.ts';
import type { StatefulSet } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';

/** A tree of managedFields. */
type Fields = { readonly [step: string]: Fields };
type Entry = { readonly manager?: string; readonly fieldsV1?: Fields };

/**
 * Repairs use helm's own field manager. When a chart drops a field, Helm 4 removes it from the
 * object only if no other manager owns it.
 */
export const HELM_MANAGER = 'helm';

/** The field managers of the tools with which people edit. */
const BY_HAND = /^(kubectl|skein-console|k9s|headlamp|dashboard|curl|Mozilla)(-|\.exe$|$)/;

/** True if one of the object's fields was set with a tool in BY_HAND. */
export const isEditedByHand = (live: KubeObject | undefined): boolean =>
  live !== undefined && entriesOf(live).some(({ manager = '' }) => BY_HAND.test(manager));

/**
 * Removes from `body` the fields that a repair must not overwrite: those that another program owns
 * in `live`, and those that are empty in the manifest and that any other manager has set.
 */
export function dropCededFields(body: KubeObject, live: KubeObject): void {
  for (const { manager = '', fieldsV1 = {} } of entriesOf(live)) {
    if (manager === HELM_MANAGER) continue;
    const data = body.kind === 'Secret' ? fieldsV1['f:data'] : undefined;
    const fields = { ...fieldsV1, ...(data && { 'f:stringData': data }) };
    drop(body, fields, !BY_HAND.test(manager));
  }
}

/**
 * True for a StatefulSet with claims that a person has scaled to zero, for example in order to
 * replace a claim.
 */
export function isStoppedWithClaims(live: KubeObject | undefined): boolean {
  const { replicas, volumeClaimTemplates } = (live as Partial<StatefulSet>)?.spec ?? {};
  if (live?.kind !== 'StatefulSet' || replicas !== 0 || !volumeClaimTemplates?.length) return false;
  return entriesOf(live).some(
    ({ manager = '', fieldsV1 }) => BY_HAND.test(manager) && fieldsV1?.['f:spec']?.['f:replicas'],
  );
}

const entriesOf = ({ metadata }: KubeObject) => (metadata.managedFields ?? []) as readonly Entry[];

function drop(value: unknown, fields: Fields, isProgram: boolean): void {
  for (const [step, inner] of Object.entries(fields)) {
    const name = step.slice(2);
    if (step.startsWith('k:') && Array.isArray(value)) {
      const keys = Object.entries(JSON.parse(name));
      // A manifest may omit a merge key that has a default, such as the protocol of a port.
      const item = value.find((one) => keys.every(([key, is]) => (one?.[key] ?? is) === is));
      const rest = { ...inner };
      for (const [key] of keys) delete rest[`f:${key}`];
      drop(item, rest, isProgram);
    } else if (step.startsWith('f:') && isRecord(value) && Object.hasOwn(value, name)) {
      const isEmpty = value[name] === null || value[name] === '';
      if (isEmpty || (isProgram && Object.keys(inner).length === 0)) delete value[name];
      else drop(value[name], inner, isProgram);
    }
  }
}

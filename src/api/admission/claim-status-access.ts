/**
 * The right to write `resourceclaims/status` is not enough to change it. The allocation and the
 * consumers need `resourceclaims/binding`, and a driver's reports need `resourceclaims/driver`.
 * These two subresources exist only in authorization.
 */

import { deviceId } from '../../resources/common/device-claims.ts';
import { sameMeaning } from '../../resources/common/equality.ts';
import { forbidden } from '../../resources/common/field-errors.ts';
import type { AllocationResult, ResourceClaim } from '../../resources/generated/kinds.ts';
import type { FieldError } from '../../resources/types.ts';
import { type Attributes, type Authorizer, holdsAny, refusal } from '../auth/authorizer.ts';
import { invalid, subjectOf } from '../status.ts';
import type { UserInfo } from '../types.ts';
import type { AdmissionPlugin, AdmissionRequest } from './types.ts';

const SERVICE_ACCOUNT = /^system:serviceaccount:[^:]+:[^:]+$/;
const NODE_NAME_EXTRA = 'authentication.kubernetes.io/node-name';

type Status = NonNullable<ResourceClaim['status']>;

/** A permission that the change of one field needs. */
type Need = {
  readonly field: string;
  /** The start of the message if the permission is missing. */
  readonly text: string;
  /** Any of them is enough. A refusal names the first. */
  readonly choices: readonly [Attributes, ...Attributes[]];
};

/** As upstream, a missing permission is answered with 422 and the field, not with 403. */
export const claimStatusAccess: AdmissionPlugin = {
  name: 'ClaimStatusAccess',
  handles: ({ kind, subresource }) =>
    kind.group === 'resource.k8s.io' && kind.kind === 'ResourceClaim' && subresource === 'status',
  async validateSubresource(request) {
    const { authorizer } = request.verbs.permissions ?? {};
    if (authorizer === undefined) return;
    const errors: FieldError[] = [];
    for (const need of needsOf(request)) errors.push(...(await check(authorizer, need)));
    if (errors.length === 0) return;
    throw invalid(subjectOf(request.target), request.object.metadata.name, errors);
  },
};

/** Rejects with 503 if an authorizer has failed. */
async function check(
  authorizer: Authorizer,
  { field, text, choices }: Need,
): Promise<FieldError[]> {
  if (await holdsAny(authorizer, choices)) return [];
  const [first] = choices;
  const { reason } = authorizer.authorize(first);
  const { message } = refusal(first, { allowed: false, reason });
  return [forbidden(field, `${text}: ${message}`)];
}

function needsOf({ context: { user }, target, object, old, isPatch }: AdmissionRequest): Need[] {
  const status = (object as ResourceClaim).status ?? {};
  const before = (old as ResourceClaim).status ?? {};
  const verb = isPatch ? 'patch' : 'update';
  const { group, version, plural } = target.kind;
  const common = { user, group, version, resource: plural };
  const needs: Need[] = [];
  if (
    !sameMeaning(status.allocation, before.allocation) ||
    !sameMeaning(status.reservedFor, before.reservedFor)
  ) {
    needs.push({
      field: 'status.allocation',
      text: `changing status.allocation or status.reservedFor requires resource="resourceclaims/binding", verb="${verb}" permission`,
      // Devices belong to no namespace, so a RoleBinding cannot grant this.
      choices: [{ ...common, verb, subresource: 'binding', namespace: '', name: '' }],
    });
  }
  // A deallocation drops the reports of all drivers, and needs no right to them.
  if (status.allocation === undefined) return needs;
  const { namespace = '' } = object.metadata;
  const isAssociated = isAccountOnNode(user, nodeOf(status.allocation));
  for (const name of changedDrivers(status, before)) {
    const driver = { ...common, subresource: 'driver', namespace, name };
    const anywhere = { ...driver, verb: `arbitrary-node:${verb}` };
    const choices: Need['choices'] = isAssociated
      ? [{ ...driver, verb: `associated-node:${verb}` }, anywhere]
      : [anywhere];
    const verbs = choices.map((choice) => choice.verb).join(' ');
    const text = `changing status.devices requires resource="resourceclaims/driver", verb="[${verbs}]" permission`;
    needs.push({ field: 'status.devices', text, choices });
  }
  return needs;
}

/** The drivers with an added, changed or removed entry in `status.devices`, sorted. */
function changedDrivers(status: Status, before: Status): string[] {
  const differing = ({ devices = [] }: Status, other: Status) => {
    const others = new Map(other.devices?.map((entry) => [deviceId(entry), entry] as const));
    return devices.filter((entry) => !sameMeaning(entry, others.get(deviceId(entry))));
  };
  const entries = [...differing(status, before), ...differing(before, status)];
  return [...new Set(entries.map(({ driver }) => driver))].sort();
}

/** The node of an allocation whose selector consists of one node's name, as schedulers write it. */
function nodeOf({ nodeSelector }: AllocationResult): string | undefined {
  const term = onlyItem(nodeSelector?.nodeSelectorTerms);
  const field = term?.matchExpressions?.length ? undefined : onlyItem(term?.matchFields);
  if (field?.key !== 'metadata.name' || field.operator !== 'In') return undefined;
  return onlyItem(field.values);
}

/** True for a service account whose token is bound to the node, or to a pod on it. */
function isAccountOnNode({ name, extra }: UserInfo, node: string | undefined): boolean {
  if (node === undefined || !SERVICE_ACCOUNT.test(name)) return false;
  return onlyItem(extra?.[NODE_NAME_EXTRA]) === node;
}

function onlyItem<T>(list: readonly T[] | undefined): T | undefined {
  return list?.length === 1 ? list[0] : undefined;
}

/** Validation of the users and the health of devices that container statuses report. */

import { repeats } from '../../../common/equality.ts';
import {
  duplicate,
  forbidden,
  invalid,
  notSupported,
  required,
  tooLong,
} from '../../../common/field-errors.ts';
import { validateUserId } from '../../../common/values-validation.ts';
import type { Container, ContainerStatus, Pod, ResourceStatus } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';

/** Each list of statuses, and its containers. Ephemeral containers have no resources. */
export const STATUS_LISTS = [
  ['containerStatuses', 'containers'],
  ['initContainerStatuses', 'initContainers'],
  ['ephemeralContainerStatuses', undefined],
] as const;
const HEALTHS: readonly string[] = ['Healthy', 'Unhealthy', 'Unknown'];
const MESSAGE_BYTES_MAX = 1024;
const CLAIM = 'claim:';

/** Validates `user` and `allocatedResourcesStatus` of every container status. */
export function validateContainerStatuses({ spec, status }: Pod): FieldError[] {
  return STATUS_LISTS.flatMap(([list, ofSpec]) => {
    const containers = new Map((ofSpec && spec[ofSpec])?.map((one) => [one.name, one]));
    return (status?.[list] ?? []).flatMap((one, index) => {
      const at = `status.${list}[${index}]`;
      const errors = userErrors(one, spec.os?.name, `${at}.user.linux`);
      const field = `${at}.allocatedResourcesStatus`;
      const { allocatedResourcesStatus: resources = [] } = one;
      if (resources.length === 0) return errors;
      if (ofSpec === undefined) {
        return [...errors, forbidden(field, 'must not be specified in container status')];
      }
      return [
        ...errors,
        ...nameErrors(resources, containers.get(one.name), field),
        ...resources.flatMap((resource, place) => healthErrors(resource, `${field}[${place}]`)),
      ];
    });
  });
}

function userErrors(
  { user }: ContainerStatus,
  system: string | undefined,
  field: string,
): FieldError[] {
  if (user?.linux === undefined) return [];
  if (system === 'windows') return [forbidden(field, 'cannot be set for a windows pod')];
  const { uid, gid, supplementalGroups = [] } = user.linux;
  return [
    ...validateUserId(uid, `${field}.uid`),
    ...validateUserId(gid, `${field}.gid`),
    ...supplementalGroups.flatMap((id, index) =>
      validateUserId(id, `${field}.supplementalGroups[${index}]`),
    ),
  ];
}

function nameErrors(
  resources: readonly ResourceStatus[],
  container: Container | undefined,
  field: string,
): FieldError[] {
  if (container === undefined) return [];
  const { requests = {}, claims = [] } = container.resources ?? {};
  const known = new Set([
    ...Object.keys(requests),
    ...claims.map(({ name, request }) => CLAIM + (request ? `${name}/${request}` : name)),
  ]);
  return resources.flatMap(({ name }, index) => {
    if (known.has(name)) return [];
    const why = name.startsWith(CLAIM)
      ? "must match one of the container's resource claims in a format 'claim:<claimName>/<request>' or 'claim:<claimName>' if request is empty"
      : "must match one of the container's resource requests";
    return [invalid(`${field}[${index}].name`, name, why)];
  });
}

function healthErrors({ resources = [] }: ResourceStatus, field: string): FieldError[] {
  const isRepeated = repeats(resources.map(({ resourceID }) => resourceID));
  return resources.flatMap(({ resourceID, health = '', message }, index) => {
    const at = `${field}.resources[${index}]`;
    return [
      ...(HEALTHS.includes(health) ? [] : [notSupported(`${at}.health`, health, HEALTHS)]),
      ...(message === '' ? [required(`${at}.message`, 'must be non-empty if specified')] : []),
      ...(Buffer.byteLength(message ?? '') > MESSAGE_BYTES_MAX
        ? [tooLong(`${at}.message`, MESSAGE_BYTES_MAX)]
        : []),
      ...(isRepeated[index] ? [duplicate(`${at}.resourceID`, resourceID)] : []),
    ];
  });
}

/**
 * The validation rules of a ReplicatedVolume beyond its schema. Nodes build paths and command lines
 * from these fields. So the rules are in code, where they apply even if somebody edits the CRD.
 * Pure.
 */

import { parseIp } from '../../../lib/ip.ts';
import { duplicate, invalid } from '../../../resources/common/field-errors.ts';
import {
  copyOn,
  type ReplicatedVolume,
  type VolumeStatus,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import type { FieldError } from '../../../resources/types.ts';

const NAME = /^(pvc|snapshot)-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const NAME_RULE = 'must be "pvc-" or "snapshot-" and a uid';
const RUN = /^[0-9a-f]{1,16}$/;
const KEY = /^[\w-]{1,43}$/;

/** The validation errors of the name and the spec. `old` is the stored object of an update. */
export function volumeErrors(
  { metadata, spec }: ReplicatedVolume,
  old?: ReplicatedVolume,
): FieldError[] {
  const errors: FieldError[] = [];
  if (!NAME.test(metadata.name)) errors.push(invalid('metadata.name', metadata.name, NAME_RULE));
  if (spec.source !== undefined && !NAME.test(spec.source)) {
    errors.push(invalid('spec.source', spec.source, NAME_RULE));
  }
  if (old === undefined) return errors;
  if (spec.sizeBytes < old.spec.sizeBytes) {
    const why = `a volume cannot shrink; it must be at least ${old.spec.sizeBytes}`;
    errors.push(invalid('spec.sizeBytes', spec.sizeBytes, why));
  }
  for (const field of ['fsType', 'source'] as const) {
    if (spec[field] === old.spec[field]) continue;
    errors.push(invalid(`spec.${field}`, spec[field] ?? '', 'field is immutable'));
  }
  return errors;
}

/** The validation errors of a status that has already passed the schema. */
export function statusErrors(status: VolumeStatus): FieldError[] {
  const { primary, copies } = status;
  const errors = keyErrors('status.primary.key', primary?.key);
  if (primary && copyOn(status, primary.node)?.state !== 'InSync') {
    errors.push(invalid('status.primary.node', primary.node, 'must have a copy that is InSync'));
  }
  const run = status.scrub?.run;
  if (run !== undefined && !RUN.test(run)) {
    errors.push(invalid('status.scrub.run', run, 'must be up to 16 hexadecimal digits'));
  }
  for (const [index, copy] of copies.entries()) {
    const { node, receiver } = copy;
    const at = `status.copies[${index}]`;
    if (copyOn(status, node) !== copy) errors.push(duplicate(`${at}.node`, node));
    errors.push(...keyErrors(`${at}.receiver.key`, receiver?.key));
    if (receiver && (receiver.address.includes('%') || parseIp(receiver.address) === undefined)) {
      errors.push(invalid(`${at}.receiver.address`, receiver.address, 'must be an IP address'));
    }
  }
  return errors;
}

function keyErrors(field: string, key: string | undefined): FieldError[] {
  return key === undefined || KEY.test(key)
    ? []
    : [invalid(field, key, 'must be an X25519 key in base64url')];
}

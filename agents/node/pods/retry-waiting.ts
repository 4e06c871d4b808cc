/** What volumes or a container waited for has come: they need not wait for the end of a delay. Pure. */

import { containerSpec } from './common/pod-spec.ts';
import { canonicalName } from './images/names.ts';
import { type PodRecord, type Volumes, withContainer } from './record.ts';

const IMAGE_REASONS: readonly string[] = ['ErrImagePull', 'ImagePullBackOff', 'ErrImageNeverPull'];

/**
 * The record with its volumes due at once, and these containers: those that lacked a ConfigMap or Secret, and those that
 * could not get one of `images`.
 */
export function retryWaiting(record: PodRecord, images: readonly string[] = []): PodRecord {
  const arrived = new Set(images.map(canonicalName));
  let next: PodRecord = { ...record, volumes: dueAtOnce(record.volumes) };
  for (const { name, phase } of record.containers.values()) {
    if (phase.kind !== 'waiting') continue;
    const image = containerSpec(record.pod, name)?.image ?? '';
    const hasImage = IMAGE_REASONS.includes(phase.reason) && arrived.has(canonicalName(image));
    if (phase.reason !== 'CreateContainerConfigError' && !hasImage) continue;
    next = withContainer(next, name, { phase: { ...phase, notBeforeMs: 0 } });
  }
  return next;
}

function dueAtOnce(volumes: Volumes): Volumes {
  if (volumes.kind === 'absent') return { kind: 'absent', notBeforeMs: 0 };
  return volumes.kind === 'mounting' ? { kind: 'mounting', changed: true } : volumes;
}

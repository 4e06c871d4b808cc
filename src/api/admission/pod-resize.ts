/** PodResizeValidator: refuses a resize that the pod's node could never carry out. */

import { addAmounts, podAmounts, readAmounts } from '../../resources/common/amounts.ts';
import { exceeds, type Quantity, ZERO } from '../../resources/common/quantity.ts';
import type { Node, Pod } from '../../resources/generated/kinds.ts';
import { objectKey } from '../../store/keys.ts';
import { forbidden, subjectOf } from '../status.ts';
import { findCurrent } from './look-up.ts';
import { type AdmissionPlugin, type AdmissionRequest, refuse } from './types.ts';

/** The resizable resources, with the billionths in the unit of the message: millicores, bytes. */
const UNITS = { cpu: 1_000_000n, memory: 1_000_000_000n };

export const podResize: AdmissionPlugin = {
  name: 'PodResizeValidator',
  handles: ({ kind, subresource }) =>
    subresource === 'resize' && kind.kind === 'Pod' && kind.group === '',
  validateSubresource: review,
};

async function review(request: AdmissionRequest): Promise<void> {
  const pod = request.object as Pod;
  const name = pod.spec.nodeName;
  if (!name || pod.metadata.generation === request.old?.metadata.generation) return;
  const found = await findCurrent(request, objectKey({ group: '', plural: 'nodes', name }));
  if (found === undefined) refuse(request, `node "${name}" not found`);
  const node = found.object as Node;
  // Autoscalers read the cause to decide whether to replace the pod instead.
  const refusal = (reason: string, why: string) =>
    forbidden(subjectOf(request.target), pod.metadata.name, why, [{ reason }]);
  const system = node.metadata.labels?.['kubernetes.io/os'] ?? 'linux';
  if (system !== 'linux') {
    const why = `pod resize is only supported on linux nodes, node "${name}" is "${system}"`;
    throw refusal('UnsupportedPlatform', why);
  }
  const lacking = shortages(pod, node).join('; ');
  if (lacking === '') return;
  throw refusal('NodeCapacity', `node didn't have enough allocatable resources: ${lacking}`);
}

function shortages({ spec }: Pod, { status }: Node): string[] {
  const requests = addAmounts(podAmounts(spec, 'requests'), readAmounts(spec.overhead));
  const allocatable = readAmounts(status?.allocatable);
  return Object.entries(UNITS).flatMap(([name, unit]) => {
    const [wanted, most] = [requests.get(name) ?? ZERO, allocatable.get(name) ?? ZERO];
    const count = ({ nanos }: Quantity) => (nanos + unit - 1n) / unit;
    if (!exceeds(wanted, most)) return [];
    return [`${name}, requested: ${count(wanted)}, allocatable: ${count(most)}`];
  });
}

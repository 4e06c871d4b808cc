/** RuntimeClass: sets a pod's overhead and scheduling constraints. */

import { meaningOf, sameMeaning } from '../../resources/common/equality.ts';
import type { Pod, RuntimeClass } from '../../resources/generated/kinds.ts';
import { objectKey } from '../../store/keys.ts';
import { findCurrent } from './look-up.ts';
import { type AdmissionPlugin, type AdmissionRequest, refuse, writing } from './types.ts';

export const runtimeClass: AdmissionPlugin = {
  name: 'RuntimeClass',
  handles: writing('', 'Pod', 'create'),
  mutate(request) {
    const { runtimeClassName: name = '' } = (request.object as Pod).spec;
    if (name !== '') return useClass(request, name);
  },
  validate(request) {
    const { spec } = request.object as Pod;
    if (spec.overhead === undefined) return;
    const found = request.verbs.store.get(keyOf(spec.runtimeClassName ?? ''));
    if ((found?.object as RuntimeClass | undefined)?.overhead?.podFixed !== undefined) return;
    const why = 'Pod Overhead set without corresponding RuntimeClass defined Overhead';
    refuse(request, `pod rejected: ${why}`);
  },
};

const keyOf = (name: string) => objectKey({ group: 'node.k8s.io', plural: 'runtimeclasses', name });

async function useClass(request: AdmissionRequest, name: string): Promise<void> {
  const { spec } = request.object as Pod;
  const found = await findCurrent(request, keyOf(name));
  if (found === undefined) refuse(request, `pod rejected: RuntimeClass "${name}" not found`);
  const { overhead, scheduling } = found.object as RuntimeClass;
  const fixed = overhead?.podFixed;
  if (fixed !== undefined) {
    if (!sameMeaning(spec.overhead ?? fixed, fixed)) {
      const why = "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead";
      refuse(request, why);
    }
    spec.overhead = { ...fixed };
  }
  if (scheduling !== undefined) place(request, scheduling);
}

function place(
  request: AdmissionRequest,
  { nodeSelector = {}, tolerations = [] }: NonNullable<RuntimeClass['scheduling']>,
): void {
  const { spec } = request.object as Pod;
  const own = spec.nodeSelector ?? {};
  for (const [label, value] of Object.entries(nodeSelector)) {
    if ((own[label] ?? value) === value) continue;
    refuse(
      request,
      `conflict: runtimeClass.scheduling.nodeSelector[${label}] = ${value}; pod.spec.nodeSelector[${label}] = ${own[label]}`,
    );
  }
  const merged = { ...own, ...nodeSelector };
  if (Object.keys(merged).length > 0) spec.nodeSelector = merged;
  const present = spec.tolerations ?? [];
  const known = new Set(present.map(meaningOf));
  const added = tolerations.filter((one) => !known.has(meaningOf(one)));
  if (added.length > 0) spec.tolerations = [...present, ...added];
}

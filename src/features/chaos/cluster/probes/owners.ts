/** What the controllers of StatusChecks and GameDays, the owners of probes, have in common. */

import { inBatches } from '../../../../../agents/cluster/common/batches.ts';
import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { addLabelIndex } from '../../../../../agents/cluster/common/pod-index.ts';
import type { Client } from '../../../../client/types.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { deleteInjection, injectionsOf } from '../common/injections.ts';
import { addProbeIndex } from './probe-limit.ts';
import type { ProbeOwner } from './probe-run.ts';
import { addServiceIndex } from './resolve-service.ts';

/** Waits for the informers that probes read. An empty cache would look like a missing Service. */
export async function prepareProbes({ client, signal }: ControllerContext): Promise<void> {
  addServiceIndex(client);
  addLabelIndex(client.informer('Pod'));
  await addProbeIndex(client, signal);
  for (const kind of ['Node', 'Pod', 'Service', 'EndpointSlice'] as const) {
    await client.informer(kind).whenIndexed(signal);
  }
}

export function referenceTo(kind: string, { metadata }: KubeObject): ProbeOwner['reference'] {
  const { namespace = '', name, uid = '' } = metadata;
  return { kind, namespace, name, uid };
}

/** Deletes the probe Injections of all owners with this key, except the owner with `runningUid`. */
export async function endProbes(
  client: Client,
  { kind, key, runningUid }: { kind: string; key: string; runningUid?: string | undefined },
): Promise<void> {
  const unwanted = injectionsOf(client, kind, key).filter(
    ({ spec }) => spec.experiment.uid !== runningUid,
  );
  await inBatches(unwanted, (injection) => deleteInjection(client, injection));
}

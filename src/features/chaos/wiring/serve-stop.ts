/**
 * The entry points of `skein chaos stop`: mesh, control socket and API. The implementation is
 * loaded at the first call.
 */

import type { ReplicaHost } from '../../../extension/host.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import type { Mesh } from '../../../mesh/types.ts';
import { CHAOS_STOP_METHOD } from '../../../workers/protocol.ts';
import type { ChaosStopReport, EndedFault } from '../protocol/chaos-stop.ts';
import type { StopComponents } from './stop-chaos.ts';

export type StopChaos = () => Promise<ChaosStopReport>;

/**
 * The mesh request that ends one node's faults, and returns its `EndedFault`s. Workers may not send
 * it.
 */
const END_FAULTS_METHOD = 'node.end-faults';
/** One undo command alone may take 10 s. */
const END_DEADLINE_MS = 15_000;

/** Lets replicas end the faults of this node. */
export function serveOwnStop(mesh: Pick<Mesh, 'serve'>): void {
  mesh.serve(END_FAULTS_METHOD, endOwnFaults);
}

/** Serves other replicas and trusted workers, and returns the function that stops all chaos. */
export function serveStop(
  components: Omit<StopComponents, 'endFaultsOf'> & { readonly mesh: Mesh },
  gateway: Pick<ReplicaHost, 'workerOf'>,
): StopChaos {
  const { mesh } = components;
  const endFaultsOf = async (peer: string) => {
    if (peer === mesh.self) return endOwnFaults();
    return mesh.request(peer, END_FAULTS_METHOD, null, { deadlineMs: END_DEADLINE_MS });
  };
  const stop = async () =>
    (await import('./stop-chaos.ts')).stopChaos({ ...components, endFaultsOf });
  serveOwnStop(mesh);
  mesh.serve(CHAOS_STOP_METHOD, async (_, from) => {
    if (gateway.workerOf(from).trusted) return stop();
    throw new SkeinError('not-admitted', 'an untrusted worker can end only its own faults');
  });
  return stop;
}

/**
 * Never rejects with remote-failed. The caller takes that code to mean that the node does not serve
 * this request, and so cannot have faults.
 */
async function endOwnFaults(): Promise<EndedFault[]> {
  try {
    return await (await import('../node/stop-faults.ts')).stopFaults();
  } catch (cause) {
    throw new SkeinError('command-failed', messageOf(cause), { cause });
  }
}

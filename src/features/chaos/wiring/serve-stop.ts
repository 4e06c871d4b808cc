/**
 * The entry points of `skein chaos stop`: mesh, control socket and API. The implementation is
 * loaded at the first call.
 */

import type { Inbox } from '../../../actors/messages/inbox.ts';
import { askPeer, declareMessage, NO_BODY } from '../../../actors/messages/message.ts';
import type { ReplicaHost } from '../../../extension/host.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import type { Mesh } from '../../../mesh/types.ts';
import { WORKER_CHAOS_STOP } from '../../../workers/protocol.ts';
import { type ChaosStopReport, ENDED_FAULTS, type EndedFault } from '../protocol/chaos-stop.ts';
import type { StopComponents } from './stop-chaos.ts';

export type StopChaos = () => Promise<ChaosStopReport>;

/** Ends one node's faults, and returns them. */
export const END_FAULTS = declareMessage({
  method: 'node.end-faults',
  senders: ['replica'],
  body: NO_BODY,
  answer: ENDED_FAULTS,
  // One undo command alone may take 10 s.
  deadlineMs: 15_000,
});

/** Lets replicas end the faults of this node. */
export function serveOwnStop(inbox: Inbox): void {
  inbox.serve(END_FAULTS, endOwnFaults);
}

/** Serves other replicas and trusted workers, and returns the function that stops all chaos. */
export function serveStop(
  components: Omit<StopComponents, 'endFaultsOf'> & { readonly mesh: Mesh; readonly inbox: Inbox },
  gateway: Pick<ReplicaHost, 'workerOf'>,
): StopChaos {
  const { mesh, inbox } = components;
  const endFaultsOf = async (peer: string) => {
    if (peer === mesh.self) return endOwnFaults();
    return askPeer(mesh, END_FAULTS, { peer });
  };
  const stop = async () =>
    (await import('./stop-chaos.ts')).stopChaos({ ...components, endFaultsOf });
  serveOwnStop(inbox);
  inbox.serve(WORKER_CHAOS_STOP, async (_, from) => {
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

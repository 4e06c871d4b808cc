/** Releases the addresses and rules of sandboxes that are gone. */

import { messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { LABEL, TYPE_SANDBOX } from '../common/labels.ts';
import type { ContainerRuntime, PodNetwork } from '../ports.ts';

type Ports = {
  readonly runtime: Pick<ContainerRuntime, 'list'>;
  readonly network: PodNetwork;
  readonly log: Logger;
};

/** Keeps a hanging runtime or CNI plugin from delaying the agent's start. */
const DEADLINE_MS = 5000;

/**
 * Releases the network resources of sandboxes that a power cut ended, or that somebody removed
 * while no agent ran. Call it only before pods start: a sandbox created meanwhile would be missing
 * from the list and lose its addresses. Never rejects.
 */
export async function releaseOrphans({ runtime, network, log }: Ports): Promise<void> {
  if (network.collect === undefined) return;
  const signal = AbortSignal.timeout(DEADLINE_MS);
  try {
    // List the sandboxes of any node name, because this node may have had another name before.
    const sandboxes = await runtime.list(`${LABEL.type}=${TYPE_SANDBOX}`, signal);
    await network.collect(new Set(sandboxes.map(({ id }) => id)), signal);
  } catch (error) {
    log.warn({ error: messageOf(error) }, 'addresses of pods that are gone may still be taken');
  }
}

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

/** A start is not held up by a runtime or a plugin that hangs. */
const DEADLINE_MS = 5000;

/**
 * For sandboxes that a power cut has ended, or that somebody removed while no agent ran. Only
 * before pods start: a sandbox that was just made would be in no list yet. Never rejects.
 */
export async function releaseOrphans({ runtime, network, log }: Ports): Promise<void> {
  if (network.collect === undefined) return;
  const signal = AbortSignal.timeout(DEADLINE_MS);
  try {
    // Those of any node name: it may have been another before.
    const sandboxes = await runtime.list(`${LABEL.type}=${TYPE_SANDBOX}`, signal);
    await network.collect(new Set(sandboxes.map(({ id }) => id)), signal);
  } catch (error) {
    log.warn({ error: messageOf(error) }, 'addresses of pods that are gone may still be taken');
  }
}

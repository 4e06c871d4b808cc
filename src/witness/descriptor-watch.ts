/**
 * Tells the replicas that this witness has no free file descriptor. Such a witness keeps voting over
 * its open files and connections, so the replicas would notice nothing until a link breaks. That is
 * the moment at which they need the witness.
 */

import { askPeer } from '../actors/messages/message.ts';
import { descriptorsProbe } from '../health/machine-probes.ts';
import { sleep } from '../lib/async.ts';
import type { Clock } from '../lib/clock.ts';
import { DESCRIPTORS_PERIOD_MS, WITNESS_DESCRIPTORS } from '../membership/witness-protocol.ts';
import type { Mesh } from '../mesh/types.ts';

export type DescriptorWatchComponents = {
  readonly mesh: Pick<Mesh, 'peers' | 'request'>;
  readonly clock: Clock;
  /** Default: opens a file. */
  readonly probe?: Pick<typeof descriptorsProbe, 'run'>;
};

/** Runs until `signal` fires, and never rejects. A witness that works sends nothing. */
export async function watchDescriptors(
  { mesh, clock, probe = descriptorsProbe }: DescriptorWatchComponents,
  signal: AbortSignal,
): Promise<void> {
  let wasExhausted = false;
  for (;;) {
    await sleep(DESCRIPTORS_PERIOD_MS, clock, signal).catch(() => {});
    const isExhausted = await probe.run({ isThorough: false, signal }).then(
      () => false,
      () => true,
    );
    if (signal.aborted) return;
    if (!isExhausted && !wasExhausted) continue;
    wasExhausted = isExhausted;
    for (const { peer } of mesh.peers().filter(({ connected, witness }) => connected && !witness)) {
      // A replica of release 0.5.0 refuses the method. A lost report is repeated, or expires.
      askPeer(mesh, WITNESS_DESCRIPTORS, { peer, body: { isExhausted }, signal }).catch(() => {});
    }
  }
}

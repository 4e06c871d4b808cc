/**
 * Limits the probes of a namespace. They use processes and CPU time on nodes that the namespace's
 * quota does not count.
 */

import type { Client } from '../../../../client/types.ts';
import type { Injection } from '../../kinds/injection.ts';
import { CHAOS_KINDS } from '../../kinds/kinds.ts';
import type { ProbeOrder } from '../../kinds/probes.ts';

/**
 * Enough for two GameDays with ten probes each. Probes that start at the same moment can exceed it.
 */
const PROBES_MAX = 20;
/**
 * The limit on the probers (Probe Injections) of all probes of a namespace. Each prober writes its
 * results once a second.
 */
export const PROBERS_MAX = 60;
const INDEX = 'chaos/probes-of-namespace';

const injections = (client: Client) => client.informer(CHAOS_KINDS.Injection);

/** Registers the index that `whyAtProbeLimit` reads, and waits until it is complete. Idempotent. */
export async function addProbeIndex(client: Client, signal: AbortSignal): Promise<void> {
  injections(client).addIndex(INDEX, probeIndex);
  await injections(client).whenIndexed(signal);
}

function probeIndex({ spec: { faultKind, experiment } }: Injection): readonly string[] {
  return faultKind === 'Probe' ? [experiment.namespace ?? ''] : [];
}

/** Why the namespace cannot start a further probe; undefined if it can. */
export function whyAtProbeLimit(client: Client, namespace: string): string | undefined {
  const probes = new Set(
    injections(client)
      .byIndex(INDEX, namespace)
      .map(({ spec }) => `${spec.experiment.uid} ${(spec.fault as ProbeOrder).name}`),
  );
  if (probes.size < PROBES_MAX) return undefined;
  return `namespace ${namespace} runs ${PROBES_MAX} probes already: end a StatusCheck or GameDay`;
}

/** False if the namespace has PROBERS_MAX probers. */
export function hasRoomForProber(client: Client, namespace: string): boolean {
  return injections(client).byIndex(INDEX, namespace).length < PROBERS_MAX;
}

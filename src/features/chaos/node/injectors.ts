/** The injector of each kind of fault. Each is loaded at its first Injection. */

import { SkeinError } from '../../../lib/errors.ts';
import type { FaultKind } from '../kinds/injection.ts';
import type { Injector } from './injector.ts';

const INJECTORS: Partial<Record<FaultKind, () => Promise<Injector>>> = {
  NodeChaos: async () => (await import('./injectors/node-chaos.ts')).nodeChaos,
  PodChaos: async () => (await import('./injectors/pod-chaos.ts')).podChaos,
  NetworkChaos: async () => (await import('./injectors/network-chaos.ts')).networkChaos,
  StressChaos: async () => (await import('./injectors/stress-chaos.ts')).stressChaos,
  DNSChaos: async () => (await import('./injectors/dns-chaos.ts')).dnsChaos,
  HTTPChaos: async () => (await import('./injectors/http-chaos.ts')).httpChaos,
  IOChaos: async () => (await import('./injectors/processes.ts')).ioInjector,
  TimeChaos: async () => (await import('./injectors/processes.ts')).timeInjector,
  Probe: async () => (await import('./injectors/probe.ts')).probeInjector,
};

/** Rejects with version-unsupported for a kind that only a newer release has. */
export async function injectorOf(kind: FaultKind): Promise<Injector> {
  const load = INJECTORS[kind];
  if (load !== undefined) return load();
  const message = `the release of Skein on this node cannot inject a ${kind}: upgrade the node`;
  throw new SkeinError('version-unsupported', message);
}

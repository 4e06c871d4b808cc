/** The names, addresses, settings and environment of a sandbox's replicas. Pure. */

import { join } from 'node:path';
import type { HollowSpec } from '../lab/hollow/protocol.ts';
import type { SettingKey } from '../settings/settings.ts';
import { LOOPBACK } from './front.ts';

export type ReplicaPlan = {
  /** The replica's simulated Node, whose address is not routed anywhere. */
  readonly node: HollowSpec;
  readonly dataDir: string;
  readonly apiPort: number;
  readonly meshPort: number;
};

/** What a replica waits for before it starts. Without a token it creates a cluster, or restarts. */
export type StartOrder = { readonly token?: string };

export const REPLICA_NUMBERS = [1, 2, 3] as const;
export const PORTS_PER_REPLICA = 2;
export const NO_CONTAINERS = 'no container runs in a sandbox: its pods are simulated';

/** The variables that a replica inherits: PATH, and those that the `skein` launcher sets. */
const INHERITED = [
  'PATH',
  'NODE_COMPILE_CACHE',
  'MALLOC_ARENA_MAX',
  'MALLOC_MMAP_THRESHOLD_',
  'UV_THREADPOOL_SIZE',
];

/** Replica `n` of the sandbox in `directory`, whose ports start at `firstPort`. */
export function planReplica(directory: string, n: number, firstPort: number): ReplicaPlan {
  const name = `node${n}`;
  const node = { name, address: `192.0.2.${n}`, zone: 'sandbox' };
  const apiPort = firstPort + (n - 1) * PORTS_PER_REPLICA;
  return { node, dataDir: join(directory, name), apiPort, meshPort: apiPort + 1 };
}

/** All settings that differ from the defaults, as flags. */
export function settingsOf(plan: ReplicaPlan): Partial<Record<SettingKey, unknown>> {
  const { node, dataDir, apiPort, meshPort } = plan;
  const absent = join(dataDir, 'absent');
  return {
    dataDir,
    nodeName: node.name,
    clusterName: 'skein-sandbox',
    advertiseAddress: LOOPBACK,
    bindAddress: LOOPBACK,
    apiPort,
    meshPort,
    kubeletPort: 0,
    clusterCidr: '198.18.0.0/16',
    serviceCidr: '198.19.0.0/16',
    localDiscovery: 'off',
    dockerSocket: absent,
    cniConfDir: absent,
    writeKubeconfig: false,
    snapshots: 'off',
    anonymousAuth: false,
  };
}

/** No SKEIN_ variable, no HOME and no proxy reaches a replica. */
export function environmentOf({ dataDir }: ReplicaPlan, own: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return { ...Object.fromEntries(INHERITED.map((name) => [name, own[name]])), TMPDIR: dataDir };
}

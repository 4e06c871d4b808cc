/** Upgrades and UpgradeKeys, through the control socket of this machine's node. */

import { type ControlRequest, callControl, controlSocketPath } from '../../../control/client.ts';
import type { Upgrade, UpgradeKey } from '../kinds/upgrade.ts';

/** A request waits for a quorum. */
const DEADLINE_MS = 30_000;

export const upgradesAt = (dataDir: string) => objects<Upgrade>(dataDir, 'Upgrade', '/upgrades');
export const keysAt = (dataDir: string) =>
  objects<UpgradeKey>(dataDir, 'UpgradeKey', '/upgrade-keys');

function objects<T extends { readonly spec: object }>(dataDir: string, kind: string, path: string) {
  const call = <R>(request: ControlRequest): Promise<R> =>
    callControl<R>(controlSocketPath(dataDir), { ...request, deadlineMs: DEADLINE_MS });
  return {
    list: () => call<T[]>({ method: 'GET', path }),
    create: (metadata: object, spec: Partial<T['spec']>) =>
      call<T>({ method: 'POST', path, body: { apiVersion: 'skein.io/v1', kind, metadata, spec } }),
    patch: (name: string, spec: Partial<T['spec']>) =>
      call<T>({ method: 'POST', path: `${path}/patch`, body: { name, spec } }),
    delete: (name: string) => call<unknown>({ method: 'DELETE', path, body: { name } }),
  };
}

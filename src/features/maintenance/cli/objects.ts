/** Upgrades and UpgradeKeys, as the commands read and write them through a node. */

import type { NodeAccess } from '../../../cli/node-access.ts';
import type { ControlRequest } from '../../../control/client.ts';
import type { Upgrade, UpgradeKey } from '../kinds/upgrade.ts';

/** The deadline of a request. It is long because a request has to wait for a quorum. */
const DEADLINE_MS = 30_000;

export const upgradesAt = (node: NodeAccess) => objects<Upgrade>(node, 'Upgrade', '/upgrades');
export const keysAt = (node: NodeAccess) =>
  objects<UpgradeKey>(node, 'UpgradeKey', '/upgrade-keys');

function objects<T extends { readonly spec: object }>(
  node: NodeAccess,
  kind: string,
  path: string,
) {
  const call = <R>(request: ControlRequest): Promise<R> =>
    node.ask<R>({ ...request, deadlineMs: DEADLINE_MS });
  return {
    list: () => call<T[]>({ method: 'GET', path }),
    create: (metadata: object, spec: Partial<T['spec']>) =>
      call<T>({ method: 'POST', path, body: { apiVersion: 'skein.io/v1', kind, metadata, spec } }),
    patch: (name: string, spec: Partial<T['spec']>) =>
      call<T>({ method: 'POST', path: `${path}/patch`, body: { name, spec } }),
    delete: (name: string) => call<unknown>({ method: 'DELETE', path, body: { name } }),
  };
}

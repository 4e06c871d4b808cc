/** A cluster in memory with the kind Restore, and the objects of a backup. */

import type { Test } from 'tap';
import type { Saved } from '../../../../../src/extension/portable.ts';
import {
  RESTORES,
  type Restore,
  type RestoreSpec,
} from '../../../../../src/features/backups/kinds/restore.ts';
import { restoreObjects } from '../../../../../src/features/backups/node/restores/restore-objects.ts';
import type { RunIndex } from '../../../../../src/features/backups/restic/layout.ts';
import { RESTORER } from '../../../../../src/resources/storage/restored-claims.ts';
import { TestCluster, type TestClusterOptions } from '../../../../agents/cluster/support.ts';
import { putDefinitions } from '../../../../support/stored-definitions.ts';

export const NEVER = new AbortController().signal;

const PART = { snapshot: 'abcd1234', bytes: 1 };
/** It has the data of the claim `data` only. */
export const INDEX: RunIndex = {
  site: 's',
  schedule: 'nightly',
  run: 'nightly-1',
  state: PART,
  images: [],
  failed: [],
  volumes: [{ ...PART, namespace: 'shop', claim: 'data', format: 'tar' }],
};

export const saved = (
  resource: string,
  name: string,
  rest: object = {},
  metadata: object = {},
): Saved => ({
  resource,
  object: { metadata: { name, namespace: 'shop', uid: `old-${name}`, ...metadata }, ...rest },
});

export const savedClaim = (name: string, volumeName = `pvc-old-${name}`): Saved =>
  saved('persistentvolumeclaims', name, {
    spec: {
      storageClassName: 'local',
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '1Gi' } },
      volumeName,
    },
  });

export async function startCluster(
  t: Test,
  options: TestClusterOptions = {},
): Promise<TestCluster> {
  const cluster = await TestCluster.start(options);
  t.teardown(() => cluster.stop());
  await putDefinitions(cluster.store, [RESTORES.definition()]);
  await cluster.pass(20);
  return cluster;
}

/** Lets virtual time pass until `work` has settled. */
export async function settle<T>(cluster: TestCluster, work: Promise<T>): Promise<T> {
  let isSettled = false;
  void Promise.allSettled([work]).then(() => {
    isSettled = true;
  });
  await cluster.until('the work ends', () => isSettled, 600_000);
  return work;
}

export async function createRestore(
  cluster: TestCluster,
  name: string,
  spec: RestoreSpec = {},
): Promise<Restore> {
  const repository = {
    url: 'sftp:me@127.0.0.1:site',
    secretRef: { namespace: 'default', name: 'absent' },
  };
  const restore = {
    apiVersion: 'skein.io/v1',
    kind: 'Restore',
    metadata: { name },
    spec: { repository, namespace: 'shop', ...spec },
  };
  return (await settle(cluster, cluster.client.create('restores.skein.io', restore))) as Restore;
}

/** Restores from a run that has the namespace `shop` with `objects`. */
export function restoreFrom({ client }: TestCluster, restore: Restore, objects: readonly Saved[]) {
  const read = async (name: string) =>
    name === 'shop' ? [...objects, saved('namespaces', name)] : [];
  const restorer = client.as(RESTORER, ['system:masters']);
  return restoreObjects({ client: restorer, restore, index: INDEX, read, signal: NEVER });
}

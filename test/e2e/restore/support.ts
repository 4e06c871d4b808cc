/** What the end-to-end tests of restoring share. */

import type { BackupRun } from '../../../src/features/backups/kinds/backup-run.ts';
import { loadLab } from '../../../src/lab/state.ts';
import { DESCRIBE_TREE, MAKE_TREE } from '../../support/file-tree.ts';
import type { TestRepository } from '../../support/repositories.ts';
import type { VolumeLab } from '../replicated-volumes/volume-lab.ts';
import { waitFor } from '../support/cluster.ts';
import { container } from '../support/pods.ts';

type Kubectl = Pick<VolumeLab, 'kubectl'>;

/** Only ends a hang. */
export const DEADLINE_MS = 300_000;

/** The test's own address, as the lab's hosts reach it. */
export async function uplinkOf(lab: VolumeLab): Promise<string> {
  const [subnet] = (await loadLab(lab.cluster.name)).plan.subnets;
  if (subnet === undefined) throw new Error('the lab has no subnet');
  return subnet.uplinkAddress;
}

/** Of local volumes with an enforced size. */
export const SIZED_CLASS = {
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  metadata: { name: 'sized' },
  provisioner: 'skein.io/local',
  parameters: { enforceSize: 'true' },
};

/** A StatefulSet in `shop`, whose pod logs what its volume holds when it starts. */
export function reporter(name: string, storageClassName: string, pod: object = {}): object {
  const labels = { app: name };
  const main = container({
    command: ['sh', '-c', `${DESCRIBE_TREE}; echo end; exec sleep 10000`],
    workingDir: '/data',
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  });
  const resources = { requests: { storage: '64Mi' } };
  const claim = { storageClassName, accessModes: ['ReadWriteOnce'], resources };
  const spec = {
    selector: { matchLabels: labels },
    template: {
      metadata: { labels },
      spec: { terminationGracePeriodSeconds: 1, containers: [main], ...pod },
    },
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
  };
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name, namespace: 'shop' },
    spec,
  };
}

/** Waits for the pod of a `reporter`, and returns what it found. */
export function foundAtStart(lab: Kubectl, name: string, namespace = 'shop'): Promise<string> {
  const probe = async () =>
    /^(.*)end\n$/s.exec(await lab.kubectl('logs', '-n', namespace, `${name}-0`))?.[1];
  return waitFor(`${namespace}/${name} to start`, probe, DEADLINE_MS);
}

/** Fills the volume of a `reporter`. Returns what a restored one must find. */
export async function writeFiles(lab: Kubectl, name: string): Promise<string> {
  await foundAtStart(lab, name);
  const script = `${MAKE_TREE}; echo ${name} > name; sync; ${DESCRIBE_TREE}`;
  return lab.kubectl('exec', '-n', 'shop', `${name}-0`, '--', 'sh', '-ec', script);
}

/** Creates the schedule `yearly`, and waits for its first run. */
export async function backUp(
  lab: VolumeLab,
  { url, credentials }: TestRepository,
  volumes: object = {},
): Promise<void> {
  const secretRef = { namespace: 'kube-system', name: 'repository' };
  const spec = { schedule: '@yearly', repository: { url, secretRef }, volumes, verifyEvery: '0s' };
  await lab.apply(
    { apiVersion: 'v1', kind: 'Secret', metadata: secretRef, stringData: credentials },
    { apiVersion: 'skein.io/v1', kind: 'BackupSchedule', metadata: { name: 'yearly' }, spec },
  );
  const ended = async () => {
    const { items } = await lab.read<{ items: BackupRun[] }>('/apis/skein.io/v1/backupruns');
    const status = items[0]?.status;
    if (status?.completionTime === undefined) throw new Error(JSON.stringify(status));
    return status;
  };
  const status = await waitFor('the first run', ended, DEADLINE_MS);
  if (status.phase !== 'Completed') throw new Error(JSON.stringify(status));
}

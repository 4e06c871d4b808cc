/** The applications whose machine loses its power. None has a setting that concerns a failure. */

import { writeFile } from 'node:fs/promises';
import { buildImageArchive } from '../../../src/lab/image-archive.ts';
import { buildPostgresqlImage } from '../../../test/e2e/replicated-volumes/postgresql.ts';
import type { VolumeLab } from '../../../test/e2e/replicated-volumes/volume-lab.ts';
import { Workload, XFS_MIB } from '../../../test/e2e/replicated-volumes/workload.ts';
import { busyboxImage, readBusybox } from '../../lib/images.ts';

export const WEB = { name: 'web', image: 'web:1', port: 8080, nodePort: 30_080 } as const;
export const DATABASE = { name: 'postgresql', port: 5432, nodePort: 30_432 } as const;
/** Has a pod on each node, which answers each line with the node's name. */
export const ECHO = { name: 'echo', clusterIP: '10.96.50.50', port: 5000 } as const;
/** Has a pod on each node, from whose network a connection to `ECHO` is made. */
export const CLIENT = { name: 'client' } as const;

const NOBODY = 65_534;
const WEB_SERVER = `#!/bin/sh
mkdir -p /tmp/www
hostname > /tmp/www/index.html
httpd -f -p ${WEB.port} -h /tmp/www &
trap 'exit 0' TERM
wait
`;

/** Writes the archive of the web server's image into `directory`, and returns its path. */
export async function writeWebImage(directory: string): Promise<string> {
  const image = busyboxImage(WEB.image, await readBusybox(), { script: WEB_SERVER });
  await writeFile(`${directory}/web.tar`, await buildImageArchive([image]));
  return `${directory}/web.tar`;
}

/** Loads the two servers' images on one node, deploys everything, and returns the database. */
export async function deployWorkloads(lab: VolumeLab, program: string): Promise<Workload> {
  const postgresql = `${lab.directory}/postgresql.tar`;
  await writeFile(postgresql, await buildPostgresqlImage());
  for (const archive of [await writeWebImage(lab.directory), postgresql]) {
    await lab.cluster.onHost(lab.soundHost, [program, 'image', 'load', archive]);
  }
  const busybox = { image: 'busybox', imagePullPolicy: 'IfNotPresent' };
  const answer = 'while read -r line; do echo $NODE; done';
  await lab.apply(
    workloadOf('Deployment', WEB.name, { image: WEB.image }),
    workloadOf('DaemonSet', ECHO.name, {
      ...busybox,
      command: ['nc', '-ll', '-p', String(ECHO.port), '-e', 'sh', '-c', answer],
      env: [{ name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }],
    }),
    workloadOf('DaemonSet', CLIENT.name, { ...busybox, command: ['sleep', '86400'] }),
    serviceOf(ECHO.name, { clusterIP: ECHO.clusterIP, ports: [{ port: ECHO.port }] }),
    ...[WEB, DATABASE].map(({ name, port, nodePort }) =>
      serviceOf(name, { type: 'NodePort', ports: [{ port, nodePort }] }),
    ),
  );
  const readinessProbe = { tcpSocket: { port: DATABASE.port }, periodSeconds: 1 };
  const securityContext = { runAsUser: NOBODY, runAsGroup: NOBODY, fsGroup: NOBODY };
  return Workload.start(lab, DATABASE.name, {
    sizeMib: XFS_MIB,
    container: {
      image: DATABASE.name,
      imagePullPolicy: 'IfNotPresent',
      command: ['/bin/serve'],
      readinessProbe,
    },
    pod: { securityContext, terminationGracePeriodSeconds: 30 },
  });
}

function workloadOf(kind: 'Deployment' | 'DaemonSet', name: string, container: object): object {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers: [{ name, ...container }] } };
  const spec = { selector: { matchLabels: labels }, template };
  return { apiVersion: 'apps/v1', kind, metadata: { name }, spec };
}

function serviceOf(name: string, spec: object): object {
  const selector = { app: name };
  return { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec: { selector, ...spec } };
}

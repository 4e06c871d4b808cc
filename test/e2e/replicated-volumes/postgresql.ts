/** Debian's PostgreSQL as an image and a workload, and its clients on a host. */

import type { V1Service } from '@kubernetes/client-node';
import { busyboxImage, readBusybox } from '../../../scripts/lib/images.ts';
import { buildImageArchive } from '../../../src/lab/image-archive.ts';
import { POSTGRESQL_HOME as HOME, withPostgresql } from '../../reference-site/images.ts';
import { waitFor } from '../support/cluster.ts';
import type { VolumeLab } from './volume-lab.ts';
import { Workload } from './workload.ts';

export type ServerOptions = {
  /** Of the workload and its Service. Default postgresql. */
  readonly name?: string;
  /** Default: the one that `query` asks. */
  readonly serviceIp?: string;
  /** pgbench's scale factor. Default 1. */
  readonly scale?: number;
  /** The node that runs the database. Default: the scheduler's choice. */
  readonly host?: string;
};

export type Load = { readonly clients: number; readonly seconds: number };

const NAME = 'postgresql';
const NOBODY = 65534;
const PORT = 5432;
const SERVICE_IP = '10.96.54.32';

/** A dead host resets no connection, so clients need timeouts. */
const databaseAt = (address: string): string =>
  `host=${address} user=postgres connect_timeout=2 keepalives_idle=2 keepalives_interval=1 tcp_user_timeout=5000`;

/** fsGroup makes the directory writable for the group at each mount, which PostgreSQL refuses. */
const SERVER = `#!/bin/sh -e
export PGDATA=/data/database
if [ ! -d $PGDATA ]; then
  ${HOME}/bin/initdb --username=postgres --auth=trust --no-locale --data-checksums --no-sync
  echo 'host all all all trust' >> $PGDATA/pg_hba.conf
  busybox sync -f $PGDATA
fi
chmod 700 $PGDATA
exec ${HOME}/bin/postgres -h '*' -k '' -c jit=off -c max_wal_size=64MB
`;

/** Starts the server behind a Service, with pgbench's tables. */
export async function startPostgresql(
  lab: VolumeLab,
  storageClassName: string,
  { name = NAME, serviceIp = SERVICE_IP, scale = 1, host }: ServerOptions = {},
): Promise<Workload> {
  await lab.cluster.load(await buildPostgresqlImage());
  const spec = { clusterIP: serviceIp, selector: { app: name }, ports: [{ port: PORT }] };
  await lab.apply({ apiVersion: 'v1', kind: 'Service', metadata: { name }, spec });
  const readinessProbe = { tcpSocket: { port: PORT }, periodSeconds: 1 };
  const securityContext = { runAsUser: NOBODY, runAsGroup: NOBODY, fsGroup: NOBODY };
  const placement = host && { nodeSelector: { 'kubernetes.io/hostname': host } };
  const server = await Workload.start(lab, name, {
    sizeMib: 512,
    claim: { storageClassName },
    container: { image: NAME, command: ['/bin/serve'], readinessProbe },
    pod: { securityContext, terminationGracePeriodSeconds: 30, ...placement },
  });
  await waitFor('the Service', () => query(lab, 'SELECT 1', serviceIp));
  await runPgbench(server, ['--initialize', `--scale=${scale}`]);
  return server;
}

/** Runs pgbench's default transaction, and returns its rate per second. */
export async function pgbench(server: Workload, { clients, seconds }: Load): Promise<number> {
  const output = await runPgbench(server, [
    '--no-vacuum',
    `--client=${clients}`,
    `--time=${seconds}`,
  ]);
  return tpsOf(output);
}

/** The transactions per second in pgbench's output. */
export function tpsOf(output: string): number {
  return Number(/^tps = ([\d.]+)/m.exec(output)?.[1]);
}

/** Returns a number for each row. */
export async function query(
  lab: VolumeLab,
  sql: string,
  serviceIp: string = SERVICE_IP,
): Promise<number[]> {
  const rows = await lab.cluster.onHost(lab.soundHost, [
    `${HOME}/bin/psql`,
    '-XAtc',
    sql,
    databaseAt(serviceIp),
  ]);
  return rows.trim().split('\n').map(Number);
}

async function runPgbench({ lab, name }: Workload, flags: readonly string[]): Promise<string> {
  const { spec } = await lab.read<V1Service>(`/api/v1/namespaces/default/services/${name}`);
  const database = databaseAt(spec?.clusterIP ?? '');
  return lab.cluster.onHost(lab.soundHost, [`${HOME}/bin/pgbench`, ...flags, database]);
}

/** The image `postgresql`, whose /bin/serve keeps its database in /data. */
export async function buildPostgresqlImage(): Promise<Buffer> {
  const base = busyboxImage(`${NAME}:latest`, await readBusybox(), { script: SERVER });
  return buildImageArchive([await withPostgresql(base)]);
}

/**
 * Measures replicated volumes on the kernel's NBD client, beside those of release 0.5.0. It uses a
 * virtual machine (the guest), because a lab's hosts do not use that client.
 */

import { runCommand } from '../../../src/lib/linux/command.ts';
import { buildPostgresqlImage, tpsOf } from '../../../test/e2e/replicated-volumes/postgresql.ts';
import { waitFor } from '../../../test/e2e/support/cluster.ts';
import { NODE, shareCheckout } from '../../../test/machine/support/checkout.ts';
import { GUEST_DEADLINE_MS, type Guest } from '../../../test/machine/support/guest.ts';
import { openLoneGuest } from '../../../test/machine/support/lone-guest.ts';
import { POSTGRESQL_HOME } from '../../../test/reference-site/images.ts';
import type { Row } from '../common/report.ts';
import { diskRows, inTurns, PGBENCH_SECONDS, pgbenchRow } from './compare.ts';
import { measureDisk } from './fio.ts';

const SERVE = `${NODE} scripts/benchmarks/volumes/serve-in-guest.ts`;
const MODES = { 'writes-through': 'writing through', flushes: 'flushing' };
const FILE_MIB = 32;
const CLIENTS = 4;

export async function benchVolumesInGuest(quick: boolean): Promise<Row[]> {
  const { guest, end } = await openLoneGuest('benchvol-nbd');
  try {
    await guest.powerOn();
    await shareCheckout(guest, ['0.5.0']);
    await guest.run('modprobe -a fuse loop nbd xfs; docker load', await buildPostgresqlImage());
    const local = await guest.run('mkdir -m 777 /var/tmp/local; echo /var/tmp/local');
    const localServer = await startServer(guest, local, 5000);
    const rounds = quick ? 1 : 4;
    const rows: Row[] = [];
    for (const [index, [mode, words]] of Object.entries(MODES).entries()) {
      const volumes = [
        await guest.run(`${SERVE} own${index} own ${mode}`),
        await guest.run(`${SERVE} released${index} released ${mode}`),
      ];
      const fio = (directory: string) => (round: number) =>
        measureDisk((args) => guest.run(args.join(' ')), {
          directory,
          name: `${mode}${round}`,
          sizeMib: FILE_MIB,
        });
      const figures = await inTurns(rounds, [...volumes, local].map(fio));
      const servers = [];
      for (const [n, path] of volumes.entries()) {
        servers.push(await startServer(guest, path, 5001 + 2 * index + n));
      }
      const rates = await inTurns(rounds, [...servers, localServer]);
      const own = [...diskRows(figures), pgbenchRow(CLIENTS, rates)];
      rows.push(...own.map((row) => ({ ...row, what: `${words}: ${row.what}` })));
    }
    return rows;
  } finally {
    await end();
  }
}

/** Starts PostgreSQL in the guest. Resolves with a function that measures it from this machine. */
async function startServer(guest: Guest, directory: string, port: number) {
  const options = `--network host --user 65534 --env PGPORT=${port} --volume ${directory}:/data`;
  await guest.run(`docker run --detach ${options} --entrypoint /bin/serve postgresql`);
  const database = `host=${guest.plan.address} port=${port} user=postgres`;
  const client = (program: string, ...args: string[]) =>
    runCommand(`${POSTGRESQL_HOME}/bin/${program}`, [...args, database], {
      deadlineMs: GUEST_DEADLINE_MS,
    });
  const isUp = () => client('psql', '-XAtc', 'SELECT 1').catch(() => false);
  await waitFor('PostgreSQL', isUp, GUEST_DEADLINE_MS);
  await client('pgbench', '--initialize', `--scale=${CLIENTS}`);
  const load = ['--no-vacuum', `--client=${CLIENTS}`, `--time=${PGBENCH_SECONDS}`];
  return async () => tpsOf(await client('pgbench', ...load));
}

/** A site of three machines burns down, and is rebuilt from S3 on two with other names and addresses. */

import { createWriteStream } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { DEFAULT_DATA_DIR } from '../../src/control/client.ts';
import type { Restore } from '../../src/features/backups/kinds/restore.ts';
import { cgroupOf } from '../../src/lab/host.ts';
import { labDown } from '../../src/lab/index.ts';
import { hostOf } from '../../src/lab/plan.ts';
import { loadLab } from '../../src/lab/state.ts';
import { scratch } from '../support/data-dir.ts';
import { s3Repository } from '../support/repositories.ts';
import { runCases } from './replicated-volumes/cases.ts';
import { query, startPostgresql } from './replicated-volumes/postgresql.ts';
import { VolumeLab } from './replicated-volumes/volume-lab.ts';
import {
  backUp,
  DEADLINE_MS,
  foundAtStart,
  reporter,
  SIZED_CLASS,
  uplinkOf,
  writeFiles,
} from './restore/support.ts';
import { waitFor } from './support/cluster.ts';
import { endOnSignal } from './support/interruption.ts';
import { SKEIN } from './support/program.ts';

const NEW_LAB = 'e2e-rebuilt';
const UNSAVED = { matchExpressions: [{ key: 'app', operator: 'NotIn', values: ['cache'] }] };
const BALANCES = 'SELECT sum(abalance) FROM pgbench_accounts';

await runCases(t, { name: 'e2e-burnt' }, { rebuild });

async function rebuild(t: Test, old: VolumeLab): Promise<void> {
  const repository = await s3Repository(t, await uplinkOf(old));
  await old.kubectl('create', 'namespace', 'shop');
  await old.apply(
    SIZED_CLASS,
    reporter('plain', 'local'),
    reporter('sized', 'sized'),
    reporter('cache', 'local'),
  );
  await startPostgresql(old, 'replicated');
  const load = ['sh', '-c', `docker save postgresql | ${SKEIN} image load -`];
  t.match(await old.cluster.tryOnHost('node3', load, DEADLINE_MS), { code: 0 });
  await query(old, 'UPDATE pgbench_accounts SET abalance = aid WHERE aid <= 1000');
  const files = { plain: await writeFiles(old, 'plain'), sized: await writeFiles(old, 'sized') };
  const empty = await foundAtStart(old, 'cache');
  await backUp(old, repository, { selector: UNSAVED });
  for (const host of old.hosts) await old.cutPower(host);

  const site = await newMachines(t);
  const { lab, kubectl } = site;
  const route = ['ip', 'route', 'add', await uplinkOf(old), 'via', await uplinkOf(lab)];
  for (const host of lab.hosts) await lab.cluster.onHost(host, route);
  const directory = await scratch(t);
  for (const [key, text] of Object.entries(repository.credentials))
    await writeFile(`${directory}/${key}`, text);
  const restore = ['restore', '--repository', repository.url, '--credentials', directory];
  t.match(await site.skein(...restore, '--list'), /^yearly-\S+ .* complete +yearly/m);
  const said = await site.skein(...restore, '--nodes=2', ...site.settingsOf('node1'));
  t.comment(said);
  t.match(said, /^MISSING .*: shop\/data-cache-0$/m);

  await site.start('node1', 'up');
  await site.until(
    'the wait for a node',
    (status) => status.conditions?.[0]?.reason === 'AwaitingNodes',
  );
  t.equal(await kubectl('get', 'pv,replicatedvolumes,backupruns', '-o', 'name'), '');
  await site.start('node2', 'join', (await site.skein('token', 'create')).trim());
  await site.until(
    'three volumes and the image',
    ({ volumes = [], images }) =>
      volumes.filter(({ state }) => state === 'Restored').length === 3 &&
      images?.[0]?.isLoaded === true,
  );
  t.same(await waitFor('PostgreSQL', () => query(lab, BALANCES), DEADLINE_MS), [500_500]);
  for (const [name, tree] of Object.entries(files))
    t.equal(await foundAtStart(site, name), tree, name);
  t.match(await site.skein('images', '--pinned'), /postgresql:latest/);

  const field = (object: string, path: string) =>
    kubectl('get', '-n', 'shop', object, '-o', `jsonpath={${path}}`);
  t.equal(await field('pod/cache-0', '.status.phase'), 'Pending', 'no pod starts without its data');
  t.equal(await field('backupschedule/yearly', '.spec.suspend'), 'true');
  const why = await lab.cluster.tryOnHost('node1', [SKEIN, 'why', 'restore/site']);
  t.match(why.stdout, /shop\/data-cache-0/);
  await kubectl('annotate', '-n', 'shop', 'pvc/data-cache-0', 'skein.io/restoring-');
  t.equal(await foundAtStart(site, 'cache'), empty);
  await site.until('the end', ({ phase }) => phase === 'Completed');
  t.equal(await field('backupschedule/yearly', '.spec.suspend'), 'false');
}

/** Two hosts without a node. The lab names nodes after their hosts, so the test starts them. */
async function newMachines(t: Test) {
  const end = () => labDown(NEW_LAB, () => {});
  t.teardown(end);
  endOnSignal(end);
  const lab = await VolumeLab.start({ name: NEW_LAB, nodes: 2 });
  const { cluster } = lab;
  const { plan, state } = await loadLab(NEW_LAB);
  const run = async (host: string, ...command: string[]) => {
    const { code, stdout, stderr } = await cluster.tryOnHost(host, command, DEADLINE_MS);
    if (code !== 0) throw new Error(`${command.join(' ')}: ${stderr}`);
    return stdout;
  };
  for (const host of lab.hosts) await cluster.kill(host);
  for (const host of lab.hosts) await run(host, SKEIN, 'reset', '--yes');
  const settingsOf = (host: string) => [
    `--node-name=new-${host}`,
    `--advertise-address=${cluster.address(host)}`,
    `--cgroup-root=${cgroupOf(plan, hostOf(plan, host))}`,
    ...state.flags,
  ];
  const kubectl = (...args: string[]) =>
    run('node1', 'kubectl', `--kubeconfig=${DEFAULT_DATA_DIR}/admin.kubeconfig`, ...args);
  return {
    lab,
    kubectl,
    settingsOf,
    skein: (...args: string[]) => run('node1', SKEIN, ...args),
    async start(host: string, ...args: string[]) {
      const node = await cluster.spawnOnHost(host, [SKEIN, ...args, ...settingsOf(host)]);
      for (const output of [node.stdout, node.stderr]) {
        output?.pipe(createWriteStream(`${cluster.directory(host)}/skein.log`, { flags: 'a' }));
      }
      await cluster.report(host);
    },
    until(what: string, holds: (status: NonNullable<Restore['status']>) => boolean) {
      const probe = async () => {
        const { status = {} }: Restore = JSON.parse(
          await kubectl('get', 'restore/site', '-o', 'json'),
        );
        if (!holds(status)) throw new Error(JSON.stringify(status));
        return true;
      };
      return waitFor(what, probe, DEADLINE_MS);
    },
  };
}

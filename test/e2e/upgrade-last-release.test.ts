/**
 * The last release creates all that it stores: replicas, a worker, a witness, volumes, a backup
 * repository, a hub and a site. This version takes the hosts over one by one, and works on with it.
 */

import { readFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import type { BackupRun } from '../../src/features/backups/kinds/backup-run.ts';
import type { Report } from '../../src/features/maintenance/cli/check/report.ts';
import { VERSION } from '../../src/lib/version.ts';
import { sftpRepository } from '../support/repositories.ts';
import { advisedSetting, listedGroups } from './api/discovery.ts';
import { runCases } from './replicated-volumes/cases.ts';
import { losePrimary } from './replicated-volumes/host-loss.ts';
import type { VolumeLab } from './replicated-volumes/volume-lab.ts';
import { Writer } from './replicated-volumes/writer.ts';
import {
  backUp,
  DEADLINE_MS,
  foundAtStart,
  reporter,
  SIZED_CLASS,
  uplinkOf,
  writeFiles,
} from './restore/support.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';
import { installRelease, LAST_RELEASE } from './support/releases.ts';
import { MixedCluster } from './upgrade/mixed-cluster.ts';

/** What `writeFiles` has written, by the name of the workload. */
type Trees = Readonly<Record<string, string>>;

const OFFICE = { name: 'office', hosts: ['node3'] };
const WORKER = 'node4';
const SHAPE = { nodes: 3, workers: 1, witness: true, clusters: [OFFICE] };

t.setTimeout(0);
const old = await installRelease(LAST_RELEASE);
await runCases(t, { name: 'upgrade-last', ...SHAPE, program: old.program }, { upgrade });

async function upgrade(t: Test, lab: VolumeLab): Promise<void> {
  const shop = new MixedCluster(lab.cluster, old);
  const office = new MixedCluster(await TestCluster.open(lab.cluster.name, OFFICE.name), old);
  // Each cluster is the other's hub, so that one upgrade gives both pairs of versions.
  const rollOut = async (text: string, claim: string) => {
    const found = await Promise.all([office.rollOut(shop, text), shop.rollOut(office, text)]);
    t.strictSame(found, [text, text], claim);
  };
  const mixFleet = async () => {
    await Promise.all([shop.join(office), office.join(shop)]);
    await rollOut('old', 'the release rolls a Bundle out');
    await office.upgrade('node3');
    await rollOut('mixed', 'a new hub serves an old site, and an old hub a new site');
    t.equal(await office.noticeName(), await shop.noticeName(), 'both sites hash a value alike');
  };
  const [trees] = await Promise.all([fillAndBackUp(t, lab), mixFleet()]);

  const writer = await Writer.start(lab, 'writer');
  await writer.healthy();
  const containers = () => Promise.all(lab.hosts.map((host) => lab.cluster.containers(host)));
  const before = await containers();
  const notice = await shop.noticeName();
  t.strictSame(await shop.versions(), [old.version], 'all machines run the release');
  await checkNotes(t, lab);
  for (const host of ['node2', WORKER, 'witness', 'node1']) {
    await shop.upgrade(host);
    if (host === 'node2') await checkMixedNodes(t, lab, host);
    t.ok(await writer.verify(), `the volume is whole and can be read once ${host} is upgraded`);
  }
  t.strictSame(await shop.versions(), [VERSION], 'all machines run this version');
  await shop.reachesOurLevel();
  t.strictSame(await containers(), before, 'no container was restarted');
  t.equal(await shop.noticeName(), notice, "the upgrade has not changed a Bundle's pod template");
  t.strictSame(await writer.disruptions(), [], 'no write has failed');
  t.notOk((await listedGroups(lab.cluster)).includes('extensions'), 'discovery keeps its list');
  t.equal(await advisedSetting(lab.cluster, 'node1'), undefined, 'no setting is advised');

  // The remaining replica has a quorum only with the witness.
  await losePrimary(t, writer, 'cutPower');
  await lab.kubectl('delete', '-n', 'shop', 'pods', '--all');
  await checkData(t, lab, { namespace: 'shop', trees });
  await Promise.all([
    rollOut('new', 'the upgraded hubs and sites take a further revision'),
    backUpAndRestore(t, lab, shop),
  ]);
  await checkData(t, lab, { namespace: 'restored', trees });
  await checkMetrics(t, lab);
}

/** Runs the new program's `skein upgrade --check` on a replica, while all machines are old. */
async function checkNotes(t: Test, lab: VolumeLab): Promise<void> {
  const command = [SKEIN, 'upgrade', '--check', '-o', 'json'];
  const leader = await lab.cluster.leader();
  const { stdout, stderr } = await lab.cluster.tryOnHost(leader, command, DEADLINE_MS);
  const { machines, applies, byHand, unread } = JSON.parse(stdout) as Report;
  t.strictSame(unread, [], `the check is complete ${stderr}`);
  t.strictSame([...new Set(machines.map((one) => one.release))], [LAST_RELEASE]);
  const earlier = [...applies, ...byHand].filter(({ from }) => from !== LAST_RELEASE);
  t.strictSame(earlier, [], 'no note for an earlier release is printed');
}

/** The verdict on kube-dns needs a probe from each node with pods, such as the old worker. */
async function checkMixedNodes(t: Test, { cluster }: VolumeLab, host: string): Promise<void> {
  const command = [SKEIN, 'why', 'service/kube-dns', '-n', 'kube-system', '-o', 'json'];
  const { code } = await waitFor('the probes of all nodes', async () => {
    const output = await cluster.tryOnHost(host, command);
    if (JSON.parse(output.stdout).severity === 'ok') return output;
    throw new Error(output.stdout);
  });
  t.equal(code, 0, 'skein why takes the probes of nodes that run the release');
}

/** The proxy has metrics only while it runs, so this creates an Ingress. */
async function checkMetrics(t: Test, lab: VolumeLab): Promise<void> {
  await lab.kubectl('create', 'ingress', 'web', '--rule=/=web:80');
  const served = await waitFor("the proxy's metrics", async () => {
    const host = await lab.cluster.leader();
    const text = await lab.cluster.kubectl(['get', '--raw', '/metrics'], { host });
    return text.includes('skein_ingress_') && text;
  });
  const sample = new URL(`../fixtures/released/${LAST_RELEASE}/metrics.txt`, import.meta.url);
  const released = (await readFile(sample, 'utf8')).trim().split('\n');
  const missing = released.filter((name) => !served.includes(`# TYPE ${name} `));
  t.strictSame(missing, [], 'every released metric is served');
}

/** Adds a run to the repository, and then restores the release's run as the namespace `restored`. */
async function backUpAndRestore(t: Test, lab: VolumeLab, shop: MixedCluster): Promise<void> {
  const [first] = (await lab.read<{ items: BackupRun[] }>('/apis/skein.io/v1/backupruns')).items;
  await shop.skein('backups', 'run', 'yearly', '--verify');
  const runs = await shop.skein('restore', '--list');
  t.equal(runs.match(/ complete\b/g)?.length, 2, 'the repository has a run of each version');
  await shop.skein('restore', '-n', 'shop', '--as=restored', `--run=${first?.metadata.name}`);
}

async function fillAndBackUp(t: Test, lab: VolumeLab): Promise<Trees> {
  const metadata = { namespace: 'shop', name: 'till' };
  await lab.apply(
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop' } },
    { apiVersion: 'v1', kind: 'Secret', metadata, stringData: { pin: '4711' } },
    SIZED_CLASS,
    reporter('capped', 'sized'),
    reporter('twice', 'replicated'),
    reporter('far', 'local', { nodeSelector: { 'kubernetes.io/hostname': WORKER } }),
  );
  const trees: Record<string, string> = {};
  for (const name of ['capped', 'twice', 'far']) trees[name] = await writeFiles(lab, name);
  await backUp(lab, await sftpRepository(t, await uplinkOf(lab)), { namespaces: ['shop'] });
  return trees;
}

/** The pods must have started after the files were written. */
async function checkData(
  t: Test,
  lab: VolumeLab,
  { namespace, trees }: { readonly namespace: string; readonly trees: Trees },
): Promise<void> {
  for (const [name, tree] of Object.entries(trees))
    t.equal(await foundAtStart(lab, name, namespace), tree, `${namespace}/${name} has its files`);
  const secret = await lab.read(`/api/v1/namespaces/${namespace}/secrets/till`);
  t.has(secret, { data: { pin: btoa('4711') } }, `${namespace} has its Secret`);
}

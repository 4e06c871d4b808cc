/** The manual's procedures for machines that are lost with their disks: one, a majority, or all. */

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { waitFor } from '../e2e/support/cluster.ts';
import { backUp } from './backups.ts';
import { HUB, NODES, otherReplica, REPLICAS, SITE_NAME, WITNESS } from './machines.ts';
import type { Scene } from './scene.ts';
import { type Site, WORK_DEADLINE_MS } from './site.ts';

/** An operator who is at the site asks `skein why` soon. Its answer may be 10 s old. */
const OPERATOR_PATIENCE_MS = 15_000;

/** docs/operate/nodes.md, "Replace a machine". */
export async function replace({ site }: Scene, machine: string): Promise<void> {
  const survivor = otherReplica(machine);
  await site.wipe(machine);
  await waitFor(`${survivor} to miss ${machine}`, async () => {
    const { quorum, leader, members, witnesses = [] } = await site.cluster.report(survivor);
    const lost = [...members, ...witnesses].find(({ node }) => node === machine);
    return quorum && leader?.node !== machine && lost?.connected === false;
  });
  await site.skein(survivor, 'remove', machine);
  await site.cluster.startHost(machine);
}

/**
 * docs/operate/recovery.md, "Recover from a lost majority". The witness goes first: then every
 * write needs the survivor, so none may be lost.
 */
export async function recover({ site, observer }: Scene, survivor: string): Promise<void> {
  const lost = otherReplica(survivor);
  await site.wipe(WITNESS);
  await observer.answers();
  await site.wipe(lost);
  await site.cluster.stopHost(survivor);
  await site.skein(survivor, 'recover', '--yes');
  for (const machine of [survivor, lost, WITNESS]) await site.cluster.startHost(machine);
  await acceptAtHub(site);
  await site.healthy();
  await observer.back({ unaidedMs: OPERATOR_PATIENCE_MS });
}

/** docs/operate/restore.md, "Rebuild a site". */
export async function rebuild(scene: Scene): Promise<void> {
  const { site, observer } = scene;
  const { beganMs } = await backUp(scene);
  const [first] = REPLICAS;
  for (const machine of [...NODES, WITNESS]) await site.wipe(machine);
  const { backups } = JSON.parse(await readFile(`${site.directory}/values.json`, 'utf8'));
  const credentials = `${site.directory}/credentials`;
  await mkdir(credentials, { recursive: true, mode: 0o700 });
  for (const [key, value] of Object.entries<string>(backups.credentials)) {
    await writeFile(`${credentials}/${key}`, value, { mode: 0o600 });
  }
  // The lab starts no host without Skein, which then founds a cluster.
  await site.cluster.startHost(first);
  await site.cluster.stopHost(first);
  await site.skein(first, 'reset', '--yes');
  observer.rollBack(beganMs);
  const source = ['--repository', backups.url, '--credentials', credentials];
  await site.skein(first, 'restore', ...source, '--nodes', `${NODES.length}`);
  for (const machine of [...NODES, WITNESS]) await site.cluster.startHost(machine);
  await site.kubectl('wait', '--for=condition=Complete', 'restore/site', '--timeout=9m');
  await site.kubectl('delete', 'restore/site');
  await acceptAtHub(site);
}

/** The hub takes a recovered or restored site for a copy. */
async function acceptAtHub(site: Site): Promise<void> {
  const isRefused = async () =>
    (await site.hub.kubectl(['get', `site/${SITE_NAME}`, '-o=json'])).includes('CopyDetected');
  await waitFor('the hub to refuse the site', isRefused, WORK_DEADLINE_MS);
  await site.skein(HUB, 'fleet', 'accept', SITE_NAME);
}

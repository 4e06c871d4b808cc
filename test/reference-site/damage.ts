/** Files that are damaged, missing or older than they should be. One good copy always remains. */

import { mkdtemp, open, readdir, rm, stat } from 'node:fs/promises';
import { runCommand } from '../../src/lib/linux/command.ts';
import type { ReplicatedVolume } from '../../src/resources/storage/replicated/replicated-volume.ts';
import { waitFor } from '../e2e/support/cluster.ts';
import { backUp } from './backups.ts';
import type { Sequel } from './events.ts';
import { otherReplica, REPLICAS, WITNESS } from './machines.ts';
import { Violation } from './observer/observer.ts';
import type { Scene } from './scene.ts';
import { type Site, WORK_DEADLINE_MS } from './site.ts';

type IndexFile = { packs: { id: string; blobs: { id: string; offset: number }[] }[] };

const CLAIM = 'data-database-0';
const ROTTEN_BYTES = 16;
/** As many as systemd makes within seconds. */
const RESTARTS = 3;

/** The file of a copy is deleted while the database runs. */
export async function loseCopy(scene: Scene, node: string): Promise<Sequel> {
  const image = `${await copyFolder(scene, node)}/image`;
  await rm(image);
  await waitFor(`${node} to have a copy again`, () => stat(image), WORK_DEADLINE_MS);
  return { verify: () => expectEqualCopies(scene) };
}

/** A blackout destroys the superblock of the primary's copy. */
export async function breakCopy(scene: Scene): Promise<Sequel> {
  const folder = await copyFolder(scene);
  await cutPower(scene.site);
  await invert(`${folder}/image`, 0);
  return { verify: () => expectEqualCopies(scene) };
}

/** During a blackout the folder of the primary's copy is put back to an image. The node's log stays. */
export async function rollCopyBack(scene: Scene): Promise<Sequel> {
  const { site, observer } = scene;
  const putBack = await takeImage(site, [await copyFolder(scene)]);
  // One generation may have been on its way to the status, so it takes two to pass the image.
  for (let passed = 0; passed < 2; passed++) {
    const generation = async () => JSON.stringify((await volumeOf(scene)).status?.generations);
    const before = await generation();
    await waitFor('the next generation', async () => (await generation()) !== before);
  }
  await observer.answers();
  await cutPower(site);
  await putBack();
  return { verify: () => expectEqualCopies(scene) };
}

/** docs/operate/recovery.md, "A disk that went back in time". */
export async function rollDiskBack(scene: Scene, node: string): Promise<Sequel> {
  const { site, observer } = scene;
  const { cluster } = site;
  const disk = `${cluster.directory(node)}/root/var/lib`;
  await cluster.stopHost(node);
  const putBack = await takeImage(site, [`${disk}/skein`, `${disk}/skein-machine`]);
  await cluster.startHost(node);
  await observer.answers();
  await observer.silent();
  await cutPower(site);
  await putBack();
  await cluster.startHost(otherReplica(node));
  for (let starts = 0; starts < RESTARTS; starts++) {
    // It may end before or after it is up.
    await cluster.startHost(node).catch(() => {});
    await cluster.ended(node);
  }
  const { stderr } = await site.trySkein(node, 'status');
  if (!stderr.includes('is refused')) throw new Violation('told', [`${node} says: ${stderr}`]);
  await observer.answers();
  await observer.kept();
  await site.skein(node, 'reset', '--yes', '--keep-pods');
  return { verify: () => expectEqualCopies(scene) };
}

/** Bytes of the database's backup rot, so its restore has to fail. The office then repairs the file. */
export async function rotBackup(scene: Scene): Promise<Sequel> {
  const { site } = scene;
  const { name } = await backUp(scene);
  const places = await findTopFolder(site, name);
  const flip = () => Promise.all(places.map(({ pack, offset }) => invert(pack, offset)));
  await flip();
  const leader = await site.cluster.leader();
  const restore = ['restore', '--run', name, '--namespace', 'shop', '--as', 'rotten'];
  const { code, stdout, stderr } = await site.trySkein(leader, ...restore);
  if (code !== 1 || !/damage/i.test(stdout + stderr))
    throw new Violation('restorable', [`a rotten backup: exit ${code}`, stdout, stderr]);
  await site.kubectl('wait', 'backupschedule/nightly', '--for=jsonpath={.status.unreadableSince}');
  await site.noteLoopDevices();
  await site.keepBriefly('rotten');
  await site.kubectl('delete', 'restores', '--all');
  await site.kubectl('delete', 'namespace', 'rotten');
  await flip();
  await site.skein(leader, 'backups', 'run', 'nightly', '--verify');
  return {};
}

/** Scrubs the database's volume, once the site reports no problem. */
export async function expectEqualCopies({ site, observer }: Scene): Promise<void> {
  await observer.silent();
  await site.skein(await site.cluster.leader(), 'volume', 'scrub', `shop/${CLAIM}`);
}

/** The database's volume. */
export async function volumeOf({ api }: Scene): Promise<ReplicatedVolume> {
  const [claim] = await api.list<{ spec: { volumeName: string } }>(
    `/api/v1/namespaces/shop/persistentvolumeclaims?fieldSelector=metadata.name=${CLAIM}`,
  );
  const volumes = await api.list<ReplicatedVolume>('/apis/skein.io/v1/replicatedvolumes');
  const volume = volumes.find(({ metadata }) => metadata.name === claim?.spec.volumeName);
  if (volume === undefined) throw new Error('the database has no volume');
  return volume;
}

/** Default: the primary's. After a blackout the other copy catches up from it, damaged or not. */
async function copyFolder(scene: Scene, node?: string): Promise<string> {
  const { metadata, status } = await volumeOf(scene);
  const host = scene.site.cluster.directory(node ?? status?.primary?.node ?? '');
  return `${host}/root/var/lib/skein/volumes/replicated/${metadata.name}`;
}

/** Where the repository has the listing of the database's top folder in a run. */
async function findTopFolder(site: Site, run: string): Promise<{ pack: string; offset: number }[]> {
  const office = `${site.directory}/office`;
  const flags = [
    '-r',
    `${office}/site`,
    '-p',
    `${office}/backup-password`,
    '--no-cache',
    '--no-lock',
  ];
  const restic = (...args: string[]) => runCommand('restic', [...flags, '--json', ...args]);
  const [{ tree }] = JSON.parse(await restic('snapshots', `--tag=run=${run},name=shop/${CLAIM}`));
  const places = [];
  for (const file of await readdir(`${office}/site/index`)) {
    const index: IndexFile = JSON.parse(await restic('cat', 'index', file));
    for (const { id, blobs } of index.packs) {
      const blob = blobs.find((one) => one.id === tree);
      if (blob)
        places.push({ pack: `${office}/site/data/${id.slice(0, 2)}/${id}`, offset: blob.offset });
    }
  }
  return places;
}

/** Without the witness, neither replica can put the other's copy out of date as they go. */
async function cutPower({ cluster }: Site): Promise<void> {
  for (const machine of [WITNESS, ...REPLICAS]) await cluster.kill(machine, true);
  await cluster.startHost(WITNESS);
}

/** Copies the folders into the lab's directory. Returns the function that puts them back. */
async function takeImage(site: Site, folders: readonly string[]): Promise<() => Promise<void>> {
  const image = await mkdtemp(`${site.directory}/image-`);
  for (const [at, folder] of folders.entries())
    await runCommand('cp', ['-a', folder, `${image}/${at}`]);
  return async () => {
    for (const [at, folder] of folders.entries()) {
      await runCommand('find', [folder, '-mindepth', '1', '-delete']);
      await runCommand('cp', ['-aT', `${image}/${at}`, folder]);
    }
    await rm(image, { recursive: true });
  };
}

/** A second call undoes the first. */
async function invert(path: string, position: number): Promise<void> {
  await using file = await open(path, 'r+');
  const { buffer } = await file.read({ buffer: Buffer.alloc(ROTTEN_BYTES), position });
  await file.write(
    buffer.map((byte) => ~byte),
    0,
    ROTTEN_BYTES,
    position,
  );
  await file.sync();
}

/** Mistakes of an operator that would remove the shop or its data, and their correction. */

import { cp, glob, rm } from 'node:fs/promises';
import type { KubeObject } from '../../src/resources/types.ts';
import { waitFor } from '../e2e/support/cluster.ts';
import type { Sequel } from './events.ts';
import { HUB } from './machines.ts';
import { Violation } from './observer/observer.ts';
import type { Scene } from './scene.ts';
import { BUNDLE, WORK_DEADLINE_MS } from './site.ts';

/** The claim of each application, and the observer's books in it. */
export const CLAIMS = {
  database: { claim: 'data-database-0', books: ['orders', 'invoices'] },
  till: { claim: 'till', books: ['receipts'] },
};

const WATCHED = [
  '/apis/apps/v1/deployments',
  '/apis/apps/v1/statefulsets',
  '/api/v1/namespaces/shop/services',
  '/api/v1/namespaces/shop/persistentvolumeclaims',
];

/** An edit with kubectl gives the Bundle a selector that matches no site. */
export function mistypeSelector(scene: Scene): Promise<Sequel> {
  const patch = JSON.stringify({ spec: { selector: { matchLabels: { kind: 'shpo' } } } });
  return slip(scene, () =>
    scene.site.hub.kubectl(['patch', 'bundle/shop', '--type=merge', '-p', patch]),
  );
}

/** The Bundle is applied from a checkout that lacks all manifests but the site's own. */
export function omitFiles(scene: Scene): Promise<Sequel> {
  const { site } = scene;
  const folder = `${site.directory}/checkout`;
  return slip(scene, async () => {
    await cp(BUNDLE, folder, { recursive: true });
    for await (const file of glob(`${folder}/!(fleet|site).yaml`)) await rm(file);
    await site.skein(HUB, ...site.rollOutArguments().map((one) => (one === BUNDLE ? folder : one)));
    await rm(folder, { recursive: true });
  });
}

/** docs/guides/storage.md. Until the volume is back, the application writes to a new, empty one. */
export async function deleteClaim({ site, observer }: Scene, app: string): Promise<Sequel> {
  const inShop = (...args: string[]) => site.kubectl('-n', 'shop', ...args);
  const { claim, books } = CLAIMS[app as keyof typeof CLAIMS];
  const volume = await inShop('get', 'pvc', claim, '-o=jsonpath={.spec.volumeName}');
  await inShop('delete', 'pvc', claim, '--wait=false');
  const deletedMs = performance.now();
  await inShop('delete', 'pods', '-l', `app=${app}`);
  await inShop('wait', '--for=delete', `pv/${volume}`, '--timeout=5m');
  await observer.answers();
  const leader = await site.cluster.leader();
  const isOffered = async () =>
    (await site.trySkein(leader, 'why')).stdout.includes(`undelete ${volume}`);
  await waitFor('skein why to offer the deleted data', isOffered);
  await site.noteLoopDevices();
  await site.keepBriefly('shop', claim);
  await site.skein(leader, 'volume', 'undelete', volume, '--replace', '--yes');
  observer.rollBack(deletedMs, books);
  return {};
}

/** The hub has to name the removal as held. After the correction all objects are the same. */
async function slip({ site, api }: Scene, make: () => Promise<unknown>): Promise<Sequel> {
  const objects = async () => {
    const lists = await Promise.all(WATCHED.map((path) => api.list<KubeObject>(path)));
    return new Set(lists.flat().map(({ metadata }) => `${metadata.name} (${metadata.uid})`));
  };
  const before = await objects();
  await make();
  const verify = async () => {
    const isHeld = async () => (await site.trySkein(HUB, 'why')).stdout.includes('confirm-removal');
    await waitFor('skein why at the hub to name the held removal', isHeld, WORK_DEADLINE_MS);
    await site.skein(HUB, ...site.rollOutArguments('--wait'));
    const gone = before.difference(await objects());
    if (gone.size > 0) throw new Violation('kept', [`deleted: ${[...gone].join(', ')}`]);
  };
  return { verify };
}

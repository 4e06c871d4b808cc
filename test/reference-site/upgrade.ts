/** Takes a site that the last release has founded to this version. No way leads back. */

import { OUR_LEVELS } from '../../src/consensus/versions.ts';
import { VERSION } from '../../src/lib/version.ts';
import { waitFor } from '../e2e/support/cluster.ts';
import { SKEIN } from '../e2e/support/program.ts';
import { expectEqualCopies, volumeOf } from './damage.ts';
import { HUB, MACHINES, NODES, REPLICAS } from './machines.ts';
import { play } from './play.ts';
import type { Scene } from './scene.ts';
import { type Site, WORK_DEADLINE_MS } from './site.ts';

/** Plays the upgrade as a step, with all checks after it. */
export function upgrade(scene: Scene): Promise<void> {
  return play(scene, { events: [], seconds: 0 }, async () => {
    await upgradeByHand(scene.site);
    const generation = async () => (await volumeOf(scene)).status?.generations?.current;
    await waitFor("the first generation of the database's volume", generation, WORK_DEADLINE_MS);
    await expectEqualCopies(scene);
    // A checkout needs more memory than a release, which is bundled.
    await scene.observer.recalibrateMemory();
  });
}

/** Plays the upgrade of only `machines` as a step. The other machines keep the release. */
export function upgradeSome(scene: Scene, machines: readonly string[]): Promise<void> {
  return play(scene, { events: [], seconds: 0 }, async () => {
    await replaceProgram(scene.site, machines);
    await scene.observer.recalibrateMemory();
  });
}

/** docs/operate/upgrades.md, "Upgrade by hand": lab hosts have no dpkg. */
async function replaceProgram(site: Site, machines: readonly string[]): Promise<void> {
  for (const machine of machines) {
    await site.cluster.stopHost(machine);
    await site.cluster.startHost(machine, [], SKEIN);
    await site.healthy();
  }
}

async function upgradeByHand(site: Site): Promise<void> {
  const { cluster } = site;
  await replaceProgram(site, MACHINES);
  for (const node of NODES) {
    const { version } = await cluster.report(node);
    if (version !== VERSION) throw new Error(`${node} runs ${version}, not ${VERSION}`);
  }
  for (const replica of [...REPLICAS, HUB]) {
    const hasRisen = async () => (await cluster.report(replica)).level === OUR_LEVELS.max;
    await waitFor(`the feature level of ${replica} to rise`, hasRisen, WORK_DEADLINE_MS);
  }
}

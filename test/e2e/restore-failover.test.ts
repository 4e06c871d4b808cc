/** The machine that fills a replicated volume loses power: during the fill, and just after it. */

import t, { type Test } from 'tap';
import type { Restore, RestoredVolume } from '../../src/features/backups/kinds/restore.ts';
import type { ReplicatedVolume } from '../../src/resources/storage/replicated/replicated-volume.ts';
import { sftpRepository } from '../support/repositories.ts';
import { runCases } from './replicated-volumes/cases.ts';
import type { VolumeLab } from './replicated-volumes/volume-lab.ts';
import {
  backUp,
  DEADLINE_MS,
  foundAtStart,
  reporter,
  uplinkOf,
  writeFiles,
} from './restore/support.ts';
import { waitFor } from './support/cluster.ts';

await runCases(t, { name: 'e2e-refill' }, { powerCuts });

async function powerCuts(t: Test, lab: VolumeLab): Promise<void> {
  await lab.kubectl('create', 'namespace', 'shop');
  await lab.apply(reporter('first', 'replicated'));
  const files = await writeFiles(lab, 'first');
  await backUp(lab, await sftpRepository(t, await uplinkOf(lab)));
  await lab.kubectl('delete', '-n', 'shop', 'statefulsets,pvc', '--all');
  const moments = {
    during: ({ attempt }: RestoredVolume) => attempt !== undefined,
    after: ({ state }: RestoredVolume) => state === 'Restored',
  };
  for (const [name, hasCome] of Object.entries(moments)) {
    await lab.mend();
    const spec = { namespace: 'shop', claim: 'data-first-0', newName: `data-${name}-0` };
    await lab.apply({ apiVersion: 'skein.io/v1', kind: 'Restore', metadata: { name }, spec });
    const status = async () =>
      (await lab.read<Restore>(`/apis/skein.io/v1/restores/${name}`)).status;
    const filler = async () => (await status())?.volumes?.find(hasCome)?.attempt;
    const { node: host, volume } = await waitFor('the moment for the cut', filler, DEADLINE_MS);
    await lab.cutPower(host);
    await waitFor(`${host} to be NotReady`, async () => !(await lab.isReady(host)), DEADLINE_MS);
    const replicated = await lab.read<ReplicatedVolume>(
      `/apis/skein.io/v1/replicatedvolumes/${volume}`,
    );
    const canFailOver = replicated.status?.copies.some(
      ({ node, state }) => node !== host && state === 'InSync',
    );
    t.comment(`the other copy is ${canFailOver ? 'in sync' : 'still catching up'}`);
    if (!canFailOver) await lab.mend();
    await lab.apply(reporter(name, 'replicated'));
    t.equal(await foundAtStart(lab, name), files, name);
    t.comment(JSON.stringify((await status())?.volumes));
  }
}

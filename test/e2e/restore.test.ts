/** A namespace and a claim come back from an SFTP server into the running cluster, while leaders die. */

import t, { type Test } from 'tap';
import type { Restore } from '../../src/features/backups/kinds/restore.ts';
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
import { type Output, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

await runCases(t, { name: 'e2e-restore', workers: 1 }, { restore });

async function restore(t: Test, lab: VolumeLab): Promise<void> {
  const skein = (...args: string[]) =>
    lab.cluster.tryOnHost('node1', [SKEIN, ...args], DEADLINE_MS);
  const onWorker = { nodeSelector: { 'kubernetes.io/hostname': lab.hosts.at(-1) } };
  await lab.kubectl('create', 'namespace', 'shop');
  await lab.kubectl('create', '-n', 'shop', 'secret', 'generic', 'till', '--from-literal=pin=4711');
  await lab.apply(reporter('twice', 'replicated'), reporter('far', 'local', onWorker));
  const files = { twice: await writeFiles(lab, 'twice'), far: await writeFiles(lab, 'far') };
  await backUp(lab, await sftpRepository(t, await uplinkOf(lab)));
  t.match(await skein('restore', '--list'), { stdout: /^yearly-\S+ .* complete/m });
  t.match(await skein('restore', '-n', 'shop'), {
    code: 1,
    stderr: /Namespace shop exists.*withdrawn/s,
  });
  t.match(await skein('rotate', '--grace=1h'), { code: 0 });
  await lab.kubectl('delete', 'namespace', 'shop');

  t.match(await whileLeaderDies(t, lab, '-n', 'shop'), { code: 0, stdout: /2 of 2 volumes/ });
  for (const [name, tree] of Object.entries(files))
    t.equal(await foundAtStart(lab, name), tree, name);
  const pin = await lab.kubectl('get', '-n', 'shop', 'secret/till', '-o', 'jsonpath={.data.pin}');
  t.equal(atob(pin), '4711', 'a Secret outlives the key that it was saved under');

  const claim = ['-n', 'shop', '--claim=data-far-0', '--as=data-copy-0'];
  t.match(await whileLeaderDies(t, lab, ...claim), { code: 0, stdout: /1 of 1 volumes/ });
  await lab.apply(reporter('copy', 'local', onWorker));
  t.equal(await foundAtStart(lab, 'copy'), files.far, 'a claim without a pod is filled too');
  t.notMatch(await lab.kubectl('get', 'replicatedvolumes', '-o', 'yaml'), /held-for-restore/);

  for (const [name, tree] of Object.entries(files)) {
    const [live, copy] = [`data-${name}-0`, `data-${name}-0-restored`];
    const inPod = (line: string) =>
      lab.kubectl('exec', '-n', 'shop', `${name}-0`, '--', 'sh', '-c', line);
    await inPod('echo spoilt > name; sync');
    t.match(await skein('restore', '-n', 'shop', `--claim=${live}`, `--as=${copy}`), { code: 0 });
    await lab.kubectl('delete', '-n', 'shop', `pvc/${copy}`);
    const isKept = async () => (await skein('volume', 'deleted')).stdout.includes(copy);
    await waitFor(`${copy} to be listed`, isKept, DEADLINE_MS);
    const exchange = [`shop/${copy}`, `--to=shop/${live}`, '--replace', '--yes'];
    t.match(await skein('volume', 'undelete', ...exchange), { code: 0 });
    t.equal(await foundAtStart(lab, name), tree, `${live} is set back while its StatefulSet runs`);
    t.equal(await inPod('cat name'), `${name}\n`);
  }
}

/** Runs `skein restore`, and kills the leader once a volume is being filled. */
async function whileLeaderDies(t: Test, lab: VolumeLab, ...flags: string[]): Promise<Output> {
  const host = (await lab.cluster.leader()) === 'node1' ? 'node2' : 'node1';
  const command = lab.cluster.tryOnHost(host, [SKEIN, 'restore', ...flags], DEADLINE_MS);
  const hasBegun = async () => {
    const { items } = await lab.read<{ items: Restore[] }>('/apis/skein.io/v1/restores');
    if (items[0]?.status?.volumes?.some(({ attempt }) => attempt)) return true;
    throw new Error(JSON.stringify(items[0]?.status));
  };
  await waitFor('a volume to be filled', hasBegun, DEADLINE_MS);
  await lab.killSkein(await lab.cluster.leader());
  await lab.cluster.leader();
  await lab.mend();
  const output = await command;
  t.comment(output.stderr + output.stdout);
  await lab.kubectl('delete', 'restores', '--all');
  return output;
}

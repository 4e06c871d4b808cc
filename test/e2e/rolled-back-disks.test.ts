/** Two machines and a witness whose disks are put back to older images, and the way out of each. */

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import { readClusterFile } from '../../src/data-directory/data-dir.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import type { Node } from '../../src/resources/generated/kinds.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const cluster = await TestCluster.start(t, {
  name: 'e2e-rollback',
  nodes: 2,
  witness: true,
  images: false,
});
const skein = (host: string, ...args: string[]) => cluster.tryOnHost(host, [SKEIN, ...args]);
const diskOf = (host: string) => `${cluster.directory(host)}/root/var/lib`;
const write = (host: string, name: string) =>
  waitFor(`a write through ${host}`, () =>
    cluster.apply(JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name } }), {
      host,
    }),
  );
const hasReason = (node: string, reason: string, host: string) =>
  waitFor(`${node} to have the reason ${reason}`, async () => {
    const { status } = await cluster.get<Node>('node', node, { host });
    return status?.conditions?.some((one) => one.type === 'Ready' && one.reason === reason);
  });
const isWell = () =>
  waitFor('three voters, and no fault', async () => {
    const { members, witnesses } = await cluster.report('node2');
    // A node that has just joined is a learner for a second or two, which is no fault.
    const voters = members.filter(({ role }) => role === 'voter');
    if (voters.length < 2) throw new Error('a node does not vote');
    if (!witnesses?.[0]?.voter) throw new Error('the witness does not vote');
    const { code, stdout, stderr } = await skein('node2', 'status', '--check');
    if (code !== 0) throw new Error(`${stdout}${stderr}`);
    return true;
  });

/** Returns the number of the last start of `node` that `host` has saved. */
async function knownStart(node: string, host: string): Promise<number> {
  const file = await readClusterFile(`${diskOf(host)}/skein/cluster.json`);
  return file?.members.find((member) => member.node === node)?.start ?? 0;
}

/** Copies these folders of a host's disk. Returns the function that puts them back. */
async function takeImage(host: string, ...folders: string[]): Promise<() => Promise<unknown>> {
  const image = `${cluster.directory(host)}/image`;
  const paths = folders.map((folder) => `${diskOf(host)}/${folder}`);
  await mkdir(image);
  await runCommand('cp', ['-a', ...paths, image]);
  return async () => {
    await runCommand('find', [...paths, '-mindepth', '1', '-delete']);
    await runCommand('cp', ['-a', ...folders.map((one) => `${image}/${one}`), diskOf(host)]);
  };
}

async function startUntilItEnds(host: string): Promise<void> {
  // It may end before or after it is up.
  await cluster.startHost(host).catch(() => {});
  await cluster.ended(host);
}

async function rejoin(host: string): Promise<void> {
  await cluster.onHost(host, [SKEIN, 'reset', '--yes', '--keep-pods']);
  await cluster.startHost(host);
}

t.test(
  'rollback: a node with writes that the witness forgot keeps them, and rejoins',
  async (t) => {
    await write('node1', 'common');
    await isWell();
    const putBack = await takeImage('witness', 'skein');
    await cluster.kill('node2', true);
    await write('node1', 'paid');
    // A restart gives its history a later term, and a newer list of members.
    await cluster.stopHost('node1');
    await cluster.startHost('node1');
    await write('node1', 'shipped');
    const receipt = `${diskOf('node1')}/skein/volumes/receipt`;
    await mkdir(`${diskOf('node1')}/skein/volumes`, { recursive: true });
    await writeFile(receipt, 'kept');
    for (const host of ['node1', 'witness']) await cluster.kill(host, true);
    await putBack();
    for (const host of ['witness', 'node2']) await cluster.startHost(host);
    await write('node2', 'later');

    await startUntilItEnds('node1');
    await hasReason('node1', 'LogDiverged', 'node2');
    const check = await skein('node2', 'status', '--check');
    t.not(check.code, 0);
    t.match(check.stdout, /the log of node1 has diverged.*--keep-pods/);
    t.match((await skein('node1', 'status')).stderr, /is refused.*has diverged/);

    await rejoin('node1');
    await waitFor('the warning', async () =>
      /lost-writes.*paid/.test((await skein('node2', 'status')).stdout),
    );
    const { stdout } = await skein('node1', 'lost-writes');
    t.match(stdout, /paid.*shipped/s);
    t.notMatch(stdout, /common|later/);
    t.equal(await readFile(receipt, 'utf8'), 'kept');
    await skein('node1', 'lost-writes', '--dismiss');
    await isWell();
  },
);

t.test('rollback: an older image is refused however often it starts, and rejoins', async (t) => {
  await cluster.stopHost('node2');
  const putBack = await takeImage('node2', 'skein', 'skein-machine');
  const imaged = await knownStart('node2', 'node2');
  await cluster.startHost('node2');
  await write('node2', 'after-the-image');
  // node1 can tell that the image is old only after it has recorded a later start of node2. node2
  // serves writes before that, so wait for the record.
  await waitFor(
    'node1 to know the start',
    async () => (await knownStart('node2', 'node1')) > imaged,
  );
  await isWell();
  for (const host of ['witness', 'node1', 'node2']) await cluster.kill(host, true);
  await putBack();
  for (let alone = 0; alone < 2; alone++) {
    await cluster.startHost('node2');
    await cluster.kill('node2');
  }
  for (const host of ['witness', 'node1']) await cluster.startHost(host);
  await startUntilItEnds('node2');
  await hasReason('node2', 'OlderCopy', 'node1');

  await cluster.kill('node1');
  await t.rejects(cluster.startHost('node2'), /is refused.*older copy/s, 'with nobody to tell it');
  await cluster.startHost('node1');
  await write('node1', 'without-node2');
  await rejoin('node2');
  await isWell();
});

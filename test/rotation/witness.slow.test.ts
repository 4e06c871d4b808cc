/** What the files of a witness hold, and how rotations of keys replace it. */

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { DISCARD_LOG } from '../../src/consensus/messages.ts';
import { WitnessKeyring } from '../../src/consensus/witness-boundary/cipher.ts';
import { put } from '../support/store-values.ts';
import { until } from '../support/until.ts';
import { SECRET, type World, worldOf } from './world.ts';

/** True if a file of the member contains `bytes`. */
async function holds({ directory }: World, name: string, bytes: Buffer | string): Promise<boolean> {
  const found = await readdir(join(directory, name), { recursive: true, withFileTypes: true });
  for (const file of found.filter((one) => one.isFile())) {
    // It may have been deleted or renamed since the listing.
    const content = await readFile(join(file.parentPath, file.name)).catch(() => undefined);
    if (content?.includes(bytes)) return true;
  }
  return false;
}

/** The id with which a witness' entries and snapshots name the newest cluster key of `a`. */
function keyIdOf(world: World): Buffer {
  const keys = [world.keyringOf('a').clusterKey.witnessKey()];
  return Buffer.from(new WitnessKeyring(() => keys).current?.id ?? '', 'hex');
}

/** Writes an object that is not encrypted at rest, and large enough to be read back from disk. */
async function write({ cluster }: World, name: string, word: string): Promise<void> {
  const operations = [put(`/core/configmaps/default/${word}`, { text: word.repeat(100) })];
  await cluster.member(name).store.transact({ checks: [], operations }, { deadlineMs: 30_000 });
}

/** Asserts that `b`, which is down, gets everything from the witness' files alone. */
async function assertRestores(t: Test, world: World): Promise<void> {
  await write(world, 'a', 'last');
  await world.kill('a');
  await world.killWitness();
  await world.startWitness();
  await world.restart('b');
  await write(world, 'b', 'alone');
  const { state } = world.cluster.member('b');
  t.ok(state.get('/core/configmaps/default/last'), 'the last write');
  t.has(state.get(SECRET)?.object, { word: 'before' });
}

async function secretsStates(world: World): Promise<string> {
  const { nodes } = await world.node('a').secrets.status();
  return nodes.map(({ node, state }) => `${node} ${state}`).join(', ');
}

t.test('witness: its log and its snapshot hold no plaintext', async (t) => {
  const world = await worldOf(t, { witness: true });
  await write(world, 'a', 'in-the-snapshot');
  await world.node('a').secrets.change({ action: 'disable' });
  await until(async () => (await world.node('a').secrets.status()).complete);
  await world.kill('b');
  await write(world, 'a', 'in-the-log');
  for (const text of ['in-the-snapshot', 'in-the-log', SECRET, 'configmaps']) {
    t.strictSame(
      [await holds(world, 'a', text), await holds(world, 'w', text)],
      [true, false],
      text,
    );
  }
  await assertRestores(t, world);
});

t.test('witness: after a rotation it holds nothing under the former key', async (t) => {
  const world = await worldOf(t, { witness: true });
  const former = keyIdOf(world);
  await world.node('a').rotation.start(86_400_000);
  await until(async () => (await world.node('a').secrets.status()).complete);
  t.ok(await holds(world, 'w', former), 'it stays in use during the rotation');
  await world.node('a').rotation.finish();
  await world.reach(1, 'drop');
  await until(async () => !(await holds(world, 'w', former)));
  t.ok(await holds(world, 'w', keyIdOf(world)));
  await world.kill('b');
  await assertRestores(t, world);
});

t.test('witness: one that is away delays no rotation, and is purged at its return', async (t) => {
  const world = await worldOf(t, { witness: true });
  const former = keyIdOf(world);
  await world.killWitness();
  for (const generation of [1, 2]) {
    await world.node('a').rotation.revoke();
    await world.reach(generation, 'drop');
  }
  t.ok(await holds(world, 'w', former));
  await world.startWitness();
  await until(async () => !(await holds(world, 'w', former)));
  await world.kill('b');
  await assertRestores(t, world);
});

t.test('witness: it restores a replica that has missed two rotations', async (t) => {
  const world = await worldOf(t, { witness: true });
  await world.kill('b');
  for (const generation of [1, 2]) {
    await world.node('a').rotation.revoke();
    await world.reach(generation, 'drop', ['b']);
  }
  await until(async () => (await secretsStates(world)).endsWith('w done'));
  await assertRestores(t, world);
  t.equal(world.keyringOf('b').clusterKey.id, world.keyringOf('a').clusterKey.id);
});

t.test('witness: a new data key deletes its older log, also if it was away', async (t) => {
  const world = await worldOf(t, { witness: true });
  const { cluster } = world;
  const isPurged = async (): Promise<boolean> => {
    const { since } = cluster.member('a').state.encryption;
    const { entry = Infinity, snapshot = 0 } = await cluster.witness().oldestStored();
    return entry > since && snapshot >= since;
  };
  // Nobody asks for the status, which would tell the witness as well.
  await world.node('a').secrets.change({ action: 'rotate' });
  await until(isPurged);
  await write(world, 'a', 'older');
  await until(async () => (await cluster.witness().oldestStored()).entry !== undefined);
  await world.killWitness();
  let orders = 0;
  cluster.network.start('w').serve(DISCARD_LOG.method, async () => {
    orders++;
    throw new Error('it is starting');
  });
  await world.node('a').secrets.change({ action: 'rotate' });
  await until(() => orders > 0);
  cluster.network.kill('w');
  await until(async () => (await secretsStates(world)) === 'a done, b done, w unreachable');
  await world.startWitness();
  await until(isPurged);
  t.equal(await secretsStates(world), 'a done, b done, w done');
});

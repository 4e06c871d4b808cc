/** Runs the mesh's tests with nodes of today's code and of the last release in turns. */

import { join } from 'node:path';
import t from 'tap';
import { createMesh } from '../../src/mesh/mesh.ts';
import { installRelease, LAST_RELEASE } from '../e2e/support/releases.ts';
import { makers } from './support.ts';

const { program } = await installRelease(LAST_RELEASE);
const released: { createMesh: typeof createMesh } = await import(
  join(program, '../../../src/mesh/mesh.ts')
);

for (const [name, order] of Object.entries({
  today: [createMesh, released.createMesh],
  [LAST_RELEASE]: [released.createMesh, createMesh],
})) {
  const start = () => void makers.splice(0, makers.length, ...order);
  await t.test(`last release: the turns begin with the code of ${name}`, async () => start());
  for (const file of ['streams', 'gossip']) await import(`./${file}.test.ts?${name}`);
}
await import('./circuit.test.ts');

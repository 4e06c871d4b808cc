/** The statuses of the conformance cases. test/e2e/ingress.test.ts sends their traffic too. */

import { readFileSync } from 'node:fs';
import t from 'tap';
import { BASE } from '../../../../e2e/ingress/gateway/base.ts';
import { idOf, statusFaults } from '../../../../e2e/ingress/gateway/facts.ts';
import { batchesOf, CASES, WAVES } from '../../../../e2e/ingress/gateway/rounds.ts';
import { pool, World } from './world.ts';

const PAGE = new URL('../../../../../docs/guides/networking/gateway-api.md', import.meta.url);
const ADDRESSES = { STATIC_ADDRESS: '10.0.0.9', POD_ADDRESS: '10.244.0.2' };

for (const [wave, cases] of WAVES.entries()) {
  t.test(`gateway conformance: wave ${wave + 1}`, async (t) => {
    const world = new World(pool(), ...BASE);
    for (const steps of batchesOf(cases, ADDRESSES)) {
      for (const { objects, removed } of steps) {
        for (const object of removed) world.objects.delete(idOf(object));
        world.apply(...objects);
      }
      world.settle();
      for (const { name, objects } of steps)
        t.strictSame(
          objects.flatMap((object) => statusFaults(object, world.objects)),
          [],
          name,
        );
    }
  });
}

t.test(
  'gateway conformance: the page counts the cases, and lists none of them as failing',
  async (t) => {
    const page = readFileSync(PAGE, 'utf8');
    const names = Object.keys(CASES);
    t.match(page, `${names.length} cases`);
    t.strictSame(
      names.filter((name) => page.includes(`\`${name}\``)),
      [],
    );
  },
);

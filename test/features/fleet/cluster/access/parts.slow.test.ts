/** The two parts within the fleet's controllers. */

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t from 'tap';
import type { OpenSite } from '../../../../../src/contracts/site-access.ts';
import { runAccessHub } from '../../../../../src/features/fleet/cluster/access/access-hub.ts';
import { runAccessSite } from '../../../../../src/features/fleet/cluster/access/access-site.ts';
import type { AccessPorts } from '../../../../../src/features/fleet/cluster/access/protocol.ts';
import { TestFleet } from '../support.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

await t.test('access: the parts end with a leadership, also after a collection', async (t) => {
  const offers: OpenSite[] = [];
  const ports: AccessPorts = { offer: (open) => void offers.push(open), serve() {} };
  const ended = new Set<string>();
  const follow = (name: string, run: Promise<void>) => run.then(() => void ended.add(name));
  const fleet = await TestFleet.start({
    hubParts: () => [(context) => follow('hub', runAccessHub({ ...context }, ports))],
    siteParts: () => [(context) => follow('north', runAccessSite({ ...context }, ports))],
  });
  t.teardown(() => fleet.stop());
  await fleet.join('north');
  const call = { site: 'north', user: { name: 'ann', groups: [] } };
  for (const name of ['north', 'hub']) {
    collectGarbage();
    await fleet.changeLeader(name);
    await fleet.until(`the part of ${name} ends`, () => ended.has(name), 1000);
    await fleet.pass(60_000);
    const opened = offers.at(-1)?.(call, new AbortController().signal);
    await fleet.pass(1000);
    t.equal((await opened)?.kind, 'open', `with a new leader of ${name}`);
  }
});

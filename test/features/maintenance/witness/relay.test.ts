/** What the clusters of one witness can do to each other with upgrades. */

import t from 'tap';
import type { SiteReport } from '../../../../src/control/witness-types.ts';
import type {
  InstallerOrder,
  InstallerReport,
} from '../../../../src/features/maintenance/protocol/installer.ts';
import { UpgradeRelay } from '../../../../src/features/maintenance/witness/relay.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { FakeSite, packagesOf } from '../cluster/upgrades/fake-site.ts';

const digest = packagesOf('6')[0]?.digest ?? '';
const INSTALL = {
  action: 'install',
  id: 'x',
  digest,
  keys: [],
  level: 5,
  confirmSeconds: 99,
} as const;
const WHOLE = { state: 'running', voter: true, replicas: 2, connected: 2 } as const;

function start(ofB: Partial<SiteReport> = {}) {
  const [world, clock] = [new FakeSite('wit'), new VirtualClock()];
  const machine = world.get('wit');
  machine.packages.add(digest);
  const sites: SiteReport[] = [
    { id: 'a', ...WHOLE },
    { id: 'b', ...WHOLE, ...ofB },
  ];
  const installer = {
    absence: async () => undefined,
    send: async (order: InstallerOrder) => world.send('wit', order) as InstallerReport,
  };
  const relay = new UpgradeRelay({ clock, installer, sites: () => sites });
  const obey = (site: string, order: InstallerOrder) =>
    relay.obey(site, order, new AbortController().signal);
  return { world, clock, machine, sites, obey };
}

t.test('witness relay: no installation begins while another cluster needs the vote', async (t) => {
  const cases: [Partial<SiteReport>, boolean][] = [
    [{}, true],
    [{ connected: 1 }, false],
    [{ connected: 1, voter: false }, true],
    [{ connected: 0 }, true],
    [{ connected: 1, state: 'ended' }, true],
  ];
  for (const [ofB, begins] of cases) {
    const { machine, obey } = start(ofB);
    await obey('a', INSTALL);
    t.equal(machine.accepted !== undefined, begins, JSON.stringify(ofB));
  }
});

t.test('witness relay: one cluster prepares at a time, for the lowest level of all', async (t) => {
  const { machine, clock, obey } = start({ level: 4 });
  await obey('a', INSTALL);
  t.equal((await obey('b', INSTALL)).preparation?.phase, 'Working');
  await obey('b', { action: 'release', id: 'x', digests: [digest] });
  t.has(machine.accepted, { id: 'a-x', level: 4 });
  clock.advance(120_000);
  t.equal((await obey('b', INSTALL)).preparation?.phase, 'Ready');
});

t.test("witness relay: a cluster waits for another's trial, even after the lease", async (t) => {
  const { world, machine, clock, obey } = start();
  await obey('a', INSTALL);
  for (let second = 0; second < 10; second++) world.tick();
  clock.advance(120_000);
  t.has(await obey('b', INSTALL), {
    preparation: { phase: 'Working' },
    installation: { phase: 'Trial' },
  });
  t.equal(machine.accepted, undefined);
});

t.test('witness relay: only its cluster ends a trial, and only a sole one undoes it', async (t) => {
  const { world, machine, sites, obey } = start();
  await obey('a', INSTALL);
  for (let second = 0; second < 10; second++) world.tick();
  for (const action of ['confirm', 'undo'] as const)
    t.has(await obey('b', { action, id: 'x' }), {
      version: '5',
      installation: { id: 'other', phase: 'Trial' },
    });
  await obey('a', { action: 'confirm', id: 'x' });
  t.has((await obey('a', { action: 'undo', id: 'x' })).installation, {
    id: 'x',
    phase: 'Confirmed',
    canUndo: false,
  });
  sites.pop();
  await obey('a', { action: 'undo', id: 'x' });
  t.equal(machine.installation?.phase, 'RollingBack');
});

/** Restored and copied sites are detected; leader changes, lost answers and a restored hub are not. */

import t from 'tap';
import { hubOf } from '../../../../../src/features/fleet/cluster/common/site-objects.ts';
import {
  type Hello,
  METHODS,
} from '../../../../../src/features/fleet/cluster/sites/wire/protocol.ts';
import { SITES } from '../../../../../src/features/fleet/kinds/site.ts';
import { backUp, NOTE, startFixture, warningsOf } from './fixture.ts';

const [GOOD, COPY] = ['True Connected', 'False CopyDetected'];
const REDIAL_MS = 310_000;
const EVENT_TTL_MS = 3_600_000;

t.test(
  'copies: a clone does not displace its connected original, until it is accepted',
  async (t) => {
    const { fleet, hub, site, inbox, atHub, atSite, run } = await startFixture(t);
    await fleet.join('north');
    await t.rejects(
      run('hub', (at) => at.accept({ site: 'north' })),
      /no restored or copied/,
    );
    hub().assign('north', NOTE, 'secret');
    await backUp(fleet, 'north')('clone', 'north');
    await fleet.until('the hub shows it', () => atHub('north') === COPY);
    t.strictSame([atSite('north'), atSite('clone')], [GOOD, COPY]);
    t.strictSame(inbox.values, ['north: secret']);
    await run('hub', (at) => at.accept({ site: 'north' }));
    await fleet.until('they swap', () => atSite('clone') === GOOD && atSite('north') === COPY);
    t.notOk(site('north').isConnected());
    await fleet.until('the other one shows', () => atHub('north') === COPY);
    await fleet.remove('north');
    fleet.hub.clock.advance(3_600_000);
    await fleet.pass(10_000);
    t.equal(atHub('north'), GOOD, 'a copy that has stopped calling is forgotten');
  },
);

t.test(
  'copies: a clone that came while the original was away shows when that returns',
  async (t) => {
    const { fleet, atHub, atSite } = await startFixture(t);
    await fleet.join('north');
    fleet.cut('north');
    await backUp(fleet, 'north')('clone', 'north');
    await fleet.until('the clone connects', () => atSite('clone') === GOOD);
    fleet.heal('north');
    await fleet.until('the hub shows it', () => atHub('north') === COPY);
    t.equal(fleet.site('north')?.status?.copy?.address, 'north');
  },
);

t.test('copies: a site restored from its newest state waits to be accepted', async (t) => {
  const { fleet, hub, atHub, atSite, run } = await startFixture(t);
  await fleet.join('north');
  await backUp(fleet, 'north')('north', 'another id');
  await fleet.until('the hub shows it', () => atHub('north') === COPY);
  t.notOk(hub().isConnected('north'));
  await fleet.changeLeader('north');
  await fleet.changeLeader('hub');
  await run('hub', (at) => at.accept({ site: 'north' }));
  await fleet.until('it is back', () => atHub('north') === GOOD && atSite('north') === GOOD);
});

t.test('copies: a ticket with a higher count than the hub signed is void', async (t) => {
  const { fleet, atSite } = await startFixture(t);
  await fleet.join('north');
  const restore = backUp(fleet, 'north');
  await fleet.changeLeader('north');
  await fleet.until('a step', () => fleet.site('north')?.status?.ratchet?.count === 2);
  fleet.network.onRequest = ({ method, body }) => {
    if (method === METHODS.hello) Object.assign((body as Hello).ticket ?? {}, { count: 99 });
  };
  await restore('north', 'north');
  await fleet.pass(10_000);
  t.equal(atSite('north'), COPY);
});

t.test('copies: a deposed leader that keeps dialling raises no alarm', async (t) => {
  const { fleet, site, note, atHub } = await startFixture(t);
  await fleet.join('north');
  await fleet.changeLeader('north', { keepsOld: true });
  await fleet.pass(120_000);
  site('north').report(NOTE, 'new');
  await fleet.until('the new one reports', () => note('north') === 'new');
  t.strictSame([atHub('north'), warningsOf(fleet)], [GOOD, []]);
});

for (const method of [METHODS.join, METHODS.hello, METHODS.step]) {
  for (const moment of ['sent', 'served']) {
    t.test(
      `copies: no alarm if the link and the leaders fail when ${method} is ${moment}`,
      async (t) => {
        const { fleet, site, atHub } = await startFixture(t);
        await fleet.add('north');
        let cuts = 0;
        fleet.network.onRequest = (request, now) => {
          if (request.method !== method || now !== moment) return;
          cuts++;
          fleet.cut('north');
        };
        await fleet.declare('north', await fleet.token());
        for (const dying of [['north'], [], ['hub'], ['north', 'hub']]) {
          await fleet.pass(10_000);
          for (const name of dying) await fleet.changeLeader(name);
          fleet.heal('north');
        }
        fleet.network.onRequest = () => {};
        await fleet.pass(70_000);
        t.ok(cuts > 0 && site('north').isConnected());
        t.strictSame([atHub('north'), warningsOf(fleet)], [GOOD, []]);
      },
    );
  }
}

t.test(
  'copies: a restored hub takes back the sites of its backup, and names the later ones',
  async (t) => {
    const { fleet, site, note, atHub, run } = await startFixture(t);
    await fleet.join('north');
    const restore = backUp(fleet, 'hub');
    const late = await fleet.join('late');
    await fleet.changeLeader('north');
    await fleet.until('a step', () => fleet.site('north')?.status?.ratchet?.count === 2);
    site('north').report(NOTE, 'after the backup');
    await fleet.until('the report arrives', () => note('north'));
    await restore('hub', 'another id');
    await run('hub', (at) => at.readmit({}));
    await fleet.pass(REDIAL_MS);
    t.strictSame([atHub('north'), note('north')], [GOOD, 'after the backup']);
    t.strictSame(
      warningsOf(fleet).filter((one) => one !== 'HubRestored'),
      ['UnknownSite'],
    );
    const key = hubOf(late.client)?.status?.siteKey;
    for (const { metadata } of fleet.hub.list('Event'))
      await fleet.hub.client.delete('Event', metadata);
    fleet.hub.clock.advance(EVENT_TTL_MS);
    await fleet.pass(REDIAL_MS);
    t.match(fleet.hub.list('Event')[0]?.message, `skein fleet accept late --key ${key}`);
    await run('hub', (at) => at.accept({ site: 'late', key }));
    await fleet.pass(REDIAL_MS);
    t.equal(atHub('late'), GOOD);
  },
);

t.test('copies: a site finds its hub at an address that was announced', async (t) => {
  const { fleet, site, run } = await startFixture(t);
  const north = await fleet.join('north');
  await run('hub', (at) => at.announce({ addresses: ['spare'] }));
  await fleet.until('it is stored', () => hubOf(north.client)?.status?.announcedAddresses);
  const restore = backUp(fleet, 'hub');
  await fleet.remove('hub');
  await fleet.changeLeader('north');
  await restore('spare', 'another id');
  await run('spare', (at) => at.readmit({}));
  await fleet.pass(10_000);
  t.ok(site('north').isConnected());
});

t.test('copies: no alarm if the hub commits a failed step after the next hello', async (t) => {
  const { fleet, site, atHub } = await startFixture(t);
  await fleet.join('north');
  const marks: unknown[] = [];
  fleet.network.onRequest = ({ method, body }) => {
    if (method !== METHODS.step) return;
    marks.push(body);
    fleet.cut('north');
  };
  await fleet.changeLeader('north');
  await fleet.until('a step fails', () => marks.length === 1);
  fleet.heal('north');
  await fleet.until('the next fails', () => marks.length === 2);
  const body = { status: { ratchet: { count: 2, mark: marks[0] } } };
  await fleet.hub.client.patch(
    SITES.name,
    { name: 'north' },
    { type: 'merge', body },
    { subresource: 'status' },
  );
  fleet.network.onRequest = () => {};
  fleet.heal('north');
  await fleet.pass(70_000);
  t.strictSame([site('north').isConnected(), atHub('north')], [true, GOOD]);
});

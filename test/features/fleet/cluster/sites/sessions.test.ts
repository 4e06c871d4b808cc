/** Sections, limits and conditions of a session between a hub and a site. */

import t from 'tap';
import { withLateFailure } from '../../../../../src/features/fleet/cluster/sites/role-scope.ts';
import {
  METHODS,
  REPORT_BYTES_MAX,
} from '../../../../../src/features/fleet/cluster/sites/wire/protocol.ts';
import { isoSeconds } from '../../../../../src/lib/iso-seconds.ts';
import { TestFleet } from '../support.ts';
import { NOTE, startFixture, warningsOf } from './fixture.ts';

const SOON = { deadlineMs: 1000 };

t.test('sessions: a reconnect sends only the newest value of what differs', async (t) => {
  const { fleet, hub, site, note, inbox } = await startFixture(t);
  await fleet.join('north');
  site('north').report(NOTE, 'a');
  hub().assign('north', NOTE, 'x');
  await fleet.until('both arrive', () => note('north') === 'a' && inbox.values.length === 1);
  fleet.cut('north');
  await fleet.pass(50);
  await t.rejects(hub().channels.request('north', 'any', {}, SOON), { code: 'peer-unreachable' });
  fleet.network.requests.length = 0;
  for (const value of ['b', 'c']) site('north').report(NOTE, value);
  for (const value of ['y', 'x']) hub().assign('north', NOTE, value);
  site('north').report({ ...NOTE, name: 'unknownToTheHub' }, 'a');
  hub().assign('north', { ...NOTE, name: 'unknownToTheSite' }, 'a');
  fleet.heal('north');
  await fleet.until('the report arrives', () => note('north') === 'c');
  await fleet.pass(2000);
  t.strictSame(
    fleet.network.requests.map(({ method }) => method),
    [METHODS.hello, METHODS.push],
  );
  t.strictSame(inbox.values, ['north: x']);
});

t.test(
  'sessions: neither idleness, a short cut nor a new leader of the hub writes anything',
  async (t) => {
    const { fleet, hub, site, note } = await startFixture(t);
    const north = await fleet.join('north');
    site('north').report(NOTE, 'a');
    await fleet.until('the report arrives', () => note('north') === 'a');
    await fleet.changeLeader('hub');
    const revisions = () => [fleet.hub.store.revision(), north.store.revision()];
    const before = revisions();
    await fleet.pass(30_000);
    fleet.cut('north');
    await fleet.pass(3000);
    fleet.heal('north');
    await fleet.pass(900_000);
    t.ok(hub().isConnected('north'));
    t.strictSame(revisions(), before);
  },
);

t.test(
  'sessions: an offline site shows its last contact, and is a fault after its tolerance',
  async (t) => {
    const { fleet, atHub, atSite } = await startFixture(t);
    await fleet.join('north');
    await fleet.pass(60_000);
    const cutAt = isoSeconds(fleet.hub.clock.nowMs());
    fleet.cut('north');
    await fleet.pass(30_000);
    t.strictSame([atHub('north'), atSite('north')], ['True Offline', 'True Unreachable']);
    await fleet.changeLeader('hub');
    await fleet.pass(600_000);
    t.strictSame([atHub('north'), atSite('north')], ['False Offline', 'False Unreachable']);
    t.equal(fleet.site('north')?.status?.lastContactTime, cutAt);
    t.strictSame(warningsOf(fleet), ['Offline']);
    fleet.heal('north');
    await fleet.until('it is back', () => atHub('north') === 'True Connected');
    t.equal(fleet.site('north')?.status?.lastContactTime, undefined);

    await fleet.changeLeader('hub');
    fleet.cut('north');
    await fleet.pass(310_000);
    t.match(fleet.site('north')?.status?.conditions?.[0], {
      status: 'False',
      message: /since before/,
    });
  },
);

t.test('sessions: a bad report shows on the Site, which keeps the last good one', async (t) => {
  const { fleet, site, note, atHub, atSite } = await startFixture(t);
  await fleet.join('north');
  for (const [bad, why] of [
    ['x'.repeat(REPORT_BYTES_MAX), /exceeds 64 KiB/],
    [7, /cannot be read/],
  ] as const) {
    site('north').report(NOTE, 'fire');
    await fleet.until('its fault shows', () => atHub('north') === 'False Fire');
    site('north').report(NOTE, bad as string);
    await fleet.until('the site knows', () => atSite('north') === 'False ReportRefused');
    t.strictSame([atHub('north'), note('north')], ['False ReportRefused', 'fire']);
    t.match(fleet.site('north')?.status?.refusedReports, { note: why });
  }
  const own = { name: 'conditions', text: '[]' };
  t.match(await site('north').channels.request('hub', METHODS.push, own, SOON), {
    kind: 'refused',
  });
});

t.test(
  'sessions: a site that reports too often is slowed, and its last value arrives',
  async (t) => {
    const { fleet, site, note, atHub } = await startFixture(t);
    await fleet.join('north');
    const before = fleet.hub.store.revision();
    for (let count = 0; count < 300; count++) {
      await site('north').channels.request(
        'hub',
        METHODS.push,
        { name: 'note', text: `"${count}"` },
        SOON,
      );
    }
    t.ok(fleet.hub.store.revision() - before < 70);
    site('north').report(NOTE, 'last');
    await fleet.until('it arrives', () => note('north') === 'last');
    t.equal(atHub('north'), 'False Throttled');
    await fleet.pass(70_000);
    t.equal(atHub('north'), 'True Connected');
  },
);

t.test('sessions: an assignment that the site cannot store shows, and is sent again', async (t) => {
  const { fleet, hub, inbox, atHub } = await startFixture(t);
  await fleet.join('north');
  inbox.isFull = true;
  hub().assign('north', NOTE, 'x');
  await fleet.until('it shows', () => atHub('north') === 'False AssignmentRefused');
  inbox.isFull = false;
  await fleet.until('it ends', () => atHub('north') === 'True Connected');
  t.strictSame(inbox.values, ['north: x']);
});

t.test('sessions: a later release is welcome if it has a protocol in common', async (t) => {
  const { fleet, atSite } = await startFixture(t);
  let protocols = [1, 2];
  fleet.network.onRequest = ({ method, body }) => {
    if (method === METHODS.hello)
      Object.assign(body as object, { protocols, version: '9.0.0', more: [1] });
  };
  await fleet.join('north');
  t.equal(fleet.site('north')?.status?.version, '9.0.0');
  protocols = [2];
  await fleet.changeLeader('north');
  await fleet.until('it is refused', () => atSite('north') === 'False VersionUnsupported');
});

t.test('sessions: a hub whose port is taken says so, and listens once it is free', async (t) => {
  const { fleet, hub, atHub } = await startFixture(t);
  await fleet.join('north');
  const { transport } = fleet.ports('hub');
  const { listen } = transport;
  transport.listen = () => Promise.reject(new Error('the port is in use'));
  await fleet.changeLeader('hub');
  await fleet.pass(20_000);
  t.equal(atHub('north'), 'False HubNotListening');
  transport.listen = listen;
  await fleet.pass(80_000);
  t.strictSame([hub().isConnected('north'), atHub('north')], [true, 'True Connected']);
});

t.test('sessions: a part that fails at every start leaves the site within reach', async (t) => {
  let starts = 0;
  const broken = withLateFailure(async () => {
    starts++;
    throw new Error('it cannot read its state');
  });
  const fleet = await TestFleet.start({ siteParts: () => [broken] });
  t.teardown(() => fleet.stop());
  await fleet.join('north');
  await fleet.pass(90_000);
  t.equal(starts, 2);
  await t.rejects(fleet.stop(), /cannot read its state/);
});

t.test('sessions: a listener that throws harms neither the hub nor other listeners', async (t) => {
  const { fleet, hub } = await startFixture(t);
  await fleet.join('north');
  const seen: boolean[] = [];
  hub().onConnection(() => {
    throw new Error('an odd Site');
  });
  hub().onConnection((site) => seen.push(hub().isConnected(site)));
  fleet.cut('north');
  fleet.heal('north');
  await fleet.pass(10_000);
  t.strictSame(seen, [false, true]);
});

/** A hub that has gone back in time, by a restore or unawares, lets in nobody whom it had shut out. */

import t, { type Test } from 'tap';
import { describeFleet } from '../../../../../src/features/fleet/cli/describe-status.ts';
import { decodeFleetToken } from '../../../../../src/features/fleet/cluster/sites/wire/fleet-token.ts';
import {
  type Hello,
  METHODS,
} from '../../../../../src/features/fleet/cluster/sites/wire/protocol.ts';
import { SITES } from '../../../../../src/features/fleet/kinds/site.ts';
import { backUp, startFixture, warningsOf } from './fixture.ts';

const [GOOD, WAITING, STALE] = ['True Connected', 'False HubRestored', 'False StaleLabels'];
const REDIAL_MS = 400_000;

t.setTimeout(0);

/** Two sites and an unused token, all of which are in the backup. */
async function start(t: Test) {
  t.setTimeout(0);
  const fixture = await startFixture(t);
  const { fleet } = fixture;
  await fleet.join('north', { labels: { ring: 'test', old: 'yes' } });
  await fleet.join('stolen');
  const token = await fleet.token();
  await fleet.pass(1000);
  const saved = backUp(fleet, 'hub');
  const putBack = async (clusterId: string) => {
    await fleet.pass(1000);
    await saved('hub', clusterId);
  };
  return {
    ...fixture,
    token,
    restore: () => putBack('another id'),
    putImageBack: () => putBack('hub'),
    until: (condition: () => unknown) => fleet.until(String(condition), condition, REDIAL_MS),
    label: (labels: object) =>
      fleet.hub.client.patch(
        SITES.name,
        { name: 'north' },
        { type: 'merge', body: { metadata: { labels } } },
      ),
    changeReceipts(change: (receipt: string | undefined) => string | undefined) {
      fleet.network.onRequest = ({ method, body }) => {
        if (method === METHODS.hello)
          Object.assign(body as Hello, { receipt: change((body as Hello).receipt) });
      };
    },
    status: () => describeFleet({ sites: fleet.hub.list(SITES.name) as never, bundles: [] }, 0),
  };
}

t.test(
  'restored hub: a revoked site that calls first stays out, and is revoked again',
  async (t) => {
    const { fleet, hub, run, restore, until, atHub, atSite, status } = await start(t);
    await run('hub', (at) => at.revoke({ site: 'stolen' }));
    await fleet.pass(1000);
    fleet.cut('north');
    await restore();
    await until(() => atSite('stolen') === WAITING);
    await fleet.changeLeader('hub');
    await fleet.pass(60_000);
    t.strictSame([hub().isConnected('stolen'), atHub('stolen')], [false, WAITING]);
    t.match(status(), '"skein fleet accept --all"');
    await run('hub', (at) => at.accept({ site: 'north' }));
    fleet.heal('north');
    await until(() => atHub('north') === GOOD && fleet.site('stolen') === undefined);
    t.equal(fleet.site('north')?.status?.readmission, undefined);
  },
);

t.test('restored hub: no token of the backup admits a site, and a new one does', async (t) => {
  const { fleet, token, restore, until, atSite } = await start(t);
  await restore();
  await fleet.add('late');
  await fleet.declare('late', token);
  await until(() => atSite('late') === 'False TokenRefused');
  await t.resolves(fleet.join('new'));
});

type Fixture = Awaited<ReturnType<typeof start>>;
const LOST: Record<string, (fixture: Fixture) => Promise<unknown>> = {
  'a revocation': ({ fleet }) => fleet.hub.client.delete(SITES.name, { name: 'stolen' }),
  'the withdrawal of a token': ({ run, token }) =>
    run('hub', (at) => at.withdraw({ id: decodeFleetToken(token)?.id ?? '' })),
  async 'the restart of a site that keeps no receipts'({ fleet, changeReceipts, until }) {
    changeReceipts(() => undefined);
    await fleet.changeLeader('north');
    await until(() => fleet.site('north')?.status?.ratchet?.count === 2);
  },
};

for (const [what, happen] of Object.entries(LOST)) {
  t.test(`restored hub: an old image is found out by ${what}`, async (t) => {
    const fixture = await start(t);
    const { hub, run, putImageBack, until, atHub, atSite } = fixture;
    await happen(fixture);
    await putImageBack();
    await until(() => atSite('north') === WAITING);
    t.notOk(hub().isConnected('stolen'));
    await run('hub', (at) => at.readmit({}));
    await until(() => atHub('north') === GOOD);
  });
}

t.test('restored hub: a receipt that was altered revokes nobody', async (t) => {
  const { fleet, hub, run, putImageBack, changeReceipts, until } = await start(t);
  await run('hub', (at) => at.revoke({ site: 'stolen' }));
  changeReceipts((receipt) => receipt?.replace('"test"', '"main"'));
  await putImageBack();
  await until(() => hub().isConnected('north') && hub().isConnected('stolen'));
  t.ok(fleet.site('stolen'));
});

for (const remedy of ['corrected', 'accepted']) {
  t.test(`restored hub: a site waits until its stale labels are ${remedy}`, async (t) => {
    const { run, label, restore, until, atHub, atSite, status } = await start(t);
    await label({ ring: 'main', old: null });
    await restore();
    await run('hub', (at) => at.readmit({}));
    await until(() => atSite('north') === STALE && atHub('stolen') === GOOD);
    t.match(status(), /"kubectl label --overwrite site north (old- ring=main|ring=main old-)"/);
    if (remedy === 'corrected') await label({ ring: 'main', old: null });
    else await run('hub', (at) => at.accept({ site: 'north' }));
    await until(() => atSite('north') === GOOD);
  });
}

t.test('restored hub: what a site has missed while it was away raises no alarm', async (t) => {
  const { fleet, hub, run, label, until } = await start(t);
  await run('hub', (at) => at.revoke({ site: 'stolen' }));
  await fleet.remove('stolen');
  await fleet.pass(1000);
  fleet.cut('north');
  await label({ ring: 'main' });
  await fleet.join('stolen');
  await fleet.changeLeader('hub');
  fleet.heal('north');
  await until(() => hub().isConnected('north') && hub().isConnected('stolen'));
  t.strictSame(
    warningsOf(fleet).filter((one) => one !== 'UnknownSite' && one !== 'JoinRefused'),
    [],
  );
});

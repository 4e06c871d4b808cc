/** Hubs and sites replace their keys: nobody is stranded, and the old keys admit nobody. */

import t, { type Test } from 'tap';
import {
  hubOf,
  patchSiteStatus,
} from '../../../../../src/features/fleet/cluster/common/site-objects.ts';
import {
  changeIdentity,
  hubIdentityIn,
} from '../../../../../src/features/fleet/cluster/sites/hub/hub-identity.ts';
import { SERVES_NOTHING } from '../../../../../src/features/fleet/cluster/sites/site/follow-hub-key.ts';
import { identityIn } from '../../../../../src/features/fleet/cluster/sites/site/site-identity.ts';
import {
  METHODS,
  PROTOCOLS,
} from '../../../../../src/features/fleet/cluster/sites/wire/protocol.ts';
import type { HubRotationOrder } from '../../../../../src/features/fleet/kinds/membership.ts';
import { SITES } from '../../../../../src/features/fleet/kinds/site.ts';
import { backUp, startFixture, warningsOf } from './fixture.ts';

const [GOOD, COPY] = ['True Connected', 'False CopyDetected'];
const REDIAL_MS = 400_000;

t.setTimeout(0);

async function start(t: Test) {
  t.setTimeout(0);
  const fixture = await startFixture(t);
  const { fleet, run } = fixture;
  await fleet.join('north');
  return {
    ...fixture,
    until: (condition: () => unknown) => fleet.until(String(condition), condition, REDIAL_MS),
    rotateHub: (action: HubRotationOrder['action']) => run('hub', (at) => at.rotateHub({ action })),
    rotateSite: (name = 'north') => run(name, (at) => at.rotateSite({})),
    keyAtHub: () => fleet.site('north')?.spec.key,
    trusted: () => identityIn(fleet.cluster('north').client)?.hubKey,
  };
}

t.test('hub key: offline sites and old tokens follow over several rotations', async (t) => {
  const { fleet, hub, site, run, until, rotateHub, atSite } = await start(t);
  await fleet.join('south');
  const token = await fleet.token({ usesMax: 2 });
  const [signature, old] = [await hub().sign('text'), hubIdentityIn(fleet.hub.client)?.key ?? ''];
  await t.rejects(rotateHub('finish'), /no rotation has begun/);
  fleet.cut('south');
  await fleet.pass(30_000);
  for (const _ of [1, 2]) {
    await rotateHub('start');
    t.match(await rotateHub('finish'), { pending: 1, lines: { 1: /connect: south\.$/ } });
  }
  t.notOk(JSON.stringify(hubIdentityIn(fleet.hub.client)).includes(old));
  fleet.heal('south');
  await fleet.add('declared');
  await fleet.declare('declared', token);
  await fleet.add('typed');
  await run('typed', (at) => at.join({ token }));
  await until(() => ['north', 'south', 'declared'].every((name) => atSite(name) === GOOD));
  t.match(await rotateHub('finish'), { pending: 0, lines: { 1: /Nothing has changed now/ } });
  t.strictSame(warningsOf(fleet), []);
  const isTaken = async (text: string) =>
    site('south').verify(text, await hub().renewSignature(text, signature));
  t.strictSame(
    [await site('south').verify('text', signature), await isTaken('text'), await isTaken('other')],
    [false, true, false],
  );
});

t.test('hub key: a site refuses the old key, and whatever that has named', async (t) => {
  const { fleet, site, run, rotateHub, trusted } = await start(t);
  await rotateHub('start');
  const stolen = backUp(fleet, 'hub');
  t.equal((await rotateHub('revoke')).pending, 0);
  t.strictSame((await run('hub', (at) => at.tokens({}))).tokens, []);
  const from = trusted() ?? '';
  const claimDescent = async () => {
    await changeIdentity(fleet.hub.client, ({ successions = [], ...identity }) => ({
      ...identity,
      successions: successions.map((one) => ({ ...one, from })),
    }));
    await fleet.changeLeader('hub');
  };
  for (const step of [() => stolen('hub', 'hub'), () => rotateHub('finish'), claimDescent]) {
    await step();
    fleet.network.requests.length = 0;
    await fleet.pass(130_000);
    const methods = new Set(fleet.network.requests.map(({ method }) => method));
    t.strictSame(
      [trusted(), site('north').isConnected(), [...methods]],
      [from, false, [METHODS.keys]],
    );
  }
});

t.test('hub key: a backup from before --finish catches up with both new keys', async (t) => {
  const { fleet, run, until, rotateHub, rotateSite, keyAtHub, atSite } = await start(t);
  await rotateHub('start');
  const restore = backUp(fleet, 'hub');
  await rotateHub('start');
  await rotateHub('finish');
  await rotateSite();
  await rotateSite();
  const key = keyAtHub();
  await restore('hub', 'another id');
  await until(() => atSite('north') === 'False HubRestored');
  t.equal(keyAtHub(), key, 'before any site is admitted');
  await run('hub', (at) => at.readmit({}));
  await until(() => atSite('north') === GOOD);
});

t.test('keys: none changes while either side could not follow', async (t) => {
  const { fleet, rotateHub, rotateSite } = await start(t);
  const keys = () => [
    hubIdentityIn(fleet.hub.client)?.key,
    identityIn(fleet.cluster('north').client)?.key,
  ];
  const before = keys();
  await rotateHub('start');
  await t.rejects(rotateSite('hub'), /is not a site of any hub/);
  fleet.upgrading.add('hub');
  await t.rejects(rotateHub('revoke'), /feature level 5/);
  await t.rejects(rotateSite(), /hub would not know/);
  fleet.upgrading.add('north');
  await t.rejects(rotateSite(), /feature level 5/);
  fleet.upgrading.clear();
  fleet.cut('north');
  await fleet.pass(30_000);
  await t.rejects(rotateSite(), /only a connected site/);
  await patchSiteStatus(fleet.hub.client, 'north', { version: '0.3.0' });
  await t.rejects(rotateHub('finish'), /would lose the hub: north/);
  t.strictSame(keys(), before);
  t.match((await rotateHub('revoke')).lines.at(-1), /cut off until .*: north/);
});

t.test(
  'site key: the old one is refused while the site is away, until a person names it',
  async (t) => {
    const { fleet, hub, run, until, rotateSite, keyAtHub, atHub, atSite } = await start(t);
    const [old, copy] = [keyAtHub(), backUp(fleet, 'north')];
    // Without a step the copy's ticket stays good, so only its key can keep it out.
    fleet.network.onRequest = ({ method }, moment) => {
      if (method === METHODS.hello && moment === 'served') fleet.cut('north');
    };
    await t.rejects(rotateSite(), /hub may admit the old one/);
    fleet.network.onRequest = () => {};
    await copy('clone', 'north');
    await until(() => atHub('north') === COPY);
    t.notOk(hub().isConnected('north'));
    const edit = { type: 'merge', body: { spec: { key: old } } } as const;
    await t.rejects(fleet.hub.client.patch(SITES.name, { name: 'north' }, edit), /cannot change/);
    fleet.heal('north');
    await until(() => atSite('north') === GOOD);
    await t.rejects(
      run('hub', (at) => at.accept({ site: 'north' })),
      new RegExp(`--key ${old}`),
    );
    await run('hub', (at) => at.accept({ site: 'north', key: old }));
    await until(() => atSite('clone') === GOOD && atSite('north') === COPY);
    t.equal(keyAtHub(), old);
  },
);

t.test('site key: the old one cannot use up the hellos of the new one', async (t) => {
  const { fleet, run, rotateSite, trusted } = await start(t);
  const storedKey = () =>
    Buffer.from(identityIn(fleet.cluster('north').client)?.key ?? '', 'base64');
  const old = storedKey();
  await rotateSite();
  const dial = {
    name: 'hub',
    addresses: ['hub:7945'],
    peerId: trusted(),
    handlers: SERVES_NOTHING,
  };
  const hello = {
    protocols: PROTOCOLS,
    site: 'north',
    version: '0.5.0',
    instance: 'a'.repeat(32),
    digests: {},
  };
  const greet = (key: Buffer) =>
    run('north', async () => {
      const { signal } = new AbortController();
      const connection = await fleet.ports('north').transport.dial({ ...dial, key, signal });
      return connection
        .request(METHODS.hello, hello, { deadlineMs: 10_000 })
        .then(() => 'answered', String)
        .finally(() => connection.close('it has answered'));
    });
  for (let count = 0; count < 40; count++) await greet(old);
  t.match([await greet(old), await greet(storedKey())], [/too often/, 'answered']);
});

t.test('site key: a revocation also bars the token that the old key has used', async (t) => {
  const { fleet, run, until, rotateSite, atSite } = await start(t);
  const copy = backUp(fleet, 'north');
  await rotateSite();
  await run('hub', (at) => at.revoke({ site: 'north' }));
  await copy('clone', 'north');
  await until(() => atSite('clone') === 'False TokenRefused');
  t.equal(fleet.site('north'), undefined);
});

t.test('keys: a rotation outlasts the loss of both leaders at each message', async (t) => {
  const { fleet, site, until, rotateHub, rotateSite, keyAtHub, trusted } = await start(t);
  for (const rotate of [() => rotateSite(), () => rotateHub('revoke')]) {
    for (const point of [METHODS.hello, METHODS.step].flatMap((one) => [
      `${one} sent`,
      `${one} served`,
    ])) {
      const before = [keyAtHub(), trusted()];
      let crash: Promise<unknown> | undefined;
      fleet.network.onRequest = ({ method }, moment) => {
        if (`${method} ${moment}` !== point || crash) return;
        fleet.cut('north');
        crash = Promise.all([fleet.changeLeader('hub'), fleet.changeLeader('north')]).then(() =>
          fleet.heal('north'),
        );
      };
      await rotate();
      await until(() => crash !== undefined);
      await crash;
      await until(() => site('north').isConnected());
      await fleet.pass(1000);
      t.notSame([keyAtHub(), trusted()], before, point);
      t.has(hubOf(fleet.cluster('north').client)?.status, {
        siteKey: keyAtHub(),
        hubKey: trusted(),
      });
    }
  }
  t.strictSame(warningsOf(fleet), []);
});

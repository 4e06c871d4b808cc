/** Tokens, and the commands that join, revoke and leave. */

import t from 'tap';
import type { Client } from '../../../../../src/client/types.ts';
import { hubOf } from '../../../../../src/features/fleet/cluster/common/site-objects.ts';
import { JOIN_SECRET } from '../../../../../src/features/fleet/cluster/sites/site/site-identity.ts';
import {
  decodeFleetToken,
  encodeFleetToken,
  type FleetToken,
} from '../../../../../src/features/fleet/cluster/sites/wire/fleet-token.ts';
import { HUBS } from '../../../../../src/features/fleet/kinds/hub.ts';
import type { JoinOrder } from '../../../../../src/features/fleet/kinds/membership.ts';
import { SITE_KEY_SECRET } from '../../../../../src/features/fleet/kinds/names.ts';
import { SITES } from '../../../../../src/features/fleet/kinds/site.ts';
import { HUB_KEY_SECRET } from '../../../../../src/membership/hub-key.ts';
import type { TestCluster } from '../../../../agents/cluster/support.ts';
import { TestFleet } from '../support.ts';
import { startFixture } from './fixture.ts';

const ONCE = { ttlSeconds: 3600, uses: 1 };

const bindingsOf = (cluster: TestCluster): string[] =>
  [...cluster.list('ClusterRoleBinding'), ...cluster.list('RoleBinding')]
    .map(({ metadata, roleRef }) => `${metadata.namespace ?? '*'} ${roleRef.name}`)
    .sort();

t.test(
  'join: a repetition narrows the grant, never widens it unasked, and keeps the labels',
  async (t) => {
    const { fleet, run, atHub, site } = await startFixture(t);
    const north = await fleet.add('north');
    const { token } = await run('hub', (at) => at.token(ONCE));
    const join = async (order: Partial<JoinOrder>) =>
      (await run('north', (at) => at.join({ token, ...order }))).lines.join('\n');
    t.match(await join({ labels: { region: 'north' } }), /root on these machines/);
    t.strictSame(bindingsOf(north), ['* cluster-admin']);
    await join({ namespaces: ['shop'] });
    t.match(await join({ labels: { region: 'south' } }), /--label had no effect/);
    t.strictSame(bindingsOf(north), ['shop admin', 'shop system:skein:fleet-applications']);
    t.strictSame(fleet.site('north')?.metadata.labels, { region: 'north' });
    await t.rejects(join({ site: 'other' }), /leave" first/);
    await north.client.create('ClusterRole', { metadata: { name: 'few' } });
    await join({ role: 'few', access: 'few', services: 'None' });
    t.strictSame(bindingsOf(north), ['* few', '* few']);
    t.match(hubOf(north.client)?.spec, { access: { enabled: true }, services: 'None' });

    await run('north', (at) => at.leave({}));
    await fleet.until('the hub knows', () => atHub('north') === 'False Left');
    t.strictSame([bindingsOf(north), north.list('Secret')], [[], []]);
    t.ok(site('north').signal.aborted, 'the parts have stopped');
    await join({ token: await fleet.token(), site: 'other' });
    t.not(fleet.site('other')?.spec.key, fleet.site('north')?.spec.key);
  },
);

t.test('join: a site gives the whole cluster only by its consent, without a token', async (t) => {
  const { fleet, run } = await startFixture(t);
  const north = await fleet.add('north');
  const join = (order: JoinOrder) => run('north', (at) => at.join(order));
  const [former, role] = ['system:skein:fleet-cluster', 'cluster-admin'];
  for (const name of [former, role])
    await north.client.create('ClusterRole', { metadata: { name } });
  await t.rejects(join({ role }), /has joined no hub/);
  t.strictSame(bindingsOf(north), []);
  await join({ token: await fleet.token(), role: former });
  await fleet.changeLeader('north');
  await join({ token: await fleet.token() });
  await join({ services: 'None' });
  await t.rejects(join({ role, site: 'south' }), /leave" first/);
  t.strictSame(bindingsOf(north), [`* ${former}`]);
  t.match((await join({ role })).lines.join(), 'the hub is root');
  t.strictSame(bindingsOf(north), [`* ${role}`]);
});

t.test('join: a refused one grants nothing and makes no Site', async (t) => {
  const { fleet, run } = await startFixture(t);
  await fleet.join('taken');
  const north = await fleet.add('north');
  const [token, withdrawn] = [await fleet.token(), await fleet.token()];
  await run('hub', (at) => at.withdraw({ id: decodeFleetToken(withdrawn)?.id ?? '' }));
  const altered = (change: object) =>
    encodeFleetToken({ ...(decodeFleetToken(token) as FleetToken), ...change });
  const cases: [Partial<JoinOrder>, RegExp][] = [
    [{ token: token.slice(0, -9) }, /token is incomplete/],
    [{ token: altered({ secret: 'wrong' }) }, /unknown to the hub/],
    [{ token: altered({ hubKey: fleet.site('taken')?.spec.key }) }, /did not answer/],
    [{ token: withdrawn }, /withdrawn/],
    [{ token: await fleet.token({ expiresMs: 1 }) }, /expired/],
    [{ token: await fleet.token({ site: 'south' }) }, /only for the name south/],
    [
      { token: await fleet.token({ labels: { a: 'b' } }), labels: { c: 'd' } },
      /fixes the labels a=b/,
    ],
    [{ site: 'taken' }, /Another cluster has joined/],
    [{ site: 'hub' }, /cannot name a site/],
    [{ labels: { 'a b': 'c' } }, /is invalid/],
    [{ addresses: ['https://hub'] }, /is no address/],
    [{ addresses: ['hub:70000'] }, /is no address/],
    [{ role: 'none' }, /no ClusterRole/],
    [{ namespaces: ['A'] }, /--namespace/],
  ];
  for (const [order, why] of cases)
    await t.rejects(
      run('north', (at) => at.join({ token, ...order })),
      why,
    );
  t.strictSame(
    [bindingsOf(north), north.list(HUBS.name), fleet.hub.list(SITES.name).length],
    [[], [], 1],
  );
  await t.resolves(
    run('north', (at) => at.join({ token })),
    'nor has it used the token',
  );
});

t.test('join: one that fails after any write is completed by its repetition', async (t) => {
  const { fleet, run, atHub } = await startFixture(t);
  const { client } = await fleet.add('north');
  const token = await fleet.token();
  const dying: Client = new Proxy(client, {
    get: (_, verb: 'create') =>
      verb === 'create'
        ? (...args: Parameters<Client['create']>) =>
            client.create(...args).then(() => Promise.reject(new Error('no power')))
        : client[verb as 'get'].bind(client),
  });
  const join = () => run('north', (at) => at.join({ token }), dying);
  for (const written of ['the key', 'the binding', 'the Hub'])
    await t.rejects(join(), /no power/, written);
  await join();
  t.equal(atHub('north'), 'True Connected');
});

t.test('token: it admits no more sites than its uses, also at the same moment', async (t) => {
  const { fleet, run } = await startFixture(t);
  const names = ['a', 'b', 'c'];
  for (const name of names) await fleet.add(name);
  const { token } = await run('hub', (at) =>
    at.token({ ...ONCE, uses: 2, labels: { tier: 'shop' } }),
  );
  await Promise.allSettled(names.map((name) => run(name, (at) => at.join({ token }))));
  t.strictSame(
    fleet.hub.list(SITES.name).map(({ metadata }) => metadata.labels?.['tier']),
    ['shop', 'shop'],
  );
  t.match(await run('hub', (at) => at.tokens({})), { tokens: [{ uses: '2/2' }] });
  for (const bad of [{ ttlSeconds: 0 }, { uses: 0 }, { uses: 2, site: 'a' }, { addresses: [''] }]) {
    await t.rejects(
      run('hub', (at) => at.token({ ...ONCE, ...bad })),
      { code: 'config-invalid' },
    );
  }
});

t.test('revoke: deleting the Site cuts at once, and only a newer token lets it back', async (t) => {
  const { fleet, hub, run, atSite } = await startFixture(t);
  const unused = await fleet.token({ usesMax: 5 });
  await fleet.join('north');
  await fleet.hub.client.delete(SITES.name, { name: 'north' });
  t.notOk(hub().isConnected('north'));
  await fleet.changeLeader('hub');
  await fleet.until('its own token is refused', () => atSite('north') === 'False TokenRefused');
  await fleet.add('other');
  await t.rejects(
    run('other', (at) => at.join({ token: unused, site: 'north' })),
    /was revoked/,
  );
  await fleet.pass(600_000);
  t.equal(fleet.site('north'), undefined);
  const token = await fleet.token();
  await t.resolves(run('north', (at) => at.join({ token })));
});

t.test('Hub: what is wrong with a declared join is refused or shown', async (t) => {
  const { fleet, run, atSite } = await startFixture(t);
  const { client } = await fleet.add('north');
  const setToken = (token: string) =>
    client.update('Secret', { metadata: { ...JOIN_SECRET }, stringData: { token } });
  const setSpec = (spec: object) =>
    client.patch(HUBS.name, { name: 'hub' }, { type: 'merge', body: { spec } });
  const shows = (health: string) => fleet.until(health, () => atSite('north') === health);
  await fleet.declare('north', 'no token', { labels: { 'a b': 'c' } });
  await shows('False NoToken');
  await setToken(await fleet.token());
  await shows('False LabelsRefused');
  await setSpec({ labels: null, serviceAccount: { name: 'missing' } });
  await shows('False NoServiceAccount');
  await t.rejects(setSpec({ labels: { a: 'b' } }), /kubectl label/);
  await t.rejects(setSpec({ site: 'south' }), /cannot change/);
  await t.rejects(setSpec({ addresses: ['hub'] }), /a host and a port/);
  await fleet.add('second');
  await setToken((await run('second', (at) => at.token(ONCE))).token);
  await shows('False ForeignToken');
});

t.test(
  'token: a site whose token no longer serves can be accepted from the hub alone',
  async (t) => {
    const { fleet, run, atHub, atSite } = await startFixture(t);
    const { token } = await run('hub', (at) => at.token({ ...ONCE, ttlSeconds: 1 }));
    await fleet.pass(2000);
    await run('hub', (at) => at.token(ONCE));
    const guessed = encodeFleetToken({
      ...(decodeFleetToken(token) as FleetToken),
      secret: 'wrong',
    });
    for (const [name, text] of Object.entries({ stranger: guessed, north: token })) {
      await fleet.add(name);
      await fleet.declare(name, text);
      await fleet.until('it is refused', () => atSite(name) === 'False TokenRefused');
    }
    await fleet.pass(10_000);
    const [event, ...others] = fleet.hub.list('Event');
    t.strictSame([event?.reason, event?.count, others], ['JoinRefused', 1, []]);
    const [, key] = /accept north --key (\w+)/.exec(event?.message ?? '') ?? [];
    const acceptAt = (name: string) => run(name, (at) => at.accept({ site: 'north', key }));
    await t.rejects(acceptAt('north'), /is no hub/);
    await acceptAt('hub');
    await t.rejects(acceptAt('hub'), /first run "skein fleet revoke north"/);
    await fleet.until('it is connected', () => atHub('north') === 'True Connected');
  },
);

t.test('keys: those in use cannot be deleted, and the next token makes a new one', async (t) => {
  const { fleet, run } = await startFixture(t);
  const north = await fleet.join('north');
  await t.rejects(north.client.delete('Secret', SITE_KEY_SECRET), /skein fleet leave/);
  await t.rejects(fleet.hub.client.delete('Secret', HUB_KEY_SECRET), /first delete the Sites/);
  const namesake = { ...HUB_KEY_SECRET, namespace: 'default' };
  await fleet.hub.client.create('Secret', { metadata: { ...namesake } });
  await fleet.hub.client.delete('Secret', namesake);
  await run('hub', (at) => at.revoke({ site: 'north' }));
  await fleet.hub.client.delete('Secret', HUB_KEY_SECRET);
  const { token } = await run('hub', (at) => at.token(ONCE));
  t.not(decodeFleetToken(token)?.hubKey, hubOf(north.client)?.status?.hubKey);
  await t.resolves(
    run('hub', (at) => at.join({ token, site: 'local' })),
    'it may be its own site',
  );
});

t.test('leave: a part that never ends does not prevent the next join', async (t) => {
  const fleet = await TestFleet.start({ siteParts: () => [() => new Promise(() => {})] });
  t.teardown(() => fleet.stop());
  const { client } = await fleet.join('north');
  await client.delete(HUBS.name, { name: 'hub' });
  await client.delete('Secret', JOIN_SECRET);
  await fleet.declare('north', await fleet.token(), { spec: { site: 'again' } });
  await fleet.until('it has joined', () => fleet.site('again'));
  await t.rejects(fleet.stop(), /a part of the fleet did not end/);
});

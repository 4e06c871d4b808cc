/** Rotations among members with real consensus, stores and files, under faults. */

import { X509Certificate } from 'node:crypto';
import t, { type Test } from 'tap';
import { authorityEndMs } from '../../src/api/auth/pki.ts';
import { clusterKeyOf } from '../../src/encryption/key-set.ts';
import { Keyring } from '../../src/encryption/keyring.ts';
import {
  checkToken,
  issueToken,
  listTokens,
  recordJoin,
} from '../../src/membership/joining/join-tokens.ts';
import { deleteMember, putMember } from '../../src/membership/members.ts';
import { readRotation } from '../../src/rotation/record.ts';
import { StoreState } from '../../src/store/state.ts';
import { pacedClock } from '../support/paced-clock.ts';
import { until } from '../support/until.ts';
import { firstKeys, identityOf } from './support.ts';
import { IDENTITIES, memberOf, NAMES, SECRET, type World, worldOf } from './world.ts';

const DAY_MS = 86_400_000;

function assertReplaced(t: Test, { keyringOf, first, cluster }: World): void {
  const { keys, clusterKey } = keyringOf('a');
  for (const field of ['caKeyPem', 'tokenKeyPem', 'secretsKey'] as const) {
    t.not(keys[field], first[field], field);
  }
  for (const name of NAMES) {
    const { state, fatal } = cluster.member(name);
    t.strictSame(
      [keyringOf(name).trusted, fatal],
      [[keys], []],
      `${name} trusts the new keys only`,
    );
    t.equal(state.encryption.inForce?.record.key?.clusterKey, clusterKey.id);
    t.has(state.get(SECRET)?.object, { word: 'before' });
  }
}

t.test('rotate: it ends although the leader dies at every one of its writes', async (t) => {
  const world = await worldOf(t);
  const { cluster, hooks } = world;
  await world.node('b').rotation.start(0);
  const crashedIn = new Set<string>();
  let restarted = Promise.resolve();
  let isDown = false;
  hooks.beforeWrite = (name) => {
    const { phase, pending } = readRotation(cluster.member(name).store) ?? {};
    const step = `${phase} ${pending?.length === 0 ? 'ends' : 'is confirmed'}`;
    if (isDown) throw new Error('the test lets one member fail at a time');
    if (crashedIn.has(step)) return;
    crashedIn.add(step);
    isDown = true;
    restarted = world.kill(name).then(async () => {
      await world.restart(name);
      await cluster.leader();
      isDown = false;
    });
  };
  await world.reach(1, 'drop');
  await restarted;
  await world.reach(1, 'drop');
  t.ok(crashedIn.size >= 3, [...crashedIn].join(', '));
  assertReplaced(t, world);
});

t.test('rotate: a member that misses two rotations and a new data key catches up', async (t) => {
  const world = await worldOf(t);
  await world.kill('c');
  await world.cluster.leader();
  await world.node('a').rotation.start(0);
  await world.reach(1, 'drop', ['c']);
  await world.node('b').rotation.revoke();
  await world.node('b').secrets.change({ action: 'rotate' });
  await world.reach(2, 'drop', ['c']);
  await until(() => world.node('a').secrets.isPurged());
  await until(() => world.node('b').secrets.isPurged());
  await world.restart('c');
  await world.reach(2, 'drop');
  assertReplaced(t, world);
});

t.test('rotate: the old keys and a join token are of no use for the new state', async (t) => {
  const world = await worldOf(t);
  const { store, state } = world.cluster.member('a');
  await issueToken(store, pacedClock, 60);
  await world.node('a').rotation.revoke();
  t.strictSame(listTokens(store, pacedClock), []);
  const stolen = [clusterKeyOf(world.first), new Keyring(world.first, identityOf('removed'))];
  for (const clusterKey of stolen) {
    const restored = new StoreState({ clusterKey }).restore(state.snapshot().chunks());
    await t.rejects(restored, { code: 'key-missing' });
  }
});

t.test('rotate: a node that joins while the keys are made gets them', async (t) => {
  const world = await worldOf(t);
  const { store, state } = world.cluster.member('a');
  const { id } = await issueToken(store, pacedClock, 60);
  let joined: Promise<unknown> | undefined;
  world.hooks.duringPlan = async () => {
    joined ??= putMember(store, memberOf('joiner'), {
      along: { checks: [checkToken(id)], operations: [recordJoin('joiner')] },
    });
    await joined;
  };
  await world.node('a').rotation.revoke();
  const keyring = new Keyring(world.first, IDENTITIES.get('joiner'));
  await new StoreState({ clusterKey: keyring }).restore(state.snapshot().chunks());
  t.strictSame(keyring.keys, world.keyringOf('a').keys);
});

t.test('rotate: a node that is removed while the keys are made does not get them', async (t) => {
  const world = await worldOf(t);
  const { store, state } = world.cluster.member('a');
  await putMember(store, memberOf('joiner'));
  let removed: Promise<void> | undefined;
  world.hooks.duringPlan = () => (removed ??= deleteMember(store, 'joiner'));
  await world.node('a').rotation.revoke();
  t.strictSame(Object.keys(state.encryption.inForce?.record.envelope?.recipients ?? {}), NAMES);
});

t.test('rotate: of two at once one is refused; finish and revoke end the grace', async (t) => {
  const world = await worldOf(t);
  const { rotation } = world.node('a');
  await t.rejects(rotation.finish(), { code: 'config-invalid', message: /nothing to finish/ });
  const both = await Promise.allSettled([
    rotation.start(DAY_MS),
    world.node('b').rotation.start(DAY_MS),
  ]);
  t.match(
    both.flatMap((outcome) => (outcome.status === 'rejected' ? outcome.reason : [])),
    [{ code: 'config-invalid', message: /a rotation is under way/ }],
  );
  await rotation.finish();
  await world.reach(1, 'drop');
  await rotation.start(DAY_MS);
  await rotation.revoke();
  await world.reach(3, 'drop');
  assertReplaced(t, world);
});

t.test('rotate: with encryption off the keys are replaced, and it stays off', async (t) => {
  const world = await worldOf(t);
  const { secrets, rotation } = world.node('a');
  await secrets.change({ action: 'disable' });
  await rotation.revoke();
  t.has(await secrets.status(), { encrypted: false });
  await secrets.change({ action: 'enable' });
  await world.cluster.member('b').store.readBarrier();
  await world.cluster.member('c').store.readBarrier();
  assertReplaced(t, world);
});

t.test('rotate: below feature level 4 nothing is replaced or renewed', async (t) => {
  const world = await worldOf(t, { level: 3, keys: await firstKeys({ lifetimeMs: DAY_MS }) });
  await t.rejects(world.node('a').rotation.revoke(), {
    code: 'config-invalid',
    message: /level 3, and this needs level 4, which it reaches by itself when every node runs/,
  });
  t.equal(readRotation(world.cluster.member('a').store), undefined);
});

t.test('rotate: a CA that is about to end is renewed, and no key changes', async (t) => {
  const world = await worldOf(t, { keys: await firstKeys({ lifetimeMs: 399 * DAY_MS }) });
  await world.reach(1, 'drop');
  const { caCertificatePem: before, ...secrets } = world.first;
  const { keys } = world.keyringOf('c');
  t.has(keys, secrets);
  t.equal(authorityEndMs(keys.caCertificatePem), Number.POSITIVE_INFINITY);
  t.ok(new X509Certificate(keys.caCertificatePem).verify(new X509Certificate(before).publicKey));
});

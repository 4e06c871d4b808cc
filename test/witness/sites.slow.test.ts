/** The witness process on real files and sockets. Its clusters are one replica each, without a log. */

import { cp, readdir, rm, writeFile } from 'node:fs/promises';
import t from 'tap';
import { waitUntil } from '../../src/lab/wait.ts';
import { systemClock as clock } from '../../src/lib/clock.ts';
import { inviteWitness } from '../../src/membership/joining/accept-witness.ts';
import { issueToken } from '../../src/membership/joining/join-tokens.ts';
import { putMember } from '../../src/membership/members.ts';
import { removeWitness } from '../../src/membership/removal.ts';
import { UNINTRODUCED } from '../../src/mesh/introduction.ts';
import { CLOSED_PORT } from '../support/free-port.ts';

import { LOOPBACK, lead, startCluster, startMesh, startWitness } from './support.ts';

t.setTimeout(0);

t.test(
  'witness: one process serves two clusters, and the loss of one log ends only that',
  async (t) => {
    const [a, b] = [await startCluster(t, 'a'), await startCluster(t, 'b')];
    const witness = await startWitness(t);
    const inA = await witness.join(await a.token('witness'));
    const inB = await witness.join(await b.token('witness'), { link: 'metered' });
    t.not(inA.peer, inB.peer, 'a key for each');
    t.strictSame([...a.group], [[inA.peer, 'witness']]);
    await waitUntil('its first start', async () => b.records()[0]?.start);
    await witness.restart(() =>
      rm(`${witness.root}/sites/${inA.id}/consensus`, { recursive: true }),
    );
    const failing = await witness.until('a to fail', ({ state }) => state === 'failing');
    t.match(failing, { clusterId: 'a', problem: /the log .* is gone; run `skein remove`/ });
    const well = await witness.until('b to connect', ({ connected }) => connected === 1);
    t.match(well, { clusterId: 'b', metered: true, port: inB.port });
    await waitUntil('its second start to be recorded', async () => b.records()[0]?.start === 2);
  },
);

t.test('witness: a refused join leaves nothing, and no token crosses roles', async (t) => {
  const cluster = await startCluster(t, 'a');
  const witness = await startWitness(t);
  await t.rejects(witness.join(await cluster.token()), { message: /--role witness/ });
  const token = await cluster.token('witness');
  await t.rejects(witness.join(token, { nodeName: 'first' }), { message: /has a node "first"/ });
  t.strictSame([await readdir(`${witness.root}/sites`), cluster.records()], [[], []]);
  const { port } = await witness.join(token);
  const second = await cluster.token('witness');
  await t.rejects(witness.join(second), { message: /has a witness "w" already/ });
  await t.rejects(witness.join(second, { meshPort: port }), { message: /^--mesh-port: site/ });
  const node = {
    node: 'w',
    peer: 'p',
    api: '10.0.0.2:1',
    addresses: [],
    levels: { min: 1, max: 4 },
  };
  const forWitness = (await issueToken(cluster.store, clock, 60, 'witness')).id;
  await t.rejects(cluster.accept(node, 'p', forWitness), { message: /admits only witnesses/ });
  const forNode = (await issueToken(cluster.store, clock, 60)).id;
  await t.rejects(cluster.accept(node, 'p', forNode), { message: /has a witness "w"/ });
  t.equal(cluster.group.size, 1);
});

t.test('witness: it admits a new replica, also after a restart without the first', async (t) => {
  const cluster = await startCluster(t, 'a');
  const witness = await startWitness(t);
  const { peer = '' } = await witness.join(await cluster.token('witness'));
  const second = await startMesh(t);
  second.admit(new Map([[peer, []]]), new Set([peer]));
  const record = { peer: second.self, node: 'second', api: '127.0.0.1:2' };
  await putMember(cluster.store, { ...record, addresses: second.addresses() });
  await witness.until('both links', ({ connected }) => connected === 2);
  await witness.restart(() => cluster.mesh.stop());
  t.match(await witness.until('one link', ({ connected }) => connected === 1), { replicas: 2 });
});

t.test('witness: the same token does not undo a removal', async (t) => {
  const cluster = await startCluster(t, 'a');
  const witness = await startWitness(t);
  const token = await cluster.token('witness');
  const { id } = await witness.join(token);
  const record = await waitUntil('its start', async () =>
    cluster.records().find((one) => one.start),
  );
  t.match(await removeWitness(cluster, record), { untold: undefined, wasWitness: true });
  await witness.restart();
  t.match(await witness.join(token), { id, state: 'ended', known: true });
  t.strictSame([cluster.records(), [...cluster.group]], [[], []]);
  const again = await witness.join(await cluster.token('witness'));
  t.match(await witness.list(), { length: 1, 0: { id: again.id, state: 'running' } });
});

t.test('witness: an older copy of its files is refused', async (t) => {
  const cluster = await startCluster(t, 'a');
  const witness = await startWitness(t);
  await witness.join(await cluster.token('witness'));
  await waitUntil('its first start', async () => cluster.records()[0]?.start);
  const [sites, copy] = [`${witness.root}/sites`, `${witness.root}/copy`];
  await witness.restart(() => cp(sites, copy, { recursive: true }));
  await waitUntil('its second start', async () => cluster.records()[0]?.start === 2);
  await witness.restart(() => cp(copy, sites, { recursive: true }));
  const ended = await witness.until('its end', ({ state }) => state === 'ended');
  t.match(ended.problem, /refused its files as a copy/);
  await witness.restart(() => cluster.mesh.stop());
  t.match(await witness.list(), [{ state: 'ended' }], 'also with nobody to tell it');
});

t.test('witness: a start without a leader does not count', async (t) => {
  const cluster = await startCluster(t, 'a', { leads: false });
  const witness = await startWitness(t);
  await witness.join(await cluster.token('witness'));
  await witness.restart();
  await witness.until('the link', ({ connected }) => connected === 1);
  lead(t, cluster);
  t.equal(await waitUntil('its start', async () => cluster.records()[0]?.start), 1);
});

t.test('witness: it ends the site of a cluster that was recovered without it', async (t) => {
  const cluster = await startCluster(t, 'a');
  const witness = await startWitness(t);
  await witness.join(await cluster.token('witness'));
  await witness.restart(async () => {
    const refusal = { kind: 'superseded', detail: 'b' } as const;
    cluster.mesh.introduce({ ...UNINTRODUCED, nonMemberRefusal: () => refusal });
    cluster.mesh.admit(new Map());
  });
  const ended = await witness.until('its end', ({ state }) => state === 'ended');
  t.match(ended.problem, /recovered without it, as cluster b/);
});

t.test('witness: a cluster that it cannot dial invites it, and no other can', async (t) => {
  const [cluster, other] = [await startCluster(t, 'a'), await startCluster(t, 'b')];
  const witness = await startWitness(t);
  const closed = `${LOOPBACK}/${CLOSED_PORT}/p2p/${cluster.mesh.self}`;
  const {
    id,
    state,
    peer = '',
    port,
  } = await witness.join(await cluster.token('witness', [closed]));
  t.equal(state, 'waiting');
  const at = { peer, address: `${LOOPBACK}/${port}` };
  await t.rejects(inviteWitness(other, at), { message: /is of another cluster/ });
  t.equal(await inviteWitness(cluster, at), 'w');
  t.match(await witness.post('/sites/await', { id }), { clusterId: 'a' });
  t.match(cluster.records(), [{ invitedAt: at.address }]);
  await witness.until('the link', ({ connected }) => connected === 1);
});

t.test('witness: leaving needs the cluster, unless it is forced', async (t) => {
  const [a, b] = [await startCluster(t, 'a'), await startCluster(t, 'b')];
  const witness = await startWitness(t);
  await witness.join(await a.token('witness'));
  const { id } = await witness.join(await b.token('witness'));
  await witness.restart(() => writeFile(`${witness.root}/sites/${id}/site.json`, '{'));
  await witness.until('the link', ({ connected }) => connected === 1);
  await witness.post('/sites/leave', { site: 'a' });
  await waitUntil('its record to go', async () => a.records().length === 0);
  await t.rejects(witness.post('/sites/leave', { site: id }), { message: /add --force/ });
  await witness.post('/sites/leave', { site: id, force: true });
  t.strictSame(await readdir(`${witness.root}/sites`), []);
});

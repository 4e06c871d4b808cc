import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import t from 'tap';
import type { ControlUpload } from '../../../../src/control/server.ts';
import {
  installersOf,
  serveInstaller,
} from '../../../../src/features/maintenance/wiring/installers.ts';
import { systemClock } from '../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { MEMBERS_PREFIX } from '../../../../src/membership/members.ts';
import { startCluster } from '../../../mesh/support.ts';
import { createLocalStore } from '../../../support/local-store.ts';
import { leaderOn, receiverOn } from '../../../support/orders.ts';
import { put } from '../../../support/store-values.ts';
import { testdir } from '../../../support/testdir.ts';
import { until } from '../../../support/until.ts';

type Context = Parameters<typeof serveInstaller>[0] & {
  readonly leader: ReturnType<typeof leaderOn>;
};

const never = new AbortController().signal;
const store = createLocalStore();
const directory = testdir(t);
const meshes = await startCluster(t, 4);
const [a, b, , witness] = meshes.map((mesh): unknown => ({
  core: { mesh, store },
  orders: receiverOn(t, { mesh, store }).orders,
  leader: leaderOn({ mesh, store }),
  paths: { root: `${directory}/${mesh.self}` },
  shared: { clock: systemClock, random: seededRandom(1), log: silentLogger },
  stops: { add: (_name: string, stop: () => Promise<void>) => t.teardown(stop) },
})) as [Context, Context, Context, Context];
const operations = ['a', 'b', 'old'].map((node, index) => {
  const peer = meshes[index]?.self;
  return put(`${MEMBERS_PREFIX}/${peer}`, { node, peer, addresses: [] });
});
await store.transact({ checks: [], operations });
const upload = serveInstaller(a)['POST /packages'] as ControlUpload;
serveInstaller(b);

t.test('installers: an uploaded package travels to another node', async (t) => {
  const { digest } = (await upload.take(Readable.from([randomBytes(600_000)]))) as {
    digest: string;
  };
  const fetch = () =>
    installersOf(store, a.leader).send('b', { action: 'fetch', digest, from: ['old', 'a'] }, never);
  await until(async () => (await fetch()).preparation?.phase !== 'Working');
  t.has(await fetch(), { preparation: { phase: 'Ready' }, packages: [digest] });
});

t.test('installers: only replicas give orders, and an old release takes none', async (t) => {
  const ask = (from: Context, node: string) =>
    installersOf(store, from.leader).send(node, { action: 'report' }, never);
  await t.resolves(ask(a, 'a'));
  await t.rejects(ask(witness, 'a'), { code: 'not-admitted' });
  await t.rejects(ask(a, 'old'), { code: 'version-unsupported' });
});

t.test('installers: a release spares the package of a Bundle', async (t) => {
  const add = async () =>
    ((await upload.take(Readable.from([randomBytes(100)]))) as { digest: string }).digest;
  const digests = [await add(), await add()];
  const bundle = { spec: { content: { packages: [{ digest: digests[0] }] } } };
  await store.transact({ checks: [], operations: [put('/skein.io/bundles//skein', bundle)] });
  const { packages } = await installersOf(store, a.leader).send(
    'a',
    { action: 'release', id: 'x', digests },
    never,
  );
  t.same(
    digests.map((digest) => packages.includes(digest)),
    [true, false],
  );
});

/** The quotes of ended containers, from real files on several nodes. */

import t from 'tap';
import type { LastLinesQuery } from '../../../src/contracts/last-lines.ts';
import { lastLines } from '../../../src/features/logs/api/last-lines.ts';
import type { SearchedCluster } from '../../../src/features/logs/api/search-cluster.ts';
import { SEARCH_PROTOCOL } from '../../../src/features/logs/protocol/stream.ts';
import { until } from '../../support/until.ts';
import { podOf, type Written } from './log-files.ts';
import { LogCluster } from './support.ts';

const START_MS = Date.now();
const said = (...seconds: number[]): Written[] =>
  seconds.map((one) => [START_MS + one * 1000, `line ${one}`]);

const cluster = await LogCluster.start(t);
const [a, b] = [await cluster.addNode('a'), await cluster.addNode('b')];
const metadata = podOf('StatefulSet/db');
await a.ran({ pod: 'db-0', metadata, files: [said(1, 2, 3, 4, 5, 6), said(7, 8, 9, 10, 11)] });
await b.run({ pod: 'db-0', podUid: 'next', metadata, files: [said(20)] });
await b.run({ pod: 'db-0', podUid: 'next', restartCount: 1, files: [said(30)], metadata });
await a.run({ pod: 'db-1', metadata, files: [said(50)], ended: undefined as never });
for (const second of [41, 42, 43, 44, 45])
  await a.ran({ pod: `job-${second}`, files: [said(second)] });

async function quoted(query: Partial<LastLinesQuery>) {
  const whole: LastLinesQuery = { namespace: 'shop', choose: (ended) => ended, ...query };
  const { quotes, unasked } = await lastLines(cluster.searched as SearchedCluster, whole);
  const numbers = quotes.map(({ lines }) => lines.map((line) => line.slice(5)).join());
  return { numbers, unasked };
}

await t.test(
  'last lines: each ended run has its own last ten, the last to end first',
  async (t) => {
    t.strictSame(await quoted({ of: { kind: 'StatefulSet', name: 'db' } }), {
      numbers: ['30', '20', '2,3,4,5,6,7,8,9,10,11'],
      unasked: [],
    });
    const sinceTime = new Date(START_MS + 31_000).toISOString();
    t.strictSame((await quoted({ sinceTime })).numbers, ['45', '44', '43', '42', '41']);
    const nothing = { numbers: [], unasked: [] };
    t.strictSame(await quoted({ of: { kind: 'Service', name: 'db' } }), nothing);
    t.strictSame(await quoted({ namespace: 'missing' }), nothing);
  },
);

await t.test('last lines: a node that hangs is named, and the others are quoted', async (t) => {
  (await cluster.addMember('c')).handle(SEARCH_PROTOCOL, () => {});
  t.strictSame(await quoted({ of: { kind: 'Pod', name: 'job-41' } }), {
    numbers: ['41'],
    unasked: ['c'],
  });
});

await t.test('last lines: a lost node is not dialled, unless it is connected', async (t) => {
  const searched = cluster.searched as SearchedCluster;
  const status = { conditions: [{ type: 'Ready', status: 'Unknown' }] };
  for (const name of ['b', 'c'])
    await cluster.server.create('/api/v1/nodes', { metadata: { name }, status });
  await until(() => searched.client.informer('Node').get({ name: 'c' }) !== undefined);
  const dialled = new Set<string>();
  const mesh: SearchedCluster['mesh'] = {
    self: searched.mesh.self,
    peers: () => searched.mesh.peers().filter(({ peer }) => peer !== 'c'),
    openStream(peer, ...rest) {
      dialled.add(peer);
      return searched.mesh.openStream(peer, ...rest);
    },
  };
  const { unasked } = await lastLines(
    { ...searched, mesh },
    { namespace: 'shop', choose: () => [] },
  );
  t.strictSame({ unasked, dialled: [...dialled] }, { unasked: ['c'], dialled: ['b'] });
});

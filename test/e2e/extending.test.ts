/** The feature of docs/dev/extending.md, built from the page's text, on a replica and a worker. */

import { readFileSync } from 'node:fs';
import t from 'tap';
import { TestCluster, waitFor } from './support/cluster.ts';
import { buildWithFeatures } from './support/other-features.ts';

const page = readFileSync(new URL('../../docs/dev/extending.md', import.meta.url), 'utf8');
const blocks = page.matchAll(/^```ts\n\/\/ (src\/features\/\S+)\n(.*?)^```$/gms);
const files = Object.fromEntries([...blocks].map(([, path, text]) => [path, text]));
const notice = /^```yaml\n(.*?)^```$/ms.exec(page)?.[1] ?? '';

const program = await buildWithFeatures(t, ['notices'], files);
const cluster = await TestCluster.start(t, {
  name: 'extending',
  nodes: 1,
  workers: 1,
  images: false,
  program,
});
const skein = (host: string, ...args: string[]) => cluster.onHost(host, [program, ...args]);

t.test('extending: the feature of the manual posts a Notice on every node', async (t) => {
  await waitFor('the kind to be served', () => cluster.apply(notice));
  const nodesOf = ['get', 'notice', 'hello', '-o', 'jsonpath={.status.nodes}'];
  await waitFor('both nodes in its status', async () => (await cluster.kubectl(nodesOf)) === '2');
  for (const host of ['node1', 'node2']) {
    t.equal(await skein(host, 'notice', 'hello'), 'The shop closes at six.\n', host);
    t.match(await skein(host, 'actors'), 'notice-board');
  }
  const empty = notice.replace(/text: [^}]+/, 'text: ""');
  await t.rejects(cluster.apply(empty), /spec\.text/, 'the API validates by its schema');
});

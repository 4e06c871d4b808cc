/**
 * Records discovery and tables (views.ts), as record.ts does with the objects: `node
 * test/api/upstream/record-views.ts --server URL --token TOKEN`.
 */

import { writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { parseArgs } from 'node:util';
import { askOver } from './https.ts';
import { fileOf, VIEWS, type View } from './views.ts';

const { values: options } = parseArgs({
  options: { server: { type: 'string' }, token: { type: 'string' } },
});
const { server = 'https://127.0.0.1:6443', token = '' } = options;
const ask = askOver(server, new Agent({ keepAlive: true, rejectUnauthorized: false }), {
  authorization: `Bearer ${token}`,
});

const { body: version } = await ask('GET', '/version');
for (const view of Object.keys(VIEWS) as View[]) {
  const lines = await VIEWS[view](ask);
  const head = `# kube-apiserver ${version.gitVersion}`;
  writeFileSync(fileOf(view), [head, ...lines, ''].join('\n'));
  console.log(`${view}: ${lines.length}`);
}
process.exit(0);

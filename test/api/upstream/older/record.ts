/**
 * Records objects as older releases of kube-apiserver return them: `node
 * test/api/upstream/older/record.ts --server URL --token TOKEN`. No release has all versions: run
 * it against one after the other, the newest first; each adds the objects that the table lacks. Of
 * the recorded ones 1.23 knew autoscaling/v2beta2 and v2, 1.21 most others, 1.17 (with
 * `--runtime-config`) extensions/v1beta1 and apps/v1beta1.
 */

import { appendFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { parseArgs } from 'node:util';
import { askOver } from '../https.ts';
import { lineOf, objects, readingsOf, readTable, TABLE } from './readings.ts';

const { values } = parseArgs({
  options: { server: { type: 'string' }, token: { type: 'string' } },
});
const { server = 'https://127.0.0.1:6443', token = '' } = values;
const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
const ask = askOver(server, agent, { authorization: `Bearer ${token}` });
const known = new Set(readTable().map(({ name }) => name));
for (const object of objects()) {
  if (known.has(object.metadata.name)) continue;
  const readings = await readingsOf(ask, object);
  console.log(`${object.metadata.name}: ${readings.length}`);
  appendFileSync(TABLE, readings.map((reading) => `${lineOf(reading)}\n`).join(''));
}
agent.destroy();

/**
 * Records how Kubernetes' own API server answers scenarios: `node
 * test/api/upstream/record-scenarios.ts --server URL --token TOKEN [topics]`. The server is set up
 * as for record.ts.
 */

import { writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { parseArgs } from 'node:util';
import { askOver, sendOver } from './https.ts';
import { NAMESPACE, play } from './play.ts';
import { answersOf, answersText, scenariosOf, topics } from './scenarios.ts';

const { values: options, positionals: words } = parseArgs({
  allowPositionals: true,
  options: { server: { type: 'string' }, token: { type: 'string' } },
});
const { server = 'https://127.0.0.1:6443', token = '' } = options;
const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
const always = { authorization: `Bearer ${token}` };
const send = sendOver(server, agent, always);
const ask = askOver(server, agent, always);

const place = `/api/v1/namespaces/${NAMESPACE}`;
await ask('POST', '/api/v1/namespaces', { metadata: { name: NAMESPACE } });
await ask('POST', `${place}/serviceaccounts`, { metadata: { name: 'default' } });
const { body: version } = await ask('GET', '/version');
for (const topic of topics()) {
  if (words.length > 0 && !words.includes(topic)) continue;
  const answers: (readonly [string, readonly string[]])[] = [];
  for (const scenario of scenariosOf(topic)) {
    answers.push([scenario.name, await play(send, scenario)]);
  }
  writeFileSync(answersOf(topic), answersText(`kube-apiserver ${version.gitVersion}`, answers));
  console.log(`${topic}: ${answers.length}`);
}
await ask('DELETE', place);
await ask('PUT', `${place}/finalize`, { metadata: { name: NAMESPACE }, spec: {} });
process.exit(0);

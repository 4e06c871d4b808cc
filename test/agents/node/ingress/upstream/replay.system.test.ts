/** Annotations, translated and served by a real HAProxy, answer as nginx did in `answers.yaml`. */

import { readFile } from 'node:fs/promises';
import t from 'tap';
import { parse } from 'yaml';
import { enterNamespaces } from '../../../../support/unshared.ts';
import {
  ingress,
  item,
  secret,
  service,
  translate,
} from '../../../common/routing/ingress/world.ts';
import { createProxy } from '../haproxy/harness.ts';
import { LOOPBACK, stateOf } from '../haproxy/models.ts';
import { CASES, CONFIG_MAPS, PASSWORD_FILE, RECORDING, shapesOf } from './cases.ts';
import { DIFFERENCES } from './differences.ts';
import { type Answers, askAll, PORTS, startBackends } from './exchange.ts';

enterNamespaces(import.meta.filename);
t.setTimeout(120_000);

const ingresses = Object.entries(CASES).flatMap(([name, one]) =>
  shapesOf(one).map(({ annotations, paths = ['/ a'] }, index) => {
    const rules = paths.map((path) => path.replace('/', `${name}.test/`));
    const spec = one.hasTls ? { tls: [{ hosts: [`${name}.test`] }] } : {};
    return ingress(`${name}-${index}`, rules, { ...annotations }, spec);
  }),
);
const { sockets } = translate(
  ...ingresses,
  ...Object.entries(CONFIG_MAPS).map(([name, data]) => item('ConfigMap', name, { data })),
  service('auth'),
  secret('users', { auth: PASSWORD_FILE }),
).translation;
const listeners = sockets.flatMap((socket) =>
  socket.protocol === 'UDP' ? [] : [{ socket, port: socket.port }],
);
using backends = await startBackends();
const { proxy } = await createProxy(t);
await proxy.sync(
  stateOf(listeners, {
    endpointsOf: ({ service }) => [{ ip: LOOPBACK, port: PORTS[service] ?? 0 }],
  }),
);

const recorded: Answers = parse(await readFile(RECORDING, 'utf8'));
const answers = await askAll(backends);

for (const name of Object.keys(CASES))
  t.test(`nginx: the answers of the case ${name}`, async (t) => {
    t.strictSame(answers[name], { ...recorded[name], ...DIFFERENCES[name] });
    for (const [request, answer] of Object.entries(DIFFERENCES[name] ?? {}))
      t.not(recorded[name]?.[request] ?? answer, answer, `${request} still differs`);
  });

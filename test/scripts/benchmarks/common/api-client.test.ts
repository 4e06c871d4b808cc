/** The benchmarks' client repeats only what overload has interrupted, and only if it is asked to. */

import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import t, { type Test } from 'tap';
import { ApiClient } from '../../../../scripts/benchmarks/common/api-client.ts';
import { createAuthority, issueClient, issueServing } from '../../../../src/api/auth/pki.ts';
import { CLOSED_PORT } from '../../../support/free-port.ts';

type Answer = (response: ServerResponse) => void;

const reset: Answer = (response) => response.destroy();
const resetInWatch: Answer = (response) =>
  response.write(`${JSON.stringify({ type: 'DELETED', object: { metadata: {} } })}\n`, () =>
    response.destroy(),
  );
const end: Answer = (response) => response.end();
const status =
  (code: number): Answer =>
  (response) =>
    response.writeHead(code).end(JSON.stringify({ code }));
const list =
  (...names: string[]): Answer =>
  (response) => {
    const items = names.map((name) => ({ metadata: { name } }));
    response.end(JSON.stringify({ metadata: { resourceVersion: '1' }, items }));
  };
const errorEvent =
  (code: number): Answer =>
  (response) =>
    response.end(`${JSON.stringify({ type: 'ERROR', object: { code } })}\n`);
const hasObject = (objects: readonly unknown[]) => objects.length > 0;

/** Starts a server that gives the `answers` in turn, and returns a client of each kind. */
async function setUp(t: Test, answers: Answer[], deadlineMs?: number) {
  const authority = await createAuthority();
  const serving = await issueServing(authority, { nodeName: 'api', addresses: [] });
  const { certificatePem: cert, keyPem: key } = await issueClient(authority, {
    name: 'bench',
    groups: [],
  });
  const tls = { key: serving.keyPem, cert: serving.certificatePem };
  const server = createServer(tls, (_, response) => (answers.shift() ?? status(500))(response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const target = { host: '127.0.0.1', port, ca: authority.certificatePem, cert, key };
  const interruptions: string[] = [];
  const patient = new ApiClient(target, deadlineMs, (text) => interruptions.push(text));
  const strict = new ApiClient(target);
  t.teardown(() => {
    patient.close();
    strict.close();
    server.close();
  });
  return { target, patient, strict, interruptions };
}

t.test('api client: by default an interruption fails the request or the wait', async (t) => {
  const { strict } = await setUp(t, [reset, status(503), list(), end]);
  await t.rejects(strict.send('GET', '/a'), /GET \/a: socket hang up/);
  await t.rejects(strict.send('GET', '/a'), /GET \/a: 503/);
  await t.rejects(strict.watchUntil('/a', hasObject), /waiting for \/a: the watch ended/);
});

t.test('api client: each interruption is reported, and the wait lists again', async (t) => {
  const answers = [resetInWatch, end, errorEvent(429), status(429), errorEvent(410)].flatMap(
    (watch) => [list(), watch],
  );
  const { patient, interruptions } = await setUp(t, [...answers, list('a')]);
  await patient.watchUntil('/a', hasObject);
  t.match(interruptions, [/aborted/, /the watch ended/, /ERROR.*429/, /: {"code":429/]);
  t.equal(interruptions.length, 4, 'an expired watch is no interruption');
});

t.test('api client: the repetitions end at the deadline', async (t) => {
  const { patient } = await setUp(t, [status(503), status(503), list('a')], 1500);
  await t.rejects(patient.watchUntil('/a', hasObject), /not done after 1.5 s/);
});

t.test('api client: a conflict counts as created only after an interruption', async (t) => {
  const { patient } = await setUp(t, [status(409), status(504), status(409)]);
  await t.rejects(patient.send('POST', '/a', {}), /409/);
  await t.resolves(patient.send('POST', '/a', {}));
});

t.test('api client: an internal error and a dead server are final', async (t) => {
  const { target, patient, interruptions } = await setUp(t, [list(), errorEvent(500)]);
  await t.rejects(patient.watchUntil('/a', hasObject), /"code":500/);
  const ofDeadServer = new ApiClient({ ...target, port: CLOSED_PORT }, undefined, (text) =>
    interruptions.push(text),
  );
  await t.rejects(ofDeadServer.send('GET', '/a'), /ECONNREFUSED/);
  t.same(interruptions, []);
});

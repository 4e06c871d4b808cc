/** An API server and a server of admission webhooks with TLS, for the tests of admission. */

import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Test } from 'tap';
import { createAuthority, issueServing } from '../../../src/api/auth/pki.ts';
import { type Harness, startServer } from './harness.ts';

const CONFIGURATIONS = '/apis/admissionregistration.k8s.io/v1';
export const MUTATING = `${CONFIGURATIONS}/mutatingwebhookconfigurations`;
export const VALIDATING = `${CONFIGURATIONS}/validatingwebhookconfigurations`;
export const MERGE = { 'Content-Type': 'application/merge-patch+json' };

// biome-ignore lint/suspicious/noExplicitAny: webhooks look into arbitrary objects
export type Loose = any;
export type Handler = (request: Loose) => object | Promise<object>;

/** A webhook server: each path has a handler that makes the response of a request. */
async function startWebhooks(
  t: Test,
  handlers: Readonly<Record<string, Handler>>,
  certificates = ownCertificates,
) {
  const { authority, serving } = await certificates();
  const asked: Loose[] = [];
  const tls = { cert: serving.certificatePem, key: serving.keyPem };
  const server = createServer(tls, async (incoming, outgoing) => {
    const chunks: Buffer[] = [];
    for await (const chunk of incoming) chunks.push(chunk as Buffer);
    const review = JSON.parse(Buffer.concat(chunks).toString());
    asked.push(review.request);
    const { uid } = review.request;
    const { pathname, search } = new URL(incoming.url ?? '', 'https://webhook');
    const response = /^\?timeout=\d+s$/.test(search)
      ? await handlers[pathname.slice(1)]?.(review.request)
      : { allowed: false, status: { message: `no timeout in ${incoming.url}` } };
    outgoing.end(JSON.stringify({ ...review, response: { uid, allowed: true, ...response } }));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => {
    server.closeAllConnections();
    server.close();
  });
  const { port } = server.address() as AddressInfo;
  const caBundle = Buffer.from(authority.certificatePem).toString('base64');
  const hook = (name: string, more: object = {}): object => ({
    name: `${name}.example.com`,
    clientConfig: { url: `https://127.0.0.1:${port}/${name}`, caBundle },
    rules: [rule('configmaps')],
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    ...more,
  });
  return { asked, hook };
}

async function ownCertificates() {
  const authority = await createAuthority();
  return { authority, serving: await issueServing(authority, { nodeName: 'hook', addresses: [] }) };
}

export function rule(
  resource: string,
  operations = ['CREATE', 'UPDATE'],
  version = 'v1',
  group = '',
) {
  return { operations, apiGroups: [group], apiVersions: [version], resources: [resource] };
}

export function patch(...operations: readonly object[]): object {
  const text = Buffer.from(JSON.stringify(operations)).toString('base64');
  return { patchType: 'JSONPatch', patch: text };
}

export async function started(
  t: Test,
  handlers: Readonly<Record<string, Handler>>,
  certificates = ownCertificates,
) {
  const server = await startServer(t);
  await server.createNamespace();
  return { server, ...(await startWebhooks(t, handlers, certificates)) };
}

export function configure(
  server: Harness,
  path: string,
  name: string,
  ...webhooks: readonly object[]
) {
  return server.create(path, { metadata: { name }, webhooks });
}

export const post = (server: Harness, path: string, body: object) =>
  server.ask(path, { method: 'POST', body });

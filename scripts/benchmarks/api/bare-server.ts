/**
 * A baseline for the API benchmarks that shows what Node itself can do on this machine. It is an
 * HTTPS server in its own process that reads each request, parses the body and always answers with
 * the same bytes. It does no storage, validation or authorization.
 */

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { createAuthority, issueClient, issueServing } from '../../../src/api/auth/pki.ts';
import type { LoadTarget } from '../common/load-request.ts';

const HOST = '127.0.0.1';

export type BareServer = { readonly target: LoadTarget; end(): Promise<void> };

type Credentials = { readonly ca: string; readonly cert: string; readonly key: string };

/** Starts the server on a free port of loopback; like the API it asks for client certificates. */
export async function startBareServer(): Promise<BareServer> {
  const authority = await createAuthority();
  const ca = authority.certificatePem;
  const serving = await issueServing(authority, { nodeName: 'bare', addresses: [] });
  const client = await issueClient(authority, { name: 'bench', groups: [] });
  const child = fork(fileURLToPath(import.meta.url));
  child.send({ ca, cert: serving.certificatePem, key: serving.keyPem } satisfies Credentials);
  const [port] = (await once(child, 'message')) as [number];
  return {
    target: { host: HOST, port, ca, cert: client.certificatePem, key: client.keyPem },
    end: () => ended(child),
  };
}

async function ended(child: ChildProcess): Promise<void> {
  const exit = once(child, 'exit');
  child.kill('SIGKILL');
  await exit;
}

/** The child: serves until it is killed, or its parent is gone. */
async function serve(): Promise<void> {
  const [credentials] = (await once(process, 'message')) as [Credentials];
  const metadata = { name: 'bare', namespace: 'default', uid: 'x'.repeat(36) };
  const data = { text: 'x'.repeat(200) };
  const answer = Buffer.from(
    JSON.stringify({ kind: 'ConfigMap', apiVersion: 'v1', metadata, data }),
  );
  const headers = { 'Content-Type': 'application/json', 'Content-Length': answer.length };
  const options = { ...credentials, requestCert: true, allowHTTP1: true };
  const server = createSecureServer(options, async (request, response) => {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    if (chunks.length > 0) JSON.parse(Buffer.concat(chunks).toString());
    response.writeHead(200, headers);
    response.end(answer);
  });
  server.listen(0, HOST, () => process.send?.((server.address() as AddressInfo).port));
  process.once('disconnect', () => process.exit());
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await serve();

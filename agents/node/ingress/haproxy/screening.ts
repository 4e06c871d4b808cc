/** Finds the ports and certificates that would make HAProxy refuse a whole configuration. */

import { createServer } from 'node:net';
import type { Certificate, Filter, Target } from '../../../common/routing/model.ts';
import type { Listener, ProxyState, SyncResult } from '../proxy-state.ts';
import { addToCrtList, dropCertificate, loadPem, PAYLOAD_BYTES_MAX } from './commands.ts';
import { CERTIFICATES, type Files, TRIAL_LIST } from './names.ts';
import type { Layout } from './render.ts';
import type { RuntimeApi } from './runtime-api.ts';

type Refused = SyncResult['refused'][number];

const TRIAL_FILE = 'trial.pem';

/**
 * Leaves out the listeners whose port another program uses. The addresses and ports in `own` are
 * not checked, since HAProxy itself listens there.
 */
export async function screenPorts(
  { addresses, listeners }: ProxyState,
  own: Pick<Layout, 'addresses' | 'ports'>,
): Promise<{ listeners: readonly Listener[]; refused: Refused[] }> {
  if (addresses.length === 0) return { listeners: [], refused: [] };
  const taken = new Set<Listener>();
  const ownPorts = new Set(own.ports);
  for (const listener of listeners) {
    for (const address of addresses) {
      if (ownPorts.has(listener.port) && own.addresses.includes(address)) continue;
      if (await isTaken(address, listener.port)) taken.add(listener);
    }
  }
  return {
    listeners: taken.size === 0 ? listeners : listeners.filter((one) => !taken.has(one)),
    refused: [...taken].map(({ socket, port }) => ({
      source: `Service/${socket.ingressService}`,
      message: `port ${socket.port} is not served: another program on the node listens at port ${port}; stop it or move it`,
    })),
  };
}

async function isTaken(host: string, port: number): Promise<boolean> {
  const server = createServer((connection) => connection.destroy());
  const code = await new Promise((resolve) => {
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code));
    server.listen({ host, port, ipv6Only: true }, () => server.close(resolve));
  });
  // An address that is on no device yet cannot be bound here. It would still conflict with a
  // listener on the wildcard address, so test that instead.
  const any = host.includes(':') ? '::' : '0.0.0.0';
  return code === 'EADDRNOTAVAIL' && host !== any ? isTaken(any, port) : code === 'EADDRINUSE';
}

/**
 * Finds out whether HAProxy accepts certificates by loading them into it. Node.js cannot tell,
 * because HAProxy has a different OpenSSL with a different security policy.
 */
export class CertificateTrials {
  /** By certificate id: the reason for a refusal, or undefined. */
  #verdicts = new Map<string, string | undefined>();

  /** Tries the certificates that are neither known nor among `loaded`; returns the refused ones. */
  async screen(listeners: readonly Listener[], api: RuntimeApi, loaded: Files): Promise<Refused[]> {
    const verdicts = new Map<string, string | undefined>();
    const refused = new Map<string, Refused>();
    let served: Set<unknown> | undefined;
    for (const { id, pem, secret } of listeners.flatMap(certificatesOf)) {
      const known = [verdicts, this.#verdicts].find((one) => one.has(id));
      if (known === undefined && served === undefined) {
        served = certificateTexts(loaded);
        await abortTransaction(api);
      }
      const reason = known || served?.has(pem) ? known?.get(id) : await whyRefused(pem, api);
      verdicts.set(id, reason);
      if (reason === undefined) continue;
      const message = `the certificate is not served, replace it: ${reason}`;
      refused.set(secret, { source: `Secret/${secret}`, message });
    }
    this.#verdicts = verdicts;
    return [...refused.values()];
  }

  /** False if the last `screen` found that HAProxy refuses the certificate. */
  isUsable({ id }: Certificate): boolean {
    return this.#verdicts.get(id) === undefined;
  }
}

const knownCertificates = new WeakMap<Listener, readonly Certificate[]>();

/** All certificates of a listener: those presented to clients, and those presented to backends. */
function certificatesOf(listener: Listener): readonly Certificate[] {
  const known = knownCertificates.get(listener);
  if (known !== undefined) return known;
  const { socket } = listener;
  const found = new Set<Certificate>();
  const visit = (parts: readonly (Target | Filter)[] = []): void => {
    for (const part of parts) {
      const certificate = 'backend' in part ? part.backend?.tls?.certificate : undefined;
      if (certificate !== undefined) found.add(certificate);
      if ('filters' in part) visit(part.filters);
    }
  };
  for (const name of socket.protocol === 'TLS' ? socket.serverNames : []) {
    if (name.mode !== 'passthrough') for (const one of name.certificates) found.add(one);
    if (name.mode !== 'https') visit(name.targets);
  }
  for (const { rules } of socket.protocol === 'TCP' ? [] : socket.hosts) {
    for (const { filters, action } of rules) {
      visit(filters);
      if (action.type === 'forward') visit(action.targets);
    }
  }
  knownCertificates.set(listener, [...found]);
  return [...found];
}

const certificateTexts = (files: Files): Set<unknown> =>
  new Set(
    [...files].flatMap(([name, content]) => (name.startsWith(CERTIFICATES) ? [content] : [])),
  );

/**
 * Aborts an open certificate transaction. HAProxy allows only one at a time, and a node process
 * that was killed may have left one open.
 */
async function abortTransaction(api: RuntimeApi): Promise<void> {
  const [, name] = /^\*(\S+)/m.exec(await api.ask('show ssl cert')) ?? [];
  if (name !== undefined) await api.ask(`abort ssl cert ${name}`);
}

/**
 * Tries a certificate, and returns why HAProxy refuses it, if it does. The certificate is added to
 * the trial crt-list, because HAProxy notices a weak key or signature only then.
 */
async function whyRefused(pem: string, api: RuntimeApi): Promise<string | undefined> {
  if (Buffer.byteLength(pem) > PAYLOAD_BYTES_MAX) {
    return `with its chain and key it is longer than ${PAYLOAD_BYTES_MAX} bytes`;
  }
  const refusal = await api.attempt([
    ...loadPem('cert', TRIAL_FILE, pem),
    addToCrtList(TRIAL_LIST, `${TRIAL_FILE} trial`),
  ]);
  if (refusal !== undefined) await abortTransaction(api);
  for (const { line } of dropCertificate(TRIAL_LIST, TRIAL_FILE)) await api.ask(line);
  return refusal && `HAProxy says "${refusal.answer}"`;
}

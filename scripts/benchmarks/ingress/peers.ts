/**
 * The backend, and the proxies to compare with. The proxies do the same work as Skein's: they
 * choose among all hosts and certificates, normalize paths, tell the backend about the client, and
 * log each request as JSON.
 */

import { availableParallelism } from 'node:os';
import { BUFFER_BYTES } from '../../../agents/node/ingress/haproxy/config.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import type { Rig } from './rig.ts';
import { BACKEND_PORTS, PATH, REWRITE, type Site } from './sites.ts';

/** A proxy under load. */
export type Contender = {
  readonly name: string;
  readonly ports: { readonly http: number; readonly https: number };
  readonly pids: readonly number[];
};

/** The version of the Traefik at `program`; throws with the remedy if there is none. */
export async function traefikVersion(program: string): Promise<string> {
  const text = await runCommand(program, ['version']).catch(() => {
    throw new Error('Traefik is missing: name it with --traefik=PATH; conda-forge has it');
  });
  return /Version:\s+(\S+)/.exec(text)?.[1] ?? '';
}

/**
 * Starts the backend: an HAProxy that answers requests itself, which costs far less than proxying.
 */
export async function startBackend(rig: Rig): Promise<void> {
  const config = `
global
  nbthread 1
  maxconn 4096
frontend backend
  mode http
  timeout client 1m
  bind ${BACKEND_PORTS.map((port) => `${rig.host.address}:${port}`).join(',')}
  http-request return status 200 content-type text/plain lf-string %fp if { path ${PATH} }
  http-request return status 418
`;
  await rig.start('backend', ['haproxy', '-db', '-f', await rig.file('backend.cfg', config)]);
}

/**
 * Starts HAProxy as an administrator would configure it for these sites. The first site has the
 * rewrite rule. Unlike Skein's HAProxy, it runs without `-dMglobal` and logs to a file.
 *
 * `buffers` chooses Skein's buffer size, which fits 32 KiB of headers, or HAProxy's smaller
 * default. The size affects speed, because HAProxy copies the whole buffer to be able to retry a
 * request.
 */
export async function startBare(
  rig: Rig,
  sites: readonly Site[],
  buffers: 'same' | 'default',
): Promise<Contender> {
  const isSame = buffers === 'same';
  const ports = isSame ? { http: 8080, https: 8443 } : { http: 8082, https: 8445 };
  const { address } = rig.host;
  const pems: string[] = [];
  for (const { name, host, keys } of sites)
    pems.push(
      `${await rig.file(`${name}.pem`, `${keys.certificatePem}\n${keys.keyPem}`)} ${host}\n`,
    );
  const hosts = sites.map(({ host, name }) => `${host} ${name}\n`).join('');
  const rewrite = `
  http-request return status 404 unless { path -m reg -i ^${REWRITE.path} }
  http-request replace-path (?i)^${REWRITE.path} ${REWRITE.target.replace('$', '\\')}`;
  const backends = sites.map(
    ({ name }, index) => `
backend ${name}${index === 0 ? rewrite : ''}
  server one ${address}:${BACKEND_PORTS[0]} check inter 1h observe layer4`,
  );
  const config = `
global
  nbthread ${Math.min(availableParallelism(), 8)}
  maxconn 4096
  ${isSame ? `tune.bufsize ${BUFFER_BYTES}` : ''}
  expose-experimental-directives
defaults
  mode http
  timeout connect 1s
  timeout client 1m
  timeout server 1m
  timeout http-request 10s
  option redispatch 1
  retry-on conn-failure empty-response
frontend sites
  bind ${address}:${ports.http}
  bind ${address}:${ports.https} ssl crt-list ${await rig.file('bare.list', pems.join(''))} alpn h2,http/1.1
  log stdout format raw local0
  log-format '{"time":"%[date,utime(%FT%TZ)]","client":"%ci","host":"%[var(txn.host),json]","method":"%HM","path":"%[var(txn.path),json]","status":%ST,"durationMs":%Ta,"responseMs":%Tr,"bytesReceived":%U,"bytesSent":%B,"connectMs":%Tc,"endpoint":"%si:%sp","retries":"%rc","termination":"%ts","source":"%b","requestId":"%ID"}'
  unique-id-format %[uuid]
  unique-id-header x-request-id
  http-request set-var(txn.host) req.hdr(host),field(1,:),lower
  http-request set-var(txn.path) path
  http-request normalize-uri percent-decode-unreserved
  http-request normalize-uri path-merge-slashes
  http-request normalize-uri path-strip-dot
  http-request normalize-uri path-strip-dotdot
  http-request set-header x-forwarded-for %[src]
  http-request set-header x-real-ip %[src]
  http-request set-header x-forwarded-proto %[ssl_fc,iif(https,http)]
  http-request set-header x-forwarded-host %[req.hdr(host)]
  http-request set-header x-forwarded-port %fp
  http-request del-header forwarded
  http-request del-header proxy
  use_backend %[var(txn.host),map_str(${await rig.file('bare.map', hosts)})]
${backends.join('')}
`;
  const file = await rig.file(`bare-${buffers}.cfg`, config);
  const pid = await rig.start(`bare-${buffers}`, ['haproxy', '-db', '-f', file]);
  const name = `bare HAProxy, ${isSame ? 'the same' : 'its default'} buffer size`;
  return { name, ports, pids: [pid] };
}

/** Traefik on the cluster's Ingresses. It adds no request id. */
export async function startTraefik(rig: Rig, program: string): Promise<Contender> {
  const ports = { http: 8081, https: 8444 };
  const replacePathRegex = { regex: `(?i)^${REWRITE.path}`, replacement: REWRITE.target };
  const middlewares = JSON.stringify({ http: { middlewares: { rewrite: { replacePathRegex } } } });
  const flags = [
    '--global.checknewversion=false',
    '--global.sendanonymoususage=false',
    `--entrypoints.web.address=${rig.host.address}:${ports.http}`,
    `--entrypoints.websecure.address=${rig.host.address}:${ports.https}`,
    '--entrypoints.websecure.http.tls=true',
    '--providers.kubernetesingress.ingressclass=skein',
    `--providers.file.filename=${await rig.file('traefik.yaml', middlewares)}`,
    '--accesslog.format=json',
  ];
  const pid = await rig.start('traefik', [program, ...flags], { KUBECONFIG: rig.lab.kubeconfig });
  return { name: `Traefik ${await traefikVersion(program)}`, ports, pids: [pid] };
}

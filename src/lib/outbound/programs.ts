/**
 * Gives another program, such as git, helm or restic, Skein's proxy, its exceptions and its CAs.
 * The program never learns the real proxy: it gets one on loopback (program-proxy.ts).
 */

import { chmod, mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeTree } from '../linux/remove-tree.ts';
import { errorOfAnswer } from './answers.ts';
import { machineAuthorities } from './machine-authorities.ts';
import { OutboundError, verdictOf } from './outbound-error.ts';
import { hostPortOf, nameOf, proxyName } from './proxy-settings.ts';
import { proxyFor, proxySettings } from './routes.ts';

/** What is known of the servers that a program calls. */
export type ProgramServers = {
  /** The first URL that the program requests. Default: unknown. */
  readonly url?: URL | undefined;
  /** True if the program needs HTTP for no other origin than that of `url`. Default false. */
  readonly isOnly?: boolean;
  /** True if `url` belongs to the cluster, and so is never proxied. Default false. */
  readonly isInCluster?: boolean;
};

/** For one run of a program. */
export type ProgramAccess = {
  /** The machine's CAs in PEM. */
  readonly authorities: string;
  /**
   * The program's variables, given the path at which it finds `authorities`. Those that it must not
   * inherit are undefined.
   */
  environment(authoritiesPath: string): NodeJS.ProcessEnv;
  /** Finds out what the program's standard error cannot tell about a failed run. */
  explain(stderr: string): Promise<ProgramFailure>;
  close(): void;
};

export type ProgramFailure = {
  /** Set if the proxy has failed, or a server could not be reached. */
  readonly outage?: OutboundError | undefined;
  /** The `host:port` of the proxy on the way to the first URL, if there is one. */
  readonly proxy?: string | undefined;
};

/** How git and Go's programs word the statuses that may be a proxy's, and not the server's. */
const PROXY_STATUS = /\b(?:40[37]|5\d\d)\b|Forbidden|Access Denied|Unavailable|Gateway/;
const PROBE_MS = 15_000;

/** Call `close` when the program has ended. Rejects with config-invalid for a bad proxy setting. */
export async function openProgramAccess(servers: ProgramServers = {}): Promise<ProgramAccess> {
  const { url, isOnly = false, isInCluster = false } = servers;
  const authorities = await machineAuthorities();
  const { httpProxy, httpsProxy } = proxySettings();
  const proxy = url && !isInCluster ? proxyFor(url) : undefined;
  const isDirect = url !== undefined && proxy === undefined;
  const local =
    (httpProxy || httpsProxy) && !(isOnly && proxy === undefined)
      ? await (await import('./program-proxy.ts')).startProgramProxy(isOnly ? url : undefined)
      : undefined;
  // This exception only saves the detour: curl ignores an entry with a port, and then the proxy on
  // loopback connects directly.
  const exception = local && isDirect ? nameOf(hostPortOf(url)) : undefined;
  return {
    authorities,
    environment: (authoritiesPath) => ({
      // curl reads only the lower case of http_proxy, and Go prefers the upper case.
      ...inBothCases('http_proxy', local?.url),
      ...inBothCases('https_proxy', local?.url),
      ...inBothCases('no_proxy', exception),
      // These may hold the real proxy's password.
      SKEIN_HTTP_PROXY: undefined,
      SKEIN_HTTPS_PROXY: undefined,
      GIT_HTTP_PROXY_AUTHMETHOD: local && 'basic',
      SSL_CERT_FILE: authoritiesPath,
      GIT_SSL_CAINFO: authoritiesPath,
      // curl 7 ignores SSL_CERT_FILE if it inherits SSL_CERT_DIR.
      CURL_CA_BUNDLE: authoritiesPath,
    }),
    async explain(stderr) {
      const isUnclear = url !== undefined && proxy !== undefined && PROXY_STATUS.test(stderr);
      const outage = local?.failure() ?? (isUnclear ? await answerOfProxy(url) : undefined);
      return { outage, proxy: proxy && proxyName(proxy) };
    },
    close: () => local?.close(),
  };
}

/** Calls `run` with the variables for a program that sees the machine's files, as any user. */
export async function withProgramAccess<T>(
  servers: ProgramServers,
  run: (env: NodeJS.ProcessEnv, access: Pick<ProgramAccess, 'explain'>) => Promise<T>,
): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'skein-authorities-'));
  let access: ProgramAccess | undefined;
  try {
    access = await openProgramAccess(servers);
    const path = join(folder, 'ca.crt');
    await writeFile(path, access.authorities);
    await Promise.all([chmod(folder, 0o755), chmod(path, 0o644)]);
    return await run(access.environment(path), access);
  } finally {
    access?.close();
    await removeTree(folder);
  }
}

/** The remedy for a certificate that a program behind `proxy` does not trust. */
export function inspectionRemedy(proxy: string): string {
  return `if the proxy ${proxy} inspects TLS, add its CA to the CAs of every machine`;
}

/**
 * The remedy for a protocol other than HTTP, which goes directly to `host`, as in Go's programs.
 * Undefined if HTTPS to that host would not be proxied either.
 */
export function unproxiedRemedy(protocol: string, host: string): string | undefined {
  const url = URL.parse(`https://${host}`);
  if (url === null || proxyFor(url) === undefined) return undefined;
  return `${protocol} does not go through the proxy, so use HTTPS or open the firewall for it`;
}

/**
 * A proxy that inspects TLS grants the tunnel, and answers inside it in the server's place. The
 * program then reports only a status. So Skein repeats the request, without credentials.
 */
async function answerOfProxy(url: URL): Promise<OutboundError | undefined> {
  const { OutboundClient } = await import('./client.ts');
  const client = new OutboundClient();
  try {
    const answer = await client.request(url, { timeoutMs: PROBE_MS });
    answer.body.destroy();
    // The server's own answers are not quoted, since a user may have named any server.
    const error = await errorOfAnswer({ ...answer, body: Buffer.alloc(0) });
    const isPage = verdictOf({ status: answer.status }) === 'refusal' && error.verdict === 'outage';
    if (isPage)
      return new OutboundError({
        ...error,
        detail: `${error.detail} with a web page, as a proxy that blocks it would`,
      });
    return undefined;
  } catch (error) {
    return error instanceof OutboundError && error.hop === 'proxy' ? error : undefined;
  } finally {
    client.close();
  }
}

function inBothCases(name: string, value: string | undefined): NodeJS.ProcessEnv {
  return { [name]: value, [name.toUpperCase()]: value };
}

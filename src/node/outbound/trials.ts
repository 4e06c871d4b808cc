/** Tries this process's proxies and outside servers, in a node or in `skein doctor` itself. */

import { readTls } from '../../../agents/node/pods/images/registries/endpoint-client.ts';
import { readRegistries } from '../../../agents/node/pods/images/registries/mirrored-pull.ts';
import { addressOf } from '../../../agents/node/pods/images/registries/registries-file.ts';
import type { OutboundTrials, ProxyReport, ServerTrial } from '../../control/outbound.ts';
import type { OutsideServer } from '../../diagnostics/outbound/outside-server.ts';
import { probeProxies } from '../../diagnostics/outbound/probe.ts';
import { PROXY_REMEDIES } from '../../diagnostics/outbound/remedies.ts';
import { tryServers } from '../../diagnostics/outbound/try-servers.ts';
import { entriesOf } from '../../lib/outbound/no-proxy.ts';
import { type ProxySettings, parseProxy, proxyName } from '../../lib/outbound/proxy-settings.ts';
import { proxySettings } from '../../lib/outbound/routes.ts';
import type { NodeConfig } from '../../settings/settings.ts';

/** Describes the proxy of this process. */
function reportProxy(): ProxyReport {
  const { httpProxy, httpsProxy, noProxy } = proxySettings();
  return {
    ...(httpProxy && { httpProxy: proxyName(parseProxy(httpProxy)) }),
    ...(httpsProxy && { httpsProxy: proxyName(parseProxy(httpsProxy)) }),
    noProxy: entriesOf(noProxy),
  };
}

/** Tries the proxies, the endpoints of registries.yaml, and `further` servers. */
export async function tryOutbound(
  { privateRegistry }: Pick<NodeConfig, 'privateRegistry'>,
  further: readonly OutsideServer[],
): Promise<OutboundTrials> {
  // The check of the runtime reports a file that cannot be read.
  const registries = await registryServers(privateRegistry).catch(() => []);
  const trials = await Promise.all([
    tryProxies(proxySettings()),
    tryServers([...registries, ...further]),
  ]);
  return { ...reportProxy(), trials: trials.flat() };
}

async function tryProxies(settings: ProxySettings): Promise<ServerTrial[]> {
  const { working, failures } = await probeProxies(settings);
  return [
    ...working.map((name) => ({ title: 'proxy', detail: `${name} answers` })),
    ...failures.map(({ message, reason }) => ({
      title: 'proxy',
      detail: message,
      remedy: PROXY_REMEDIES[reason],
    })),
  ];
}

/** The mirrors, and the registries that have a configuration and no mirror. */
async function registryServers(path: string): Promise<OutsideServer[]> {
  const { mirrors, configs } = await readRegistries(path);
  const unmirrored = [...configs.keys()].filter((host) => host !== '*' && !mirrors.has(host));
  const endpoints = [...mirrors.values()].flatMap((mirror) => mirror.endpoints);
  const own = unmirrored
    .filter((host) => !endpoints.some((one) => one.host === host || one.url.host === host))
    .map((host) => addressOf(host, 'configs'));
  return Promise.all(
    [...endpoints, ...own].map(async ({ url, host }) => {
      const { tls } = configs.get(host) ?? configs.get(url.host) ?? configs.get('*') ?? {};
      return { title: path, url, tls: await readTls(tls) };
    }),
  );
}

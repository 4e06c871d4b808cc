/** Compares Skein's proxy with Docker's, and with the settings. The evaluations are pure. */

import { dockerInfo } from '../../../agents/node/pods/runtime/docker/containerd-store.ts';
import type { ProxyReport } from '../../control/outbound.ts';
import { dockerAt } from '../../lib/docker-client.ts';
import { entriesOf } from '../../lib/outbound/no-proxy.ts';
import { parseProxy, proxyName } from '../../lib/outbound/proxy-settings.ts';
import type { ProxyConfig } from '../../settings/proxy-settings.ts';
import { flagOf } from '../../settings/settings.ts';
import { type Finding, warning } from './finding.ts';

/** The fields of Docker's `/info`. */
type DockerProxy = Partial<Record<'HttpProxy' | 'HttpsProxy' | 'NoProxy', string>>;

const DEADLINE_MS = 10_000;
const SCHEMES = [
  { key: 'httpsProxy', field: 'HttpsProxy', setting: 'https-proxy' },
  { key: 'httpProxy', field: 'HttpProxy', setting: 'http-proxy' },
] as const;
const IN_DOCKER =
  'for Docker, as variables in upper case with "systemctl edit docker", and restart Docker';

/** Never rejects. The check `docker` reports a daemon that does not answer. */
export async function checkDockerProxy(socket: string, own: ProxyReport): Promise<Finding[]> {
  const signal = AbortSignal.timeout(DEADLINE_MS);
  const info = await dockerInfo(dockerAt(socket), signal).catch(() => undefined);
  return info === undefined ? [] : evaluateDockerProxy(info as DockerProxy, own);
}

/** Compares hosts and ports only, because Docker hides its user and password. */
export function evaluateDockerProxy(docker: DockerProxy, own: ProxyReport): Finding[] {
  const differing = SCHEMES.filter(({ key, field }) => nameOf(docker[field]) !== own[key]);
  if (differing.length > 0) {
    const details = differing.map(
      ({ key, field, setting }) =>
        `${setting} is ${nameOf(docker[field]) ?? 'not set'} in Docker, and ${own[key] ?? 'not set'} in Skein`,
    );
    const keys = differing.map(({ setting }) => setting).join(' and ');
    const remedy = differing.every(({ key }) => own[key] === undefined)
      ? `if this network needs the proxy, set ${keys} in config.yaml too, and restart Skein`
      : `set the same ${keys} ${IN_DOCKER}`;
    return [warning(`Docker's proxy differs from Skein's: ${details.join(', ')}`, remedy)];
  }
  if (own.httpProxy === undefined && own.httpsProxy === undefined) return [];
  // Docker's list may be longer, since it has to name the nodes and loopback itself.
  const exceptions = entriesOf(docker.NoProxy);
  const missing = own.noProxy.filter((entry) => !exceptions.includes(entry)).join(',');
  if (missing === '') return [{ level: 'ok', detail: 'Docker has the same proxy' }];
  const problem = `Docker's proxy differs from Skein's: its no-proxy lacks ${missing}`;
  return [warning(problem, `add that to no-proxy ${IN_DOCKER}`)];
}

/** Warns of a setting that was changed after the node had started. */
export function evaluateRunningProxy(config: ProxyConfig, running: ProxyReport): Finding[] {
  const changed = [
    ...SCHEMES.map(({ key }) => key).filter(
      (key) => config[key] !== undefined && nameOf(config[key]) !== running[key],
    ),
    ...(config.noProxy !== undefined && config.noProxy !== running.noProxy.join(',')
      ? (['noProxy'] as const)
      : []),
  ];
  return changed.map((key) =>
    warning(`the running node has another ${flagOf(key)}, and is tried with that`, 'restart Skein'),
  );
}

function nameOf(text: string | undefined): string | undefined {
  try {
    return text ? proxyName(parseProxy(text)) : undefined;
  } catch {
    // The text is not quoted, since it may hold a password.
    return 'invalid';
  }
}

/** Compares Skein's proxy with the runtime's, and with the settings. The evaluations are pure. */

import { readFile } from 'node:fs/promises';
import type { RuntimeName } from '../../../agents/node/pods/ports.ts';
import { describeDocker } from '../../../agents/node/pods/runtime/daemon-queries.ts';
import type { RuntimeChoice } from '../../../agents/node/pods/runtime/open-runtime.ts';
import type { ProxyReport } from '../../control/outbound.ts';
import { findListener } from '../../lib/linux/socket-owner.ts';
import { entriesOf } from '../../lib/outbound/no-proxy.ts';
import { parseProxy, proxyName } from '../../lib/outbound/proxy-settings.ts';
import type { ProxyConfig } from '../../settings/proxy-settings.ts';
import { RUNTIME_TITLES } from '../../settings/runtime-settings.ts';
import { flagOf } from '../../settings/settings.ts';
import { type Finding, warning } from './finding.ts';

/** Named as the fields of Docker's `/info`. */
type RuntimeProxy = Partial<Record<'HttpProxy' | 'HttpsProxy' | 'NoProxy', string>>;

const DEADLINE_MS = 10_000;
const SCHEMES = [
  { key: 'httpsProxy', field: 'HttpsProxy', setting: 'https-proxy' },
  { key: 'httpProxy', field: 'HttpProxy', setting: 'http-proxy' },
] as const;

/** Never rejects. The check of the runtime reports a daemon that does not answer. */
export async function checkRuntimeProxy(
  { name, socketPath }: RuntimeChoice,
  own: ProxyReport,
): Promise<Finding[]> {
  const read = name === 'docker' ? dockerProxy : containerdProxy;
  const proxy = await read(socketPath).catch(() => undefined);
  return proxy === undefined ? [] : evaluateRuntimeProxy(name, proxy, own);
}

async function dockerProxy(socketPath: string): Promise<RuntimeProxy> {
  return (await describeDocker(socketPath, AbortSignal.timeout(DEADLINE_MS))).info as RuntimeProxy;
}

/** containerd does not tell its proxy, which it takes from the variables of its process. */
async function containerdProxy(socketPath: string): Promise<RuntimeProxy | undefined> {
  const proc = await findListener('containerd', socketPath);
  if (proc === undefined) return undefined;
  const lines = (await readFile(`${proc}/environ`, 'utf8')).split('\0');
  const variables = Object.fromEntries(lines.map((line) => line.split(/=(.*)/s, 2)));
  const of = (name: string): string => variables[name] || variables[name.toLowerCase()] || '';
  return { HttpProxy: of('HTTP_PROXY'), HttpsProxy: of('HTTPS_PROXY'), NoProxy: of('NO_PROXY') };
}

/** Compares hosts and ports only, because Docker hides its user and password. */
export function evaluateRuntimeProxy(
  name: RuntimeName,
  proxy: RuntimeProxy,
  own: ProxyReport,
): Finding[] {
  const title = RUNTIME_TITLES[name];
  const inRuntime = `for ${title}, as variables in upper case with "systemctl edit ${name}", and restart ${title}`;
  const differing = SCHEMES.filter(({ key, field }) => nameOf(proxy[field]) !== own[key]);
  if (differing.length > 0) {
    const details = differing.map(
      ({ key, field, setting }) =>
        `${setting} is ${nameOf(proxy[field]) ?? 'not set'} in ${title}, and ${own[key] ?? 'not set'} in Skein`,
    );
    const keys = differing.map(({ setting }) => setting).join(' and ');
    const remedy = differing.every(({ key }) => own[key] === undefined)
      ? `if this network needs the proxy, set ${keys} in config.yaml too, and restart Skein`
      : `set the same ${keys} ${inRuntime}`;
    return [warning(`${title}'s proxy differs from Skein's: ${details.join(', ')}`, remedy)];
  }
  if (own.httpProxy === undefined && own.httpsProxy === undefined) return [];
  // The runtime's list may be longer, since it has to name the nodes and loopback itself.
  const exceptions = entriesOf(proxy.NoProxy);
  const missing = own.noProxy.filter((entry) => !exceptions.includes(entry)).join(',');
  if (missing === '') return [{ level: 'ok', detail: `${title} has the same proxy` }];
  const problem = `${title}'s proxy differs from Skein's: its no-proxy lacks ${missing}`;
  return [warning(problem, `add that to no-proxy ${inRuntime}`)];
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
    warning(
      `the running node has another ${flagOf(key)} than the settings, and these checks use the running node's value`,
      'restart Skein',
    ),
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

/**
 * Chooses the proxy for a destination. The way out of the network is a property of the machine, so
 * the settings belong to the whole process, like the variables that they replace.
 */

import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { hasCode } from '../errors.ts';
import { directMatcherOf, entriesOf } from './no-proxy.ts';
import { hostPortOf, type ProxySettings, parseProxy, proxySettingsIn } from './proxy-settings.ts';

const SETTINGS_KEY = 'skein.proxy-settings';

let clusterDestinations: () => readonly string[] = () => [];
/** The matcher of the latest entries, which in a large cluster name thousands of nodes. */
let latest: { key: string; isDirect: ReturnType<typeof directMatcherOf> } | undefined;

/**
 * Replaces the proxy variables for this thread, and for the threads that it starts afterwards.
 * With undefined, the variables apply again.
 */
export function useProxySettings(settings: ProxySettings | undefined): void {
  setEnvironmentData(SETTINGS_KEY, settings);
}

export function proxySettings(): ProxySettings {
  const given = getEnvironmentData(SETTINGS_KEY) as ProxySettings | undefined;
  return given ?? proxySettingsIn(process.env);
}

/**
 * Gives this thread the cluster's own addresses and names, as entries of NO_PROXY. A name without a
 * leading dot matches only itself: a node called `dev` does not exempt all of `.dev`. `entries` is
 * called for each request that could use a proxy.
 */
export function useClusterDestinations(entries: () => readonly string[]): void {
  clusterDestinations = entries;
}

/**
 * Returns the proxy for `url`, or undefined if its server is reached directly. As in Go, a variable
 * that is no proxy's address is ignored; a starting node warns of such a variable.
 */
export function proxyFor(url: URL): URL | undefined {
  const { httpProxy, httpsProxy, noProxy } = proxySettings();
  const text = ['https:', 'wss:'].includes(url.protocol) ? httpsProxy : httpProxy;
  if (!text) return undefined;
  const cluster = clusterDestinations();
  const key = `${noProxy}\n${cluster.join()}`;
  if (latest?.key !== key) latest = { key, isDirect: directMatcherOf(entriesOf(noProxy), cluster) };
  if (latest.isDirect(hostPortOf(url))) return undefined;
  try {
    return parseProxy(text);
  } catch (error) {
    if (hasCode(error, 'config-invalid')) return undefined;
    throw error;
  }
}

/** Reads the ConfigMaps kube-dns, coredns and coredns-custom. Pure. */

import { decodeText } from '../../../src/lib/decode-text.ts';
import { isRecord } from '../../../src/lib/is-record.ts';
import { jsonOrUndefined } from '../../../src/lib/json-or-undefined.ts';
import {
  addForward,
  type ConfigData,
  type ConfigMapName,
  type Context,
  type CustomConfig,
  ignore,
} from './config-reading.ts';
import { readPlugins } from './plugins.ts';
import { serverBlocks } from './server-blocks.ts';
import { TTL_SECONDS } from './unbound-config.ts';

/** The size limit of one ConfigMap's data, which is parsed in a single turn of the event loop. */
const CHARACTERS_MAX = 128 * 1024;
/** As in the Corefiles of kubeadm and k3s. */
const CACHE_SECONDS = 30;

/** Never throws: an invalid or unsupported part becomes a warning, and the rest applies. */
export function readCustomConfig(
  dataOf: (name: ConfigMapName) => ConfigData | undefined,
  domain: string,
): CustomConfig {
  const config: CustomConfig = {
    forwards: new Map(),
    sequentialZones: new Set(),
    records: [],
    cacheSeconds: CACHE_SECONDS,
    ttlSeconds: TTL_SECONDS,
    warnings: [],
  };
  const open = (configMap: ConfigMapName): Context => {
    const context = { config, domain, configMap, data: {} };
    const entries = Object.entries(dataOf(configMap) ?? {});
    if (entries.reduce((sum, [, text]) => sum + text.length, 0) > CHARACTERS_MAX) {
      ignore(context, `data is larger than ${CHARACTERS_MAX} characters`);
      return context;
    }
    const data = Object.fromEntries(entries.map(([key, text]) => [key, decodeText(text)]));
    return { ...context, data };
  };
  readKubeDns(open('kube-dns'));
  readPlugins(serverBlocks(open('coredns'), open('coredns-custom')));
  return config;
}

function readKubeDns(outer: Context): void {
  for (const [key, text] of Object.entries(outer.data)) {
    const context = { ...outer, place: key };
    const value = jsonOrUndefined(text);
    if (key === 'upstreamNameservers') addForward(context, '.', value);
    else if (key !== 'stubDomains')
      ignore(context, 'only stubDomains and upstreamNameservers are read');
    else if (!isRecord(value)) {
      ignore(context, 'expected JSON like {"corp.example": ["10.0.0.1"]}');
    } else for (const [zone, servers] of Object.entries(value)) addForward(context, zone, servers);
  }
}

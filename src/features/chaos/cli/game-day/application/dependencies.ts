/** Finds the Services that a workload's configuration names. Secrets are not read. */

import type { ApiClient } from '../../../../../cli/api/client.ts';
import type { ConfigMap, PodSpec, Service } from '../../../../../resources/generated/kinds.ts';
import { type Inventory, ifAllowed, type Workload } from './workloads.ts';

/**
 * At most this many ConfigMaps, and this many Services of other namespaces, are read. Each costs an
 * API request.
 */
const READS_MAX = 20;
const HOST = /(?<![\w.-])[a-z0-9][a-z0-9-]*(?:\.[a-z0-9-]+)*(?![\w-])/g;
const LINK_VARIABLE = /\b([A-Z][A-Z0-9_]*)_SERVICE_HOST\b/g;

/**
 * Returns the Services that the configuration names, in order, without the workload's own Services.
 */
export async function readDependencies(
  api: ApiClient,
  workload: Workload,
  { services }: Inventory,
): Promise<Service[]> {
  const { namespace, template } = workload;
  const read = <T>(inNamespace: string, plural: string, name: string) =>
    ifAllowed(
      api.get<T>(`/api/v1/namespaces/${inNamespace}/${plural}/${encodeURIComponent(name)}`),
    );
  const texts = textsOf(template.spec);
  for (const [name, keys] of [...configMapsOf(template.spec)].slice(0, READS_MAX)) {
    const { data = {} } = (await read<ConfigMap>(namespace, 'configmaps', name)) ?? {};
    texts.push(...(keys ?? Object.keys(data)).flatMap((key) => data[key] ?? []));
  }
  const found = new Set<Service | undefined>();
  const foreign = new Map<string, Service | undefined>();
  for (const [name, inNamespace] of servicesNamedIn(texts.join('\n'), namespace)) {
    const key = `${inNamespace}/${name}`;
    if (inNamespace === namespace)
      found.add(services.find(({ metadata }) => metadata.name === name));
    else if (!foreign.has(key) && foreign.size < READS_MAX) {
      foreign.set(key, await read<Service>(inNamespace, 'services', name));
    }
  }
  return [...found, ...foreign.values()]
    .filter((one) => one !== undefined)
    .filter((one) => !workload.services.includes(one));
}

/** The name and namespace of the Service that a host stands for in `namespace`, if it can be one. */
export function serviceOfHost(host: string, namespace: string): [string, string] | undefined {
  const labels = host.split('.');
  // The host of a StatefulSet's pod starts with the pod's name, so count back from `svc`.
  const at = labels.indexOf('svc');
  const [name, inNamespace = namespace] = at >= 2 ? labels.slice(at - 2, at) : labels;
  return name && (at >= 2 || labels.length <= 2) ? [name, inNamespace] : undefined;
}

function* servicesNamedIn(text: string, namespace: string): Generator<[string, string]> {
  for (const { 0: host, index } of text.matchAll(HOST)) {
    const [, second = ''] = host.split('.');
    // A host such as `db-0.db` names a StatefulSet's pod, followed by its Service.
    if (/^[^.]+-\d+\./.test(host)) yield [second, namespace];
    const named = serviceOfHost(host, namespace);
    if (named === undefined) continue;
    // Any word with a dot, such as `index.html`, looks like `service.namespace` and would cost a
    // request. So a host in another namespace must have `.svc`, follow `//` or `@`, or have a port.
    const end = index + host.length;
    const isAddress =
      /(\/\/|@)$/.test(text.slice(Math.max(0, index - 2), index)) ||
      /^:\d/.test(text.slice(end, end + 2));
    if (named[1] === namespace || host.includes('.svc') || (isAddress && /^[a-z]/.test(host)))
      yield named;
  }
  for (const [, prefix = ''] of text.matchAll(LINK_VARIABLE)) {
    yield [prefix.toLowerCase().replaceAll('_', '-'), namespace];
  }
}

function textsOf({ containers, initContainers = [] }: PodSpec): string[] {
  return [...containers, ...initContainers].flatMap(({ env = [], command = [], args = [] }) => [
    ...env.flatMap(({ value }) => value ?? []),
    ...command,
    ...args,
  ]);
}

/** The keys that the pod uses, by ConfigMap name. Undefined means all keys. */
function configMapsOf(spec: PodSpec): Map<string, string[] | undefined> {
  const containers = [...spec.containers, ...(spec.initContainers ?? [])];
  const used = new Map<string, string[] | undefined>();
  for (const { valueFrom } of containers.flatMap(({ env = [] }) => env)) {
    const { name, key } = valueFrom?.configMapKeyRef ?? {};
    if (name && key) used.set(name, [...(used.get(name) ?? []), key]);
  }
  const whole = [
    ...containers.flatMap(({ envFrom = [] }) => envFrom.map(({ configMapRef }) => configMapRef)),
    ...(spec.volumes ?? []).flatMap(({ configMap, projected }) => [
      configMap,
      ...(projected?.sources ?? []).map((source) => source.configMap),
    ]),
  ];
  for (const reference of whole) if (reference?.name) used.set(reference.name, undefined);
  return used;
}

/**
 * Lists every metric that a node serves. The metrics in the registry are read from their
 * definitions. Other metrics exist only as rendered text, so those pages are rendered here for a
 * sample pod and a sample backend, and then parsed.
 */

import { metricsText as ingressText } from '../../agents/node/ingress/haproxy/statistics.ts';
import { cadvisorMetrics } from '../../src/api/kubelet/pages/cadvisor-metrics.ts';
import { kubeletMetrics } from '../../src/api/kubelet/pages/kubelet-metrics.ts';
import { resourceMetrics } from '../../src/api/kubelet/pages/resource-metrics.ts';
import { familyName, RESOURCES } from '../../src/api/state-metrics/page.ts';
import { loadForReplica } from '../../src/extension/load.ts';
import { FEATURES } from '../../src/features/index.ts';
import { atOnce } from '../../src/lib/event-loop/time-budget.ts';
import type { Metric } from '../../src/lib/instruments.ts';
import type { PersistentVolumeClaim, Pod } from '../../src/resources/generated/kinds.ts';
import { detailsOf, USAGE } from '../../test/api/kubelet/figures.ts';
import { blocks, code, item, sentence } from './markdown.ts';
import { definedMetrics } from './metric-constants.ts';

const OF_FEATURES = await (await loadForReplica(FEATURES)).stateResources();

/** The heading of each section, and the names that belong there. */
const SECTIONS: readonly (readonly [string, RegExp])[] = [
  ["Skein's own", /^skein_/],
  ['API server', /^(apiserver|aggregator)_/],
  ['Controllers', /^(workqueue|leader_election)_/],
  ['Scheduler', /^scheduler_/],
  ['Service proxy', /^kubeproxy_/],
  ['Kubelet', /^(kubelet|storage_operation|volume_manager|prober)_/],
  ['The process', /^(process|nodejs|rest_client|kubernetes)_/],
];

const POD = {
  metadata: { namespace: 'default', name: 'one', uid: 'uid' },
  spec: { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
  status: { containerStatuses: [{ name: 'app', state: { running: { startedAt: '2025' } } }] },
} as Pod;
const CLAIM = {
  metadata: { namespace: 'default', name: 'data' },
  spec: { volumeName: 'pv-1' },
} as PersistentVolumeClaim;
const BACKEND = { key: '', namespace: 'default', service: 'one', port: 80, serverOptions: '' };

/** The generated part of metrics.md. Throws if a metric fits no section. */
export async function metricsText(): Promise<string> {
  const details = detailsOf('uid');
  const statistics = { proxies: '# pxname\none', info: '', reloads: 0 };
  const slot = { name: 'one', profile: '', addresses: [], owner: BACKEND };
  const all = [
    ...(await definedMetrics()),
    ...metricsOf(kubeletMetrics('', details, { pods: [POD], claims: [CLAIM] })),
    ...metricsOf(atOnce(ingressText(statistics, [slot]))),
  ];
  const stray = all.find(({ name }) => !SECTIONS.some(([, names]) => names.test(name)));
  if (stray) throw new Error(`${stray.name} needs a section in ${import.meta.filename}`);
  return blocks(
    ...SECTIONS.map(([heading, names]) =>
      section(
        heading,
        all.filter(({ name }) => names.test(name)),
      ),
    ),
    section('Containers (`/metrics/cadvisor`)', metricsOf(cadvisorMetrics(details))),
    section('Usage (`/metrics/resource`)', metricsOf(resourceMetrics(USAGE, [POD]))),
    '## Objects (`/state-metrics`)',
    [...RESOURCES, ...OF_FEATURES]
      .map(({ plural, name, families }) => {
        const suffixes = [...Object.keys(families), 'labels'].sort();
        return item(`${plural}: ${suffixes.map((one) => code(familyName(name, one))).join(', ')}`);
      })
      .sort()
      .join('\n'),
  );
}

/** If two metrics have the same name, only the first is listed. */
function section(heading: string, metrics: readonly Metric[]): string {
  const names = [...new Set(metrics.map(({ name }) => name))].sort();
  const items = names.map((name) => {
    const { type, help, labels = [] } = metrics.find((one) => one.name === name) as Metric;
    const by = labels.length === 0 ? '' : ` by ${labels.map(code).join(', ')}`;
    return item(`${code(name)} (${type}${by}): ${sentence(help)}`);
  });
  return blocks(`## ${heading}`, items.join('\n'));
}

/** The metrics of a page in the text format, with the labels that its samples have. */
function metricsOf(page: string): Metric[] {
  const families = page.matchAll(/^# HELP (\w+) (.*)\n# TYPE \1 (\w+)\n((?:\w.*\n)*)/gm);
  return [...families].map(([, name = '', help = '', type, samples = '']) => {
    const labels = [...new Set(samples.match(/(?<=[{,])\w+(?==")/g))];
    return { name, help, type: type as Metric['type'], labels };
  });
}

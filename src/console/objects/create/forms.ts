/** The forms of the create page: their fields, and the objects that their values stand for. */

import type { Fields } from '../common/values.ts';

/** By the name of the field. A checkbox is `true` or empty. */
export type Values = Readonly<Record<string, string>>;

export type FormField = {
  readonly name: string;
  readonly label: string;
  /** Default: one line of text. */
  readonly type?: 'number' | 'lines' | 'checkbox' | readonly string[];
  readonly required?: boolean;
  readonly hint?: string;
  /** The name of a checkbox. This field is shown only while that checkbox is checked. */
  readonly shownIf?: string;
};

export type Form = {
  /** The kind of the first object. */
  readonly kind: string;
  readonly label: string;
  readonly fields: readonly FormField[];
  readonly initial?: Values;
  /**
   * Builds the objects. For input that it cannot parse, throws an Error that names the field and
   * the remedy. All other validation is left to the API.
   */
  build(values: Values): Fields[];
};

const NAME: FormField = { name: 'name', label: 'Name', required: true };
const NAMED = [NAME, { name: 'namespace', label: 'Namespace', required: true }];
const ENTRIES = { type: 'lines', hint: 'One NAME=value per line.' } as const;
const DATA = [...NAMED, { name: 'data', label: 'Data', ...ENTRIES }];

const APPLICATION: readonly FormField[] = [
  ...NAMED,
  { name: 'image', label: 'Image', required: true, hint: 'Such as nginx:1.29' },
  { name: 'replicas', label: 'Replicas', type: 'number', required: true },
  { name: 'ports', label: 'Ports', hint: 'Such as 8080, 53/UDP' },
  { name: 'env', label: 'Environment', ...ENTRIES },
  { name: 'cpu', label: 'CPU request', hint: 'Such as 100m' },
  { name: 'memory', label: 'Memory request', hint: 'Such as 128Mi' },
  { name: 'memoryLimit', label: 'Memory limit', hint: 'Such as 256Mi' },
  { name: 'service', label: 'Add a Service for the ports', type: 'checkbox' },
  {
    name: 'type',
    label: 'Service type',
    type: ['ClusterIP', 'NodePort', 'LoadBalancer'],
    shownIf: 'service',
  },
  {
    name: 'host',
    label: 'Ingress host',
    hint: 'Adds an Ingress to the first port. Such as shop.example.com',
    shownIf: 'service',
  },
];

export const FORMS: readonly [Form, ...Form[]] = [
  {
    kind: 'Deployment',
    label: 'Application',
    fields: APPLICATION,
    initial: { replicas: '1', type: 'ClusterIP' },
    build: application,
  },
  {
    kind: 'Namespace',
    label: 'Namespace',
    fields: [NAME],
    build: ({ name = '' }) => [head('v1', 'Namespace', { name })],
  },
  {
    kind: 'ConfigMap',
    label: 'ConfigMap',
    fields: DATA,
    build: (values) => [{ ...head('v1', 'ConfigMap', values), data: dataOf(values) }],
  },
  {
    kind: 'Secret',
    label: 'Secret',
    fields: DATA,
    build: (values) => [{ ...head('v1', 'Secret', values), stringData: dataOf(values) }],
  },
  {
    kind: 'PersistentVolumeClaim',
    label: 'Volume claim',
    fields: [
      ...NAMED,
      { name: 'size', label: 'Size', required: true },
      {
        name: 'mode',
        label: 'Access mode',
        type: ['ReadWriteOnce', 'ReadWriteOncePod', 'ReadOnlyMany', 'ReadWriteMany'],
      },
      { name: 'class', label: 'Storage class', hint: 'Empty for the default class.' },
    ],
    initial: { size: '1Gi', mode: 'ReadWriteOnce' },
    build: (values) => {
      const resources = { requests: { storage: values['size'] } };
      const named = filled({ storageClassName: values['class'] });
      const spec = { accessModes: [values['mode']], resources, ...named };
      return [{ ...head('v1', 'PersistentVolumeClaim', values), spec }];
    },
  },
];

function head(apiVersion: string, kind: string, { name = '', namespace }: Values) {
  return { apiVersion, kind, metadata: { name: name.trim(), ...filled({ namespace }) } };
}

function application(values: Values): Fields[] {
  const { image = '', replicas, cpu, memory, memoryLimit, service, type, host } = values;
  const name = values['name']?.trim() ?? '';
  const labels = { app: name };
  const ports = portsOf(values['ports'] ?? '');
  const container = filled({
    ports: ports.map(({ port, protocol }) => ({ containerPort: port, protocol })),
    env: entriesOf('Environment', values['env']).map(([key, value]) => ({ name: key, value })),
    resources: filled({
      requests: filled({ cpu, memory }),
      limits: filled({ memory: memoryLimit }),
    }),
  });
  const containers = [{ name: name.replaceAll('.', '-'), image: image.trim(), ...container }];
  const template = { metadata: { labels }, spec: { containers } };
  const spec = { replicas: Number(replicas), selector: { matchLabels: labels }, template };
  const objects: Fields[] = [{ ...head('apps/v1', 'Deployment', values), spec }];
  if (!service) return objects;
  if (ports[0] === undefined) throw new Error('Ports: a Service needs at least one.');
  const named = ports.map((one) => ({ name: `${one.protocol.toLowerCase()}-${one.port}`, ...one }));
  objects.push({
    ...head('v1', 'Service', values),
    spec: { type, selector: labels, ports: named },
  });
  if (!host?.trim()) return objects;
  const backend = { service: { name, port: { number: ports[0].port } } };
  const rules = [
    { host: host.trim(), http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } },
  ];
  return [...objects, { ...head('networking.k8s.io/v1', 'Ingress', values), spec: { rules } }];
}

function portsOf(text: string): { port: number; protocol: string }[] {
  return (text.match(/[^\s,]+/g) ?? []).map((word) => {
    const [, port, protocol = 'TCP'] =
      /^(\d+)(?:\/(TCP|UDP|SCTP))?$/.exec(word.toUpperCase()) ?? [];
    if (port === undefined) throw new Error(`Ports: "${word}" is no port. Write 8080 or 53/UDP.`);
    return { port: Number(port), protocol };
  });
}

function entriesOf(label: string, text = ''): [string, string][] {
  const entries = new Map<string, string>();
  for (const [index, line] of text.split('\n').entries()) {
    if (line.trim() === '') continue;
    const name = line.slice(0, Math.max(line.indexOf('='), 0)).trim();
    if (name === '') throw new Error(`${label}: write line ${index + 1} as NAME=value.`);
    if (entries.has(name)) throw new Error(`${label}: ${name} is given twice.`);
    entries.set(name, line.slice(line.indexOf('=') + 1));
  }
  return [...entries];
}

function dataOf(values: Values): Fields {
  return Object.fromEntries(entriesOf('Data', values['data']));
}

/** The fields that are not empty, with strings trimmed. */
function filled(fields: Record<string, string | object | undefined>): Fields {
  return Object.fromEntries(
    Object.entries(fields)
      .map(([name, value]) => [name, typeof value === 'string' ? value.trim() : value] as const)
      .filter(([, value]) => Object.keys(value ?? {}).length > 0),
  );
}

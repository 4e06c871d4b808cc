/** The text that the editor starts with for a kind. */

import type { Kind } from '../../api/types.ts';
import { type Fields, groupKindOf } from '../common/values.ts';
import type { KindSchema, Path } from '../editor/schema.ts';

/** Limits the recursion, because a required field may refer to its own type. */
const DEPTH_MAX = 8;
const EMPTY: Readonly<Record<string, unknown>> = { integer: 0, number: 0, boolean: false };

const labels = { app: 'example' };
const containers = [{ name: 'main', image: '' }];
const workload = {
  selector: { matchLabels: labels },
  template: { metadata: { labels }, spec: { containers } },
};
const job = { template: { spec: { restartPolicy: 'Never', containers } } };
const backend = { service: { name: '', port: { number: 80 } } };

/** Fixed bodies for kinds whose required fields alone would not make a useful object. */
const BODIES: Readonly<Record<string, Fields>> = {
  Pod: { spec: { containers } },
  Service: { spec: { selector: labels, ports: [{ port: 80, targetPort: 8080 }] } },
  ConfigMap: { data: { key: 'value' } },
  Secret: { stringData: { key: 'value' } },
  PersistentVolumeClaim: {
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  },
  'Deployment.apps': { spec: { replicas: 1, ...workload } },
  'StatefulSet.apps': { spec: { replicas: 1, ...workload } },
  'DaemonSet.apps': { spec: workload },
  'Job.batch': { spec: job },
  'CronJob.batch': { spec: { schedule: '0 * * * *', jobTemplate: { spec: job } } },
  'Ingress.networking.k8s.io': {
    spec: { rules: [{ host: '', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }] },
  },
};

/** An object of the kind with its required fields, for the user to fill in. */
export function skeletonOf(kind: Kind, schema: KindSchema, namespace: string): Fields {
  const metadata = { name: 'example', ...(kind.namespaced && { namespace }) };
  const head = { apiVersion: kind.apiVersion, kind: kind.kind, metadata };
  const body = BODIES[groupKindOf(kind)] ?? {
    ...(blankAt(schema, []) as Fields),
    ...(schema.at(['spec']) && { spec: blankAt(schema, ['spec']) }),
  };
  // Assign `head` twice, so that its fields come first and also replace a blank `metadata`.
  return Object.assign({ ...head }, body, head);
}

function blankAt(schema: KindSchema, path: Path): unknown {
  const {
    type = path.length === 0 ? 'object' : '',
    required = [],
    ...rest
  } = schema.at(path) ?? {};
  if (path.length > DEPTH_MAX) return null;
  if (type === 'array') return [blankAt(schema, [...path, 0])];
  if (type !== 'object') return rest.enum?.[0] ?? EMPTY[type] ?? '';
  return Object.fromEntries(required.map((name) => [name, blankAt(schema, [...path, name])]));
}

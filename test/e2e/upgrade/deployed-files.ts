/** The manifests, charts and folders that are deployed before and after an upgrade. */

import type { Changes } from '../../features/git/support/test-repository.ts';

/** Returns the text of a YAML file as SOPS encrypts it. `fields` matches the secret keys. */
export type Encrypt = (text: string, fields: string) => Promise<string>;

export const NAMESPACE = 'shop';
export const IMAGE = 'shop:1';
export const PASSWORD = 'correct-horse-battery';
/** Every workload sets this `revisionHistoryLimit`, whose drift and repair restart no pod. */
export const HISTORY_LIMIT = 3;
const IGNORED = {
  comparePatches: [
    { apiVersion: 'apps/v1', kind: 'Deployment', jsonPointers: ['/spec/revisionHistoryLimit'] },
  ],
};

const metadataOf = (name: string) => ({ name, namespace: NAMESPACE });

export const yamlOf = (...objects: readonly object[]): string =>
  objects.map((object) => `---\n${JSON.stringify(object, undefined, 2)}\n`).join('');

export function configMap(name: string, text: string): object {
  return { apiVersion: 'v1', kind: 'ConfigMap', metadata: metadataOf(name), data: { text } };
}

/** A Deployment with one pod. `container` has further fields of its container. */
export function workload(name: string, container: object = {}): object {
  const labels = { app: name };
  const containers = [{ name: 'main', image: IMAGE, command: ['sleep', '3600'], ...container }];
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { ...metadataOf(name), labels },
    spec: {
      revisionHistoryLimit: HISTORY_LIMIT,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { terminationGracePeriodSeconds: 0, containers } },
    },
  };
}

/** A kustomization for the manifests folder, whose pod template names a generated ConfigMap. */
export const KUSTOMIZATION = {
  'workload.yaml': yamlOf(workload('kustomized', { envFrom: [{ configMapRef: { name: 'env' } }] })),
  'kustomization.yaml': yamlOf({
    namespace: NAMESPACE,
    resources: ['workload.yaml'],
    configMapGenerator: [{ name: 'env', literals: ['CURRENCY=EUR'] }],
  }),
};

/** The first commit. A cluster deploys `local/` to itself, and a hub `sites/` to its site. */
export async function firstCommit(encrypt: Encrypt): Promise<Changes> {
  const values = await encrypt(yamlOf({ password: PASSWORD }), 'password');
  return {
    'local/app/api.yaml': yamlOf(workload('api'), hook('migrate-api')),
    ...chart('local/chart', 'vault'),
    'local/chart/values.yaml': values,
    'local/chart/fleet.yaml': yamlOf({ name: 'vault' }),
    'sites/till/fleet.yaml': settings('till'),
    'sites/till/till.yaml': yamlOf(workload('till'), hook('migrate-till')),
    'sites/till/secret.yaml': await encrypt(yamlOf(secret('till')), 'stringData'),
    'sites/motd/fleet.yaml': settings('motd'),
    'sites/motd/motd.yaml': yamlOf(configMap('motd', 'old')),
  };
}

/** A chart with a secret value and an ignored field. It waits for a Bundle with `tier: base`. */
export async function dependentFolder(encrypt: Encrypt): Promise<Changes> {
  const fleetYaml = settings('kiosk', {
    helm: { values: { password: PASSWORD } },
    dependsOn: [{ selector: { matchLabels: { tier: 'base' } } }],
    diff: IGNORED,
  });
  return {
    ...chart('newer/kiosk', 'kiosk'),
    'newer/kiosk/fleet.yaml': await encrypt(fleetYaml, 'password'),
  };
}

/** Plain manifests with a hook, a secret and an ignored field, and the label `tier: base`. */
export async function baseFolder(encrypt: Encrypt): Promise<Changes> {
  return {
    'newer/base/fleet.yaml': settings('base', {
      labels: { tier: 'base' },
      diff: IGNORED,
    }),
    'newer/base/base.yaml': yamlOf(workload('base'), hook('migrate-base')),
    'newer/base/secret.yaml': await encrypt(yamlOf(secret('base')), 'stringData'),
  };
}

function settings(name: string, further: object = {}): string {
  return yamlOf({ name, defaultNamespace: NAMESPACE, rollout: { soakSeconds: 0 }, ...further });
}

function secret(name: string): object {
  const stringData = { password: PASSWORD };
  return { apiVersion: 'v1', kind: 'Secret', metadata: metadataOf(name), stringData };
}

function hook(name: string): object {
  const containers = [{ name: 'main', image: IMAGE, command: ['true'] }];
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { ...metadataOf(name), annotations: { 'argocd.argoproj.io/hook': 'PreSync' } },
    spec: { template: { spec: { restartPolicy: 'Never', containers } } },
  };
}

/** A chart whose pod has the value `password` in its environment. */
function chart(folder: string, name: string): Changes {
  const env = [{ name: 'PASSWORD', value: '{{ .Values.password }}' }];
  return {
    [`${folder}/Chart.yaml`]: yamlOf({ apiVersion: 'v2', name, version: '1.0.0' }),
    [`${folder}/templates/workload.yaml`]: yamlOf(workload(name, { env })),
  };
}

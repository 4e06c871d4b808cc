/**
 * ServiceAccount: a pod's service account must exist. A controller creates the default account of a
 * new namespace a moment later, so admission waits briefly for a missing account instead of
 * refusing the pod at once.
 */

import { MIRROR_ANNOTATION } from '../../resources/core/pod/validation/pod-annotations.ts';
import type { Container, Pod, ServiceAccount, Volume } from '../../resources/generated/kinds.ts';
import { namespacePrefix, objectKey } from '../../store/keys.ts';
import type { Key, StoredObject, StoreWatch } from '../../store/types.ts';
import { referencesOf } from '../auth/nodes/pod-references.ts';
import { INJECTED_TOKEN_SECONDS } from '../auth/service-account-tokens.ts';
import type { ApiContext } from '../objects/context.ts';
import { generateName } from '../objects/keys.ts';
import { forbidden, subjectOf } from '../status.ts';
import { secretRefusal } from './mountable-secrets.ts';
import { type AdmissionPlugin, type AdmissionRequest, refuse, writing } from './types.ts';

/** Maximum wait for a pod's service account to be created. */
const ACCOUNT_WAIT_MS = 1_000;
const MOUNT_PATH = '/var/run/secrets/kubernetes.io/serviceaccount';

export const podServiceAccount: AdmissionPlugin = {
  name: 'ServiceAccount',
  handles: (target, operation) =>
    writing('', 'Pod', 'create')(target, operation) || addsContainers(target),
  async mutate(request) {
    const pod = request.object as Pod;
    if (pod.metadata.annotations?.[MIRROR_ANNOTATION] !== undefined) {
      checkMirror(request, pod);
      return;
    }
    const { spec } = pod;
    const name = spec.serviceAccountName ?? spec.serviceAccount ?? 'default';
    spec.serviceAccountName = name === '' ? 'default' : name;
    // `serviceAccount` is a deprecated alias; both are always set.
    spec.serviceAccount = spec.serviceAccountName;
    const account = await findAccount(request, spec.serviceAccountName);
    if ((spec.imagePullSecrets ?? []).length === 0 && account.imagePullSecrets !== undefined) {
      spec.imagePullSecrets = structuredClone(account.imagePullSecrets);
    }
    if (request.verbs.settings.mountServiceAccountTokens && wantsToken(pod, account)) {
      mountToken(pod, request.verbs);
    }
  },
  validate: checkSecrets,
  validateSubresource: checkSecrets,
};

/** True for ephemeral containers. */
function addsContainers({ kind, subresource }: AdmissionRequest['target']): boolean {
  return kind.group === '' && kind.kind === 'Pod' && subresource === 'ephemeralcontainers';
}

function checkSecrets(request: AdmissionRequest): void {
  const pod = request.object as Pod;
  const { serviceAccountName: name = '' } = pod.spec;
  if (name === '') return;
  const { namespace = '' } = pod.metadata;
  const key = objectKey({ group: '', plural: 'serviceaccounts', namespace, name });
  const account = request.verbs.store.get(key)?.object as ServiceAccount | undefined;
  const why = account && secretRefusal(pod, account);
  if (why !== undefined) refuse(request, why);
}

/** The node runs a static pod regardless of the API: it cannot get a service account or secrets. */
function checkMirror(request: AdmissionRequest, pod: Pod): void {
  const { serviceAccountName = '', volumes = [] } = pod.spec;
  if (serviceAccountName !== '') {
    refuse(request, 'a mirror pod may not reference service accounts');
  }
  if ([...referencesOf(pod)].some((one) => one.startsWith('secrets/'))) {
    refuse(request, 'a mirror pod may not reference secrets');
  }
  const sources = volumes.flatMap(({ projected }) => projected?.sources ?? []);
  if (sources.some(({ serviceAccountToken }) => serviceAccountToken !== undefined)) {
    refuse(request, 'a mirror pod may not use ServiceAccountToken volume projections');
  }
}

async function findAccount(request: AdmissionRequest, name: string): Promise<ServiceAccount> {
  const { verbs, target, object, context } = request;
  const namespace = object.metadata.namespace ?? '';
  const key = objectKey({ group: '', plural: 'serviceaccounts', namespace, name });
  const prefix = namespacePrefix('', 'serviceaccounts', namespace);
  const found = verbs.store.get(key) ?? (await arrival(verbs, prefix, key, context.signal));
  if (found !== undefined) return found.object as ServiceAccount;
  throw forbidden(
    subjectOf(target),
    object.metadata.name,
    `error looking up service account ${namespace}/${name}: serviceaccount "${name}" not found`,
  );
}

/** Resolves with the object at `key` once it exists, or undefined after the wait. */
function arrival(
  verbs: ApiContext,
  prefix: string,
  key: Key,
  signal: AbortSignal | undefined,
): Promise<StoredObject | undefined> {
  return new Promise((resolve) => {
    let watch: StoreWatch | undefined;
    const finish = (found: StoredObject | undefined): void => {
      watch?.close();
      timer.cancel();
      signal?.removeEventListener('abort', giveUp);
      resolve(found);
    };
    const giveUp = (): void => finish(undefined);
    const timer = verbs.clock.after(ACCOUNT_WAIT_MS, giveUp);
    signal?.addEventListener('abort', giveUp, { once: true });
    const watching = verbs.store.watch(prefix, undefined, (events) => {
      const event = events.find((one) => one.type === 'put' && one.object.key === key);
      if (event !== undefined) finish(event.object);
    });
    if (watching.kind === 'watching') watch = watching.watch;
  });
}

function wantsToken(pod: Pod, account: ServiceAccount): boolean {
  return pod.spec.automountServiceAccountToken ?? account.automountServiceAccountToken ?? true;
}

function mountToken(pod: Pod, verbs: ApiContext): void {
  const { spec } = pod;
  const containers: Container[] = [...spec.containers, ...(spec.initContainers ?? [])];
  const without = containers.filter(
    ({ volumeMounts = [] }) => !volumeMounts.some(({ mountPath }) => mountPath === MOUNT_PATH),
  );
  if (without.length === 0) return;
  const name = generateName('kube-api-access-', verbs.random);
  for (const container of without) {
    container.volumeMounts = [
      ...(container.volumeMounts ?? []),
      { name, readOnly: true, mountPath: MOUNT_PATH },
    ];
  }
  spec.volumes = [...(spec.volumes ?? []), tokenVolume(name)];
}

function tokenVolume(name: string): Volume {
  const namespaceField = { apiVersion: 'v1', fieldPath: 'metadata.namespace' };
  return {
    name,
    projected: {
      defaultMode: 420,
      sources: [
        { serviceAccountToken: { expirationSeconds: INJECTED_TOKEN_SECONDS, path: 'token' } },
        { configMap: { name: 'kube-root-ca.crt', items: [{ key: 'ca.crt', path: 'ca.crt' }] } },
        { downwardAPI: { items: [{ path: 'namespace', fieldRef: namespaceField }] } },
      ],
    },
  };
}

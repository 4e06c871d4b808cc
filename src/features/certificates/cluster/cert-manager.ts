/**
 * Detects the Secrets that cert-manager fills. Skein leaves them alone, because two controllers
 * would keep replacing each other's certificates.
 */

import { TLS_ACME_ANNOTATION } from '../../../../agents/common/routing/issuance/names.ts';
import type { SecretRequest } from '../../../../agents/common/routing/issuance/secret-requests.ts';
import { formatKey, keyOf } from '../../../client/keys.ts';
import { kindNamed } from '../../../client/kind-named.ts';
import type { ReconcilerWatch } from '../../../client/reconciler.ts';
import type { Client, KindMap } from '../../../client/types.ts';
import type { KubeObject } from '../../../resources/types.ts';

const THEIR_CERTIFICATES = kindNamed('certificates.cert-manager.io');
const ANNOTATIONS = ['cert-manager.io/issuer', 'cert-manager.io/cluster-issuer'];
/** cert-manager has an issuer for `kubernetes.io/tls-acme` only if it runs with this flag. */
const FLAG = '--default-issuer-name';
const INDEX = 'tls-certificates/cert-manager';

/**
 * Registers the indexes that `whyCertManager` needs, and returns the watches that requeue Secrets:
 * a cert-manager Certificate requeues its Secret, and a Deployment with `FLAG` requeues `all`.
 */
export function watchCertManager(client: Client, all: () => string[]): ReconcilerWatch[] {
  client.informer('Deployment').addIndex(INDEX, flagsOf, ['args']);
  client.informer(THEIR_CERTIFICATES).addIndex(INDEX, secretKeysOf);
  return [
    { kind: 'Deployment', prefilter: ['args'], keys: (one) => flagsOf(one).flatMap(all) },
    { kind: THEIR_CERTIFICATES, keys: secretKeysOf } as ReconcilerWatch,
  ];
}

/** Why the request is left to cert-manager; undefined if it is not. */
export function whyCertManager(
  client: Client,
  { object, secret }: SecretRequest,
): string | undefined {
  const { name, annotations = {} } = object.metadata;
  const annotation = ANNOTATIONS.find((key) => annotations[key]);
  if (annotation) return `${object.kind} ${name} has the annotation ${annotation}`;
  const [theirs] = client
    .informer(THEIR_CERTIFICATES)
    .byIndex(INDEX, formatKey(secret)) as readonly KubeObject[];
  if (theirs) return `its Certificate ${theirs.metadata.name} names the Secret`;
  if (annotations[TLS_ACME_ANNOTATION] !== 'true') return undefined;
  const installed = client
    .informer('Deployment')
    .byIndex(INDEX, FLAG)
    .find((one) => hasClusterRole(client, one));
  return installed && `Deployment ${keyOf(installed)} has ${FLAG}`;
}

/**
 * True if the Deployment's service account is bound to cert-manager's ingress-shim ClusterRole. The
 * flag alone proves nothing: any tenant can create such a Deployment, but no tenant can create a
 * ClusterRoleBinding.
 */
function hasClusterRole(client: Client, { metadata, spec }: KindMap['Deployment']): boolean {
  const account = spec.template.spec?.serviceAccountName;
  return client
    .informer('ClusterRoleBinding')
    .scan()
    .some(
      ({ roleRef, subjects = [] }) =>
        roleRef.name.endsWith('ingress-shim') &&
        subjects.some(
          ({ namespace, name }) => namespace === metadata.namespace && name === account,
        ),
    );
}

function flagsOf({ spec }: KindMap['Deployment']): string[] {
  const args = spec.template.spec?.containers.flatMap(({ args = [] }) => args) ?? [];
  return args.some((arg) => arg.startsWith(FLAG)) ? [FLAG] : [];
}

function secretKeysOf(certificate: object): string[] {
  const { metadata, spec } = certificate as KubeObject & { spec?: { secretName?: string } };
  return [`${metadata.namespace}/${spec?.secretName}`];
}

/** The files of configMap, secret, downwardAPI and projected volumes. Pure. */

import { matchesLabelSelector } from '../../../../src/resources/common/labels.ts';
import { certificateFiles } from '../../../../src/resources/common/pod-certificates.ts';
import type {
  ClusterTrustBundle,
  DownwardAPIVolumeFile,
  KeyToPath,
  Pod,
  Volume,
  VolumeProjection,
} from '../../../common/kinds.ts';
import { type FieldContext, fieldValue, resourceFieldValue } from '../common/downward-api.ts';
import { containersOf } from '../common/pod-spec.ts';
import type { ObjectSource, TrustSource } from '../ports.ts';
import type { Payload, VolumeFile } from './atomic-writer.ts';
import type { Credential, Credentials } from './certificates/types.ts';

/** The files, or the kubelet's error message. */
export type PayloadResult =
  | { readonly kind: 'built'; readonly payload: Payload }
  | { readonly kind: 'missing'; readonly message: string };

/** Service account tokens by their path in the volume. */
export type Tokens = ReadonlyMap<string, string>;

export type PayloadContext = {
  readonly fields: FieldContext;
  readonly objects: ObjectSource & TrustSource;
  readonly tokens: Tokens;
  /** Default: none. */
  readonly credentials?: Credentials;
};

type Data = Readonly<Record<string, Uint8Array>>;
type Files = Map<string, VolumeFile>;

const MODE_DEFAULT = 0o644;
const MODE_PRIVATE = 0o600;

type Source = NonNullable<VolumeProjection['clusterTrustBundle']>;

export type Anchors =
  | { readonly kind: 'found'; readonly pem: string }
  | { readonly kind: 'missing'; readonly message: string };

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** True for the volumes that this file builds. */
export function hasPayload(volume: Volume): boolean {
  return Boolean(volume.configMap || volume.secret || volume.downwardAPI || volume.projected);
}

/** True if all sources of the volume exist and are immutable. */
export function isImmutable(volume: Volume, { metadata }: Pod, objects: ObjectSource): boolean {
  const { namespace = 'default' } = metadata;
  const { configMap, secret, projected } = volume;
  const map = (name = '') => objects.configMap(namespace, name)?.immutable === true;
  const keys = (name = '') => objects.secret(namespace, name)?.immutable === true;
  if (configMap) return map(configMap.name);
  if (secret) return keys(secret.secretName);
  return (projected?.sources ?? [{}]).every((source) =>
    source.configMap
      ? map(source.configMap.name)
      : source.secret
        ? keys(source.secret.name)
        : false,
  );
}

/** The desired files of a volume. */
export function payloadOf(context: PayloadContext, volume: Volume): PayloadResult {
  const { configMap, secret, downwardAPI, projected } = volume;
  const files: Files = new Map();
  let missing: string | undefined;
  if (configMap) {
    const { name = '', items, optional, defaultMode } = configMap;
    missing = addConfigMap(context, files, { name, items, optional, defaultMode });
  } else if (secret) {
    const { secretName = '', items, optional, defaultMode } = secret;
    missing = addSecret(context, files, { name: secretName, items, optional, defaultMode });
  } else if (downwardAPI) {
    missing = addDownward(context, files, downwardAPI.items ?? [], downwardAPI.defaultMode);
  } else {
    for (const [index, source] of (projected?.sources ?? []).entries()) {
      const credential = context.credentials?.get(index);
      missing ??= addProjected(context, files, { ...source, credential }, projected?.defaultMode);
    }
  }
  // Check paths here too: release 0.4.0 stored pods without validating the paths of trust bundles
  // and certificates.
  missing ??= files.keys().map(badPath).find(Boolean);
  if (missing !== undefined) return { kind: 'missing', message: missing };
  return { kind: 'built', payload: withFsGroup(files, context.fields.pod) };
}

type KeyedSource = {
  readonly name: string;
  readonly items: readonly KeyToPath[] | undefined;
  readonly optional: boolean | undefined;
  readonly defaultMode: number | undefined;
};

function addConfigMap(
  context: PayloadContext,
  files: Files,
  source: KeyedSource,
): string | undefined {
  const map = context.objects.configMap(namespaceOf(context), source.name);
  if (map === undefined)
    return source.optional ? undefined : `configmap "${source.name}" not found`;
  const data: Record<string, Uint8Array> = {};
  for (const [key, text] of Object.entries(map.data ?? {})) data[key] = Buffer.from(text, 'utf8');
  for (const [key, text] of Object.entries(map.binaryData ?? {})) {
    data[key] = Buffer.from(text, 'base64');
  }
  return addKeys(files, data, source, 'config');
}

function addSecret(context: PayloadContext, files: Files, source: KeyedSource): string | undefined {
  const secret = context.objects.secret(namespaceOf(context), source.name);
  if (secret === undefined)
    return source.optional ? undefined : `secret "${source.name}" not found`;
  const data: Record<string, Uint8Array> = {};
  for (const [key, text] of Object.entries(secret.data ?? {}))
    data[key] = Buffer.from(text, 'base64');
  return addKeys(files, data, source, 'secret');
}

function addKeys(
  files: Files,
  data: Data,
  source: KeyedSource,
  noun: 'config' | 'secret',
): string | undefined {
  const { items, optional, defaultMode = MODE_DEFAULT } = source;
  if (items === undefined || items.length === 0) {
    for (const [key, bytes] of Object.entries(data))
      files.set(key, { data: bytes, mode: defaultMode });
    return undefined;
  }
  for (const { key, path, mode } of items) {
    const bytes = data[key];
    if (bytes === undefined) {
      if (optional) continue;
      return `references non-existent ${noun} key: ${key}`;
    }
    files.set(path, { data: bytes, mode: mode ?? defaultMode });
  }
  return undefined;
}

function addDownward(
  context: PayloadContext,
  files: Files,
  items: readonly DownwardAPIVolumeFile[],
  defaultMode = MODE_DEFAULT,
): string | undefined {
  for (const { path, mode, fieldRef, resourceFieldRef } of items) {
    const value = fieldRef
      ? fieldValue(context.fields, fieldRef)
      : resourceFieldRef && resourceFieldValue(context.fields, resourceFieldRef, undefined);
    if (value === undefined) return `unsupported field for the downward API file ${path}`;
    files.set(path, { data: Buffer.from(value, 'utf8'), mode: mode ?? defaultMode });
  }
  return undefined;
}

function addProjected(
  context: PayloadContext,
  files: Files,
  source: VolumeProjection & { readonly credential: Credential | undefined },
  defaultMode: number | undefined,
): string | undefined {
  const { configMap, secret, downwardAPI, serviceAccountToken, clusterTrustBundle } = source;
  if (configMap) {
    const { name = '', items, optional } = configMap;
    return addConfigMap(context, files, { name, items, optional, defaultMode });
  }
  if (secret) {
    const { name = '', items, optional } = secret;
    return addSecret(context, files, { name, items, optional, defaultMode });
  }
  if (downwardAPI) return addDownward(context, files, downwardAPI.items ?? [], defaultMode);
  if (serviceAccountToken) {
    const { path } = serviceAccountToken;
    const token = context.tokens.get(path);
    if (token === undefined) return 'failed to fetch token: none was issued';
    files.set(path, privateFile(context, token, defaultMode));
    return undefined;
  }
  if (source.credential) {
    const { keyPem, chainPem } = source.credential;
    const texts = {
      credentialBundlePath: keyPem + chainPem,
      keyPath: keyPem,
      certificateChainPath: chainPem,
    };
    for (const { field, path } of certificateFiles(source.podCertificate)) {
      files.set(path, privateFile(context, texts[field], defaultMode));
    }
    return undefined;
  }
  if (clusterTrustBundle) {
    const anchors = trustAnchors(clusterTrustBundle, context.objects.trustBundles());
    if (anchors.kind === 'missing') return anchors.message;
    files.set(clusterTrustBundle.path, privateFile(context, anchors.pem, defaultMode));
    return undefined;
  }
  const [kind = 'unknown'] = Object.keys(source);
  return `projected volume sources of type ${kind} are not supported by this node`;
}

/**
 * A token, a key or a trust bundle. If all containers have the same runAsUser, that user owns the
 * file. With such an owner or with an fsGroup, the mode is 0600 whatever the volume says.
 */
function privateFile(
  { fields: { pod } }: PayloadContext,
  text: string,
  mode = MODE_DEFAULT,
): VolumeFile {
  const data = Buffer.from(text, 'utf8');
  const users = new Set(
    containersOf(pod).map(
      ({ spec }) => spec.securityContext?.runAsUser ?? pod.spec.securityContext?.runAsUser,
    ),
  );
  const [uid] = users;
  if (users.size === 1 && uid !== undefined) return { data, mode: MODE_PRIVATE, uid };
  return { data, mode: pod.spec.securityContext?.fsGroup === undefined ? mode : MODE_PRIVATE };
}

/** fsGroup owns every file and may read it. */
function withFsGroup(files: Files, pod: Pod): Payload {
  const gid = pod.spec.securityContext?.fsGroup;
  if (gid === undefined) return files;
  return new Map(
    [...files].map(([path, file]) => [path, { ...file, gid, mode: file.mode | 0o440 }]),
  );
}

function badPath(path: string): string | undefined {
  const parts = path.split('/');
  const bad = path === '' || path.startsWith('/') || parts.includes('..') || path.startsWith('..');
  return bad ? `invalid path: "${path}" must be relative and must not contain '..'` : undefined;
}

function namespaceOf(context: PayloadContext): string {
  return context.fields.pod.metadata.namespace ?? 'default';
}

/** The PEM file of a clusterTrustBundle projection: certificates only, deduplicated and sorted. */
export function trustAnchors(source: Source, bundles: readonly ClusterTrustBundle[]): Anchors {
  const { name, signerName, labelSelector, optional = false } = source;
  const chosen = bundles.filter(({ metadata, spec }) =>
    name
      ? metadata.name === name
      : spec.signerName === signerName &&
        // An absent selector matches nothing, an empty one everything.
        matchesLabelSelector(labelSelector, metadata.labels),
  );
  if (chosen.length === 0 && !optional) {
    const message = name
      ? `clustertrustbundles.certificates.k8s.io "${name}" not found`
      : 'combination of signerName and labelSelector matched zero ClusterTrustBundles';
    return { kind: 'missing', message };
  }
  const certificates = chosen.flatMap(({ spec }) => spec.trustBundle.match(CERTIFICATE) ?? []);
  const pem = [...new Set(certificates)].sort().map((certificate) => `${certificate}\n`);
  return { kind: 'found', pem: pem.join('') };
}

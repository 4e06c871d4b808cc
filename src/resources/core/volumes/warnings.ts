/**
 * Warnings about volumes: deprecated sources and annotations, and projected files with conflicting
 * paths.
 */

import { certificateFiles } from '../../common/pod-certificates.ts';
import { fractionWarnings } from '../../common/resources-validation.ts';
import type { KeyToPath, PersistentVolume, Volume } from '../../generated/kinds.ts';
import type { KubeObject } from '../../types.ts';
import { CLASS_ANNOTATION, mountOptionsOf, nodeOfLocalVolume } from './storage.ts';

/** Deprecated sources with upstream's messages. */
const DEPRECATED_SOURCES: Readonly<Record<string, string>> = {
  gitRepo: 'gitRepo: deprecated in v1.11',
  photonPersistentDisk: 'photonPersistentDisk: deprecated in v1.11, non-functional in v1.16+',
  scaleIO: 'scaleIO: deprecated in v1.16, non-functional in v1.22+',
  flocker: 'flocker: deprecated in v1.22, non-functional in v1.25+',
  quobyte: 'quobyte: deprecated in v1.22, non-functional in v1.25+',
  storageos: 'storageOS: deprecated in v1.22, non-functional in v1.25+',
  glusterfs: 'glusterfs: deprecated in v1.25, non-functional in v1.26+',
  cephfs: 'cephfs: deprecated in v1.28, non-functional in v1.31+',
  rbd: 'rbd: deprecated in v1.28, non-functional in v1.31+',
};

/** The mount options that are valid for a volume that is a directory on the node. */
const OPTIONS_OF_PATHS: readonly string[] = ['', 'bind', 'defaults', 'ro', 'rw'];

/** Warnings about a pod's volumes. */
export function volumeWarnings(volumes: readonly Volume[], field: string): string[] {
  return volumes.flatMap((volume, index) => {
    const at = `${field}[${index}]`;
    const template = `${at}.ephemeral.volumeClaimTemplate.spec.resources`;
    const { resources } = volume.ephemeral?.volumeClaimTemplate?.spec ?? {};
    return [
      ...sourceWarnings(volume, at),
      ...fractionWarnings(resources, template),
      ...overlapWarnings(volume),
      ...trustBundleWarnings(volume, at),
    ];
  });
}

/** Warnings about the source of a pod's volume or of a PersistentVolume. */
export function sourceWarnings(source: object, field: string): string[] {
  return Object.entries(source).flatMap(([name, value]) => {
    const why = DEPRECATED_SOURCES[name];
    return value === undefined || why === undefined ? [] : [`${field}.${why}`];
  });
}

/**
 * Warns about `fsType` and `mountOptions` of a `local` or `hostPath` volume, which nodes cannot
 * apply to an existing directory. Only the node knows whether a `local` path outside /dev is a link
 * to a block device, so the warning about such a path is worded for both cases.
 */
export function nodePathWarnings(volume: PersistentVolume): string[] {
  const { local, hostPath, volumeMode } = volume.spec;
  // An invalid volume may lack the path.
  const isDevice = volumeMode === 'Block' || local?.path?.startsWith('/dev/');
  if (!(local ?? hostPath) || isDevice) return [];
  // No warning for a volume of the local provisioner, which uses `fsType` to record the file system
  // that it has created.
  const asksForFormat = local?.fsType && nodeOfLocalVolume(volume) === undefined;
  const options = mountOptionsOf(volume).filter((option) => !OPTIONS_OF_PATHS.includes(option));
  return [
    ...(asksForFormat ? ['spec.local.fsType: has no effect if path is a directory'] : []),
    ...(options.length > 0
      ? [
          `spec.mountOptions: nodes cannot apply ${options.join(', ')} to a directory; mount its disk with them on the node`,
        ]
      : []),
  ];
}

/**
 * Warns about a `clusterTrustBundle` source that selects bundles in no way or in two ways. Upstream
 * refuses both, but here they stay valid because release 0.4.0 ran such pods.
 */
function trustBundleWarnings({ projected }: Volume, field: string): string[] {
  return (projected?.sources ?? []).flatMap(({ clusterTrustBundle: source }, index) => {
    if (source === undefined) return [];
    const at = `${field}.projected.sources[${index}].clusterTrustBundle`;
    const { name, signerName, labelSelector } = source;
    if (!name) return signerName ? [] : `${at}: either name or signerName must be specified`;
    const isAmbiguous = signerName !== undefined || labelSelector !== undefined;
    return isAmbiguous ? `${at}: signerName and labelSelector are ignored, since name is set` : [];
  });
}

/** A file of a volume, and the source that projects it. */
type File = { readonly path: string | undefined; readonly origin: string };

function overlapWarnings({ name, configMap, secret, downwardAPI, projected }: Volume): string[] {
  const said = (kind: string, files: readonly File[]) =>
    overlapsOf(files).map((overlap) => `volume "${name}" (${kind}): overlapping paths: ${overlap}`);
  const plain = (items: readonly { readonly path: string }[] = []) =>
    items.map(({ path }) => ({ path, origin: '' }));
  return [
    ...said(`ConfigMap "${configMap?.name}"`, plain(configMap?.items)),
    ...said(`Secret "${secret?.secretName}"`, plain(secret?.items)),
    ...said('DownwardAPI', plain(downwardAPI?.items)),
    ...said('Projected', projectedFiles(projected?.sources ?? [])),
  ];
}

type Projections = NonNullable<NonNullable<Volume['projected']>['sources']>;

function projectedFiles(sources: Projections): readonly File[] {
  const of = (origin: string, items: readonly Pick<KeyToPath, 'path'>[] = []) =>
    items.map(({ path }) => ({ path, origin: ` (${origin})` }));
  return sources.flatMap(
    ({ secret, configMap, downwardAPI, serviceAccountToken: token, ...others }) => [
      ...of(`Secret "${secret?.name}"`, secret?.items),
      ...of(`ConfigMap "${configMap?.name}"`, configMap?.items),
      ...of('DownwardAPI', downwardAPI?.items),
      ...of('ServiceAccountToken', token === undefined ? [] : [token]),
      ...of('ClusterTrustBundle', others.clusterTrustBundle && [others.clusterTrustBundle]),
      ...of('PodCertificate', certificateFiles(others.podCertificate)),
    ],
  );
}

/** Pairs of files with equal paths, or where one path is a directory of the other. */
function overlapsOf(files: readonly File[]): string[] {
  const trimmed = files.map(({ path = '', origin }) => ({
    path: path.replace(/\/+$/, ''),
    origin,
  }));
  return trimmed.flatMap((file, index) =>
    trimmed
      .slice(0, index)
      .filter(
        ({ path }) =>
          `${path}/`.startsWith(`${file.path}/`) || `${file.path}/`.startsWith(`${path}/`),
      )
      .map((other) => `"${file.path}"${file.origin} with "${other.path}"${other.origin}`),
  );
}

/** The warning about the annotation `volume.beta.kubernetes.io/storage-class`. */
export function classWarnings({ annotations }: KubeObject['metadata']): string[] {
  if (annotations?.[CLASS_ANNOTATION] === undefined) return [];
  const why = 'deprecated since v1.8; use "storageClassName" attribute instead';
  return [`metadata.annotations[${CLASS_ANNOTATION}]: ${why}`];
}

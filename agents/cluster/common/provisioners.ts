/** Provisioners of StorageClasses. Pure. */

import { LOCAL_PROVISIONER } from '../../../src/resources/core/volumes/storage.ts';
import { REPLICATED_DRIVER } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import type { Node, StorageClass } from '../../common/kinds.ts';

/** Provisioners that only a cloud, or another distribution's host, can run. */
const ELSEWHERE: ReadonlySet<string> = new Set([
  'kubernetes.io/aws-ebs',
  'kubernetes.io/azure-disk',
  'kubernetes.io/azure-file',
  'kubernetes.io/cinder',
  'kubernetes.io/gce-pd',
  'kubernetes.io/glusterfs',
  'kubernetes.io/host-path',
  'kubernetes.io/portworx-volume',
  'kubernetes.io/quobyte',
  'kubernetes.io/rbd',
  'kubernetes.io/scaleio',
  'kubernetes.io/storageos',
  'kubernetes.io/vsphere-volume',
  'block.csi.ibm.com',
  'cinder.csi.openstack.org',
  'csi.hetzner.cloud',
  'csi.scaleway.com',
  'csi.vsphere.vmware.com',
  'disk.csi.azure.com',
  'diskplugin.csi.alibabacloud.com',
  'dobs.csi.digitalocean.com',
  'docker.io/hostpath',
  'ebs.csi.aws.com',
  'efs.csi.aws.com',
  'file.csi.azure.com',
  'filestore.csi.storage.gke.io',
  'k8s.io/minikube-hostpath',
  'linodebs.csi.linode.com',
  'microk8s.io/hostpath',
  'pd.csi.storage.gke.io',
  'rancher.io/local-path',
]);
/** Marks classes without dynamic provisioning. */
const NOBODY = 'kubernetes.io/no-provisioner';
const IN_TREE = 'kubernetes.io/';

export type ProvisionerOptions = {
  /** `local`: nodes provision the volumes of classes that name a cloud's provisioner. */
  readonly cloudVolumes: 'local' | 'off';
  /** True if a CSI driver with that name is installed. */
  readonly isInstalled: (driver: string) => boolean;
};

export type Provisioner =
  /** A node creates a directory on its disk. */
  | { readonly kind: 'local' }
  /** The controller of replicated volumes. */
  | { readonly kind: 'replicated' }
  /** An external provisioner that watches for claims with this name. */
  | { readonly kind: 'external'; readonly name: string }
  | { readonly kind: 'none'; readonly message: string };

/** The provisioner of a class. */
export function provisionerOf(
  { provisioner: name }: StorageClass,
  { cloudVolumes, isInstalled }: ProvisionerOptions,
): Provisioner {
  if (name === LOCAL_PROVISIONER) return { kind: 'local' };
  if (name === REPLICATED_DRIVER) return { kind: 'replicated' };
  const lacking = ELSEWHERE.has(name) && !isInstalled(name);
  if (lacking && cloudVolumes === 'local') return { kind: 'local' };
  if (!name.startsWith(IN_TREE)) return { kind: 'external', name };
  const remedy = lacking
    ? '; nodes that run with --cloud-volumes=local make a volume on their disks instead'
    : '';
  return { kind: 'none', message: `no volume plugin matched name: ${name}${remedy}` };
}

/** True for dynamic provisioning: volumes of the class are created when a claim needs one. */
export function isDynamic({ provisioner }: StorageClass): boolean {
  return provisioner !== '' && provisioner !== NOBODY;
}

/**
 * True if `allowedTopologies` of the class match the node. They are ignored if the class names a
 * cloud's provisioner that is not installed.
 */
export function allowsNode(
  { provisioner, allowedTopologies = [] }: StorageClass,
  { metadata: { labels = {} } }: Node,
  isInstalled: ProvisionerOptions['isInstalled'],
): boolean {
  if (allowedTopologies.length === 0) return true;
  if (ELSEWHERE.has(provisioner) && !isInstalled(provisioner)) return true;
  return allowedTopologies.some(({ matchLabelExpressions = [] }) =>
    matchLabelExpressions.every(({ key, values }) => values.includes(labels[key] ?? '')),
  );
}

/** Which specs of Kubernetes' suite run in a lab, expressed as flags of Ginkgo. Pure. */

export const GROUPS = ['conformance', 'further'] as const;
export type Group = (typeof GROUPS)[number];

/** How the user narrows a run. The patterns have Go's syntax. */
export type Choice = {
  readonly only: Group | undefined;
  readonly focus: readonly string[];
  readonly skip: readonly string[];
};

/**
 * The suite gives a `Feature` label to a spec that needs a cluster with a special setup, or a
 * feature gate that is off by default.
 */
const LABEL_FILTERS: Readonly<Record<Group, string>> = {
  conformance: 'Conformance',
  further: '!(Conformance || Slow || Serial || Disruptive || Alpha || Flaky) && Feature: isEmpty',
};

/**
 * Patterns for the names of specs in the group `further` that cannot run in a lab. A spec that can
 * run, and that Skein fails, belongs in `known.ts` instead.
 */
const LEFT_OUT: readonly string[] = [
  // These dial the internet, a cloud's API or a cloud's disks.
  String.raw`\[sig-(windows|cloud-provider-gcp)\]`,
  String.raw`\[Provider:`,
  String.raw`\[Driver: (aws|azure-disk|azure-file|cinder|gcepd|pd\.csi\..*|vsphere|windows-gcepd)\]`,
  // These need the kernel's NFS server, which all hosts of a lab would share.
  String.raw`\[Driver: nfs3?\]`,
  'PersistentVolumes NFS',
  // These test CSI drivers and their sidecars, which are released apart from Kubernetes.
  'CSI Volumes ',
  'CSI Mock ',
  'MutableCSINodeAllocatableCount ',
  // Since Kubernetes 1.37, each of these deploys a CSI driver with its sidecars.
  String.raw`\[sig-storage\] Volume metrics `,
];

export function selectionFlags({ only, focus, skip }: Choice): string[] {
  const groups = only === undefined ? GROUPS : [only];
  return [
    `--label-filter=${groups.map((group) => `(${LABEL_FILTERS[group]})`).join(' || ')}`,
    ...focus.map((pattern) => `--focus=${pattern}`),
    ...[...LEFT_OUT, ...skip].map((pattern) => `--skip=${pattern}`),
  ];
}

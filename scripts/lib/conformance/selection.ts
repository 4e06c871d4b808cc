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

/**
 * A spec that must not run beside others, although the suite does not mark it Serial. The spec adds
 * a ServiceCIDR of 203.0.113.0/24, and two other specs give a Service an external address in that
 * range. Unlike Kubernetes, Skein refuses an external address in a range of cluster IPs.
 */
const RUNS_ALONE = 'should create Services and serve on different Service CIDRs';

/** One start of Ginkgo. */
export type Round = {
  /** The name of the round's log. */
  readonly name: string;
  readonly ginkgoFlags: readonly string[];
  /** Flags of the suite that only this round gets. */
  readonly suiteFlags: readonly string[];
};

/** Divides the specs that `choice` selects, whose names are `chosen`, into consecutive rounds. */
export function roundsOf(choice: Choice, chosen: readonly string[], parallel: number): Round[] {
  const runsAlone = (spec: string): boolean => spec.includes(RUNS_ALONE);
  const rounds: Round[] = [];
  if (!chosen.every(runsAlone)) {
    const ginkgoFlags = [`--procs=${parallel}`, ...selectionFlags(choice), `--skip=${RUNS_ALONE}`];
    rounds.push({ name: 'suite', ginkgoFlags, suiteFlags: [] });
  }
  // This round is the last one, because a deleted ServiceCIDR stays until its Services are gone,
  // and could still make later specs fail.
  if (chosen.some(runsAlone)) {
    rounds.push({
      name: 'service-cidr',
      ginkgoFlags: [`--focus=${RUNS_ALONE}`],
      // With --report-dir, this round's JUnit report would otherwise replace the first round's.
      suiteFlags: ['--report-prefix=service-cidr'],
    });
  }
  return rounds;
}

export function selectionFlags({ only, focus, skip }: Choice): string[] {
  const groups = only === undefined ? GROUPS : [only];
  return [
    `--label-filter=${groups.map((group) => `(${LABEL_FILTERS[group]})`).join(' || ')}`,
    ...focus.map((pattern) => `--focus=${pattern}`),
    ...[...LEFT_OUT, ...skip].map((pattern) => `--skip=${pattern}`),
  ];
}

/** The outcome of setting up one volume. */

/** A volume's host path and mount attributes. */
export type MountedVolume = {
  readonly path: string;
  /** Overrides the volumeMount's readOnly. */
  readonly readOnly: boolean;
  /** All sources are immutable, so it needs no refresh. */
  readonly immutable?: boolean;
  /** Unrelated pods see the same files, so a missing subPath is not created. */
  readonly shared?: boolean;
  /** A supplemental GID for the pod, from the PersistentVolume's annotation. */
  readonly gid?: number;
  /** The PersistentVolume's name, if its files are to get the pod's SELinux label. */
  readonly relabelled?: string;
};

export type Outcome =
  | { readonly kind: 'mounted'; readonly mounted: MountedVolume }
  /** An ordinary wait, such as for an attachment: retried without an event. */
  | { readonly kind: 'pending' }
  /** The text of a FailedMount event. */
  | { readonly kind: 'failed'; readonly message: string };

export function mountedAt(path: string, more: Partial<MountedVolume> = {}): Outcome {
  return { kind: 'mounted', mounted: { path, readOnly: false, ...more } };
}

/** A volume that could not be mounted; `name` is that of the persistent volume where there is one. */
export function setUpFailed(name: string, why: string, step = 'MountVolume.SetUp'): Outcome {
  return { kind: 'failed', message: `${step} failed for volume "${name}" : ${why}` };
}

/** A volume whose claim could not be resolved. */
export function notProcessed(name: string, why: string): Outcome {
  const lists = `unmounted volumes=[${name}], unattached volumes=[], failed to process volumes=[${name}]`;
  return { kind: 'failed', message: `Unable to attach or mount volumes: ${lists}: ${why}` };
}

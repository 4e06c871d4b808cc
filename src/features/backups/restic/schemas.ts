/** What orders, reports and a run's index say about a repository. Every node loads this. Pure. */

import * as v from 'valibot';
import { amount, type Infer } from '../../../lib/schema.ts';

export type RepositoryAccess = Infer<typeof ACCESS>;
export type Backend = RepositoryAccess['backend'];
export type RunName = Infer<typeof RUN_NAME>;
export type Ownership = Infer<typeof OWNERSHIP>;
export type Part = Infer<typeof PART>;
export type SavedPart = Infer<typeof SAVED_PART>;
export type ImagePart = Infer<typeof IMAGE_PART>;
export type RunParts = Infer<typeof RUN_PARTS>;
export type VolumePart = RunParts['volumes'][number];

export const text = v.string();
export const texts = v.array(text);

export const ACCESS = v.object({
  /** In restic's notation. It holds no secret. */
  url: text,
  /** The repository's password. It also encrypts the cluster's keys in the saved state. */
  password: text,
  /** Earlier passwords, to open the state of runs whose index has no `stateKey`. Default: none. */
  formerPasswords: v.optional(texts),
  backend: v.variant('kind', [
    v.object({ kind: v.literal('directory') }),
    v.object({
      kind: v.literal('s3'),
      variables: v.record(text, text),
      authorityPem: v.optional(text),
    }),
    v.object({
      kind: v.literal('sftp'),
      user: text,
      host: text,
      port: text,
      privateKey: text,
      knownHosts: text,
    }),
  ]),
});

export const RUN_NAME = v.object({
  /** The uid of the namespace kube-system: unlike the cluster's id it survives a restore. */
  site: text,
  schedule: text,
  /** Unique within the site. */
  run: text,
});

/** The owner and mode of a saved directory itself, which its snapshot lacks. */
export const OWNERSHIP = v.object({ uid: amount, gid: amount, mode: amount });

/** A restic snapshot, and the size of its contents. */
const PART = v.object({
  snapshot: text,
  bytes: amount,
  /** The files, folders and links of a volume. Absent if the run has not counted them. */
  entries: v.optional(amount),
  /** The files of a volume changed while they were read, or its copies differed. Default false. */
  isTorn: v.optional(v.boolean()),
});

/** If `root` is set the snapshot holds individual files, and otherwise one tar archive. */
export const SAVED_PART = v.object({ ...PART.entries, root: v.optional(OWNERSHIP) });

/** An archive from `docker save`. It does not contain the image's names, so they are kept here. */
export const IMAGE_PART = v.object({ ...PART.entries, names: texts });

const OF_A_CLAIM = { ...SAVED_PART.entries, namespace: text, claim: text };

export const RUN_PARTS = v.object({
  /**
   * A file in the format of `skein backup create`. Its passphrase is the password that the
   * repository had at the time of the run.
   */
  state: PART,
  volumes: v.array(
    v.variant('format', [
      v.object({ ...OF_A_CLAIM, format: v.literal('files'), root: OWNERSHIP }),
      // No `root` is needed: the archive's entry `.` has the owner and mode of the volume's root.
      v.object({ ...OF_A_CLAIM, format: v.literal('tar') }),
    ]),
  ),
  images: v.array(IMAGE_PART),
  /** What the run should have saved and did not, such as `volume shop/data`. */
  failed: v.array(v.object({ part: text, message: text })),
});

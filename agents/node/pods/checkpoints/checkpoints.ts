/**
 * Pod checkpoints on the node's disk, readable only by root: each pod with the objects it
 * references (encrypted), and its sandbox IPs. They keep pods running on a partitioned node, even
 * across a reboot.
 */

import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../../../src/lib/errors.ts';
import { removeTree } from '../../../../src/lib/linux/remove-tree.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type {
  ConfigMap,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  Secret,
} from '../../../common/kinds.ts';
import { containersOf } from '../common/pod-spec.ts';
import type { ClaimSource, ObjectSource, Vault } from '../ports.ts';
import { claimNameOf } from '../volumes/claims.ts';

export type SavedSandbox = { readonly id: string; readonly ips: readonly string[] };

export type SavedPod = {
  readonly pod: Pod;
  readonly configMaps: readonly ConfigMap[];
  readonly secrets: readonly Secret[];
  /** Absent in checkpoints of earlier versions. */
  readonly claims?: readonly PersistentVolumeClaim[];
  readonly persistentVolumes?: readonly PersistentVolume[];
};

const MODE = 0o600;
/** Limits concurrent reads, because they share libuv's threads with the write-ahead log. */
const READS_MAX = 8;
/** The encrypted checkpoint. Existing nodes have files of this name, so it must not change. */
const POD_FILE = 'pod.sealed';
/** The unencrypted checkpoint of earlier versions. */
const PLAIN_POD_FILE = 'pod.json';
const SANDBOX_FILE = 'sandbox.json';

export type CheckpointComponents = {
  readonly root: string;
  readonly vault: Vault;
  readonly log: Logger;
};

export class Checkpoints {
  readonly #root: string;
  readonly #vault: Vault;
  readonly #log: Logger;
  readonly #written = new Map<string, string>();
  /** Serializes the writes and the removal of each pod's checkpoint. */
  readonly #queues = new Map<string, Promise<void>>();

  /** Pods are saved below pods/<uid> in `root`, the agent's directory. */
  constructor({ root, vault, log }: CheckpointComponents) {
    this.#root = root;
    this.#vault = vault;
    this.#log = log;
  }

  /**
   * Saves the pod and its referenced objects if they changed. Never rejects: a full disk must not
   * stop pods.
   */
  async save(pod: Pod, objects: ObjectSource & ClaimSource): Promise<void> {
    const uid = pod.metadata.uid ?? '';
    const text = JSON.stringify(savedPod(pod, objects));
    if (this.#written.get(uid) === text) return;
    this.#written.set(uid, text);
    await this.#serialize(uid, async () => {
      const written = await this.#write(uid, POD_FILE, this.#vault.encrypt(uid, Buffer.from(text)));
      if (written) await rm(join(this.#directory(uid), PLAIN_POD_FILE), { force: true });
      else if (this.#written.get(uid) === text) this.#written.delete(uid);
    });
  }

  async saveSandbox(uid: string, sandbox: SavedSandbox): Promise<void> {
    await this.#serialize(uid, () => this.#write(uid, SANDBOX_FILE, JSON.stringify(sandbox)));
  }

  /** The sandbox saved last; undefined if none was, or it cannot be read. */
  async sandbox(uid: string): Promise<SavedSandbox | undefined> {
    return this.#parse<SavedSandbox>(uid, await this.#bytes(uid, SANDBOX_FILE));
  }

  /** Every saved pod. Unreadable ones are reported and left out. */
  async load(): Promise<SavedPod[]> {
    const uids = await this.uids();
    const found: SavedPod[] = [];
    while (uids.length > 0) {
      const batch = await Promise.all(uids.splice(0, READS_MAX).map((uid) => this.#readPod(uid)));
      found.push(...batch.filter((saved) => saved !== undefined));
    }
    return found;
  }

  /** The uids of all pod directories, with or without a checkpoint. */
  async uids(): Promise<string[]> {
    return readdir(join(this.#root, 'pods')).catch((): string[] => []);
  }

  /** Removes the pod's directory. */
  async remove(uid: string): Promise<void> {
    this.#written.delete(uid);
    await this.#serialize(uid, () => removeTree(this.#directory(uid)));
  }

  async #serialize(uid: string, work: () => Promise<unknown>): Promise<void> {
    const before = this.#queues.get(uid) ?? Promise.resolve();
    const task = before
      .catch(() => {})
      .then(work)
      .then(() => {});
    this.#queues.set(uid, task);
    try {
      await task;
    } finally {
      if (this.#queues.get(uid) === task) this.#queues.delete(uid);
    }
  }

  /** Writes atomically; resolves with false on failure. */
  async #write(uid: string, file: string, content: string | Uint8Array): Promise<boolean> {
    const path = join(this.#directory(uid), file);
    try {
      await mkdir(this.#directory(uid), { recursive: true, mode: 0o755 });
      await writeFile(`${path}.next`, content, { mode: MODE });
      await rename(`${path}.next`, path);
      return true;
    } catch (error) {
      this.#log.warn({ uid, error: messageOf(error) }, 'failed to write pod checkpoint');
      return false;
    }
  }

  async #readPod(uid: string): Promise<SavedPod | undefined> {
    const encrypted = await this.#bytes(uid, POD_FILE);
    if (encrypted === undefined) return this.#parse(uid, await this.#bytes(uid, PLAIN_POD_FILE));
    const text = this.#vault.decrypt(uid, encrypted);
    if (text === undefined) {
      const error = 'it is corrupt, or encrypted with the key of another cluster';
      this.#log.warn({ uid, error }, 'failed to read pod checkpoint');
    }
    return this.#parse(uid, text);
  }

  #parse<T>(uid: string, text: Uint8Array | undefined): T | undefined {
    if (text === undefined) return undefined;
    try {
      return JSON.parse(Buffer.from(text).toString('utf8')) as T;
    } catch (error) {
      this.#log.warn({ uid, error: messageOf(error) }, 'failed to read pod checkpoint');
      return undefined;
    }
  }

  #bytes(uid: string, file: string): Promise<Buffer | undefined> {
    return readFile(join(this.#directory(uid), file)).catch(() => undefined);
  }

  #directory(uid: string): string {
    return join(this.#root, 'pods', uid);
  }
}

export type References = {
  readonly configMaps: ReadonlySet<string>;
  readonly secrets: ReadonlySet<string>;
  readonly claims: ReadonlySet<string>;
};

/** Every write of a ConfigMap, Secret or claim asks for the references of its namespace's pods. */
const knownReferences = new WeakMap<Pod, References>();

/** Names of the ConfigMaps, Secrets and claims that the pod refers to. */
export function referencesOf(pod: Pod): References {
  let references = knownReferences.get(pod);
  if (references === undefined) {
    references = findReferences(pod);
    knownReferences.set(pod, references);
  }
  return references;
}

function findReferences(pod: Pod): References {
  const configMaps = new Set<string>();
  const secrets = new Set<string>();
  const claims = new Set<string>();
  const add = (set: Set<string>, name: string | undefined) => {
    if (name) set.add(name);
  };
  for (const { spec } of containersOf(pod)) {
    for (const { configMapRef, secretRef } of spec.envFrom ?? []) {
      add(configMaps, configMapRef?.name);
      add(secrets, secretRef?.name);
    }
    for (const { valueFrom } of spec.env ?? []) {
      add(configMaps, valueFrom?.configMapKeyRef?.name);
      add(secrets, valueFrom?.secretKeyRef?.name);
    }
  }
  for (const volume of pod.spec.volumes ?? []) {
    const { configMap, secret, projected } = volume;
    add(claims, claimNameOf(pod, volume));
    add(configMaps, configMap?.name);
    add(secrets, secret?.secretName);
    add(secrets, volume.csi?.nodePublishSecretRef?.name);
    for (const source of projected?.sources ?? []) {
      add(configMaps, source.configMap?.name);
      add(secrets, source.secret?.name);
    }
  }
  for (const { name } of pod.spec.imagePullSecrets ?? []) add(secrets, name);
  return { configMaps, secrets, claims };
}

/** The checkpoint omits volatile fields, so that a status update causes no write. */
function savedPod(pod: Pod, objects: ObjectSource & ClaimSource): SavedPod {
  const namespace = pod.metadata.namespace ?? 'default';
  const { configMaps, secrets, claims: names } = referencesOf(pod);
  const claims = [...names].flatMap((name) => objects.claim(namespace, name) ?? []);
  const { resourceVersion: _, managedFields: __, ...metadata } = pod.metadata;
  const { phase, startTime, qosClass } = pod.status ?? {};
  return {
    pod: { ...pod, metadata, status: { phase, startTime, qosClass } },
    configMaps: [...configMaps].flatMap((name) => objects.configMap(namespace, name) ?? []),
    secrets: [...secrets].flatMap((name) => objects.secret(namespace, name) ?? []),
    ...(claims.length > 0 ? { claims, persistentVolumes: volumesOf(claims, objects) } : {}),
  };
}

function volumesOf(
  claims: readonly PersistentVolumeClaim[],
  objects: ClaimSource,
): readonly PersistentVolume[] {
  return claims.flatMap(({ spec }) =>
    spec?.volumeName ? (objects.persistentVolume(spec.volumeName) ?? []) : [],
  );
}

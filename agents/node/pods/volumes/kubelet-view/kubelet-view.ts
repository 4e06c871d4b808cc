/** Shows all pods' volumes in `<kubelet dir>/pods`, as long as a pod mounts that directory. */

import { messageOf } from '../../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../../src/lib/keyed-mutex.ts';
import type { Pod } from '../../../../common/kinds.ts';
import { uidOf } from '../../common/pod-spec.ts';
import { namesIn } from '../mounter.ts';
import { readsPodDirectories, type ViewEntry } from './layout.ts';
import { recordsIn, type ViewDeps } from './records.ts';
import type { ViewFiles } from './view-files.ts';

export class KubeletView {
  readonly #deps: ViewDeps;
  /** The mounted volumes of every pod that this process has set up, by uid. */
  readonly #entries = new Map<string, readonly ViewEntry[]>();
  /** The uids of the pods that mount the directory. */
  readonly #readers = new Set<string>();
  /** The uids of the pods whose entries are all in place. */
  readonly #shown = new Set<string>();
  readonly #mutex = new KeyedMutex();
  /** Loaded for the first reader. */
  #files: ViewFiles | undefined;

  constructor(deps: ViewDeps) {
    this.#deps = deps;
  }

  /** Takes over the view of an earlier process. Its mounts stay, since a backup may be running. */
  async init(): Promise<void> {
    if ((await this.uids()).length === 0) return;
    for (const uid of await (await this.#load()).restore()) this.#readers.add(uid);
    await this.#hideIfUnread();
  }

  /** Notes the pod's volumes. For a new reader, resolves once the other pods are shown too. */
  async add(pod: Pod, entries: readonly ViewEntry[]): Promise<void> {
    const uid = uidOf(pod);
    this.#entries.set(uid, entries);
    this.#shown.delete(uid);
    if (!readsPodDirectories(pod, this.#deps.kubeletDir)) return this.show(uid);
    this.#readers.add(uid);
    for (const other of new Set([uid, ...this.#entries.keys()])) await this.show(other);
  }

  /** Shows what is missing of a pod. Never rejects: no pod depends on being seen. */
  async show(uid: string): Promise<void> {
    if (this.#readers.size === 0) return;
    const warn = (error: unknown, volume?: string) => {
      this.#shown.delete(uid);
      const fields = { uid, volume, error: messageOf(error) };
      this.#deps.log.warn(fields, "failed to show a pod's volumes in the kubelet directory");
    };
    await this.#locked(uid, async (files) => {
      const entries = this.#entries.get(uid);
      if (entries === undefined || this.#readers.size === 0 || this.#shown.has(uid)) return;
      this.#shown.add(uid);
      await files.showPod(uid, { isReader: this.#readers.has(uid) });
      for (const entry of entries) {
        await files.showVolume(uid, entry).catch((error: unknown) => warn(error, entry.volume));
      }
    }).catch(warn);
  }

  /** Releases a volume whose mount was lost. Idempotent. */
  async forget(uid: string, volume: string): Promise<void> {
    const others = this.#entries.get(uid)?.filter((entry) => entry.volume !== volume);
    if (others) this.#entries.set(uid, others);
    if (this.#files) await this.#locked(uid, (files) => files.hideVolume(uid, volume));
  }

  /** Removes the pod from the view, and the whole view with its last reader. Idempotent. */
  async remove(uid: string): Promise<void> {
    this.#entries.delete(uid);
    if (this.#files === undefined) return;
    await this.#locked(uid, (files) => this.#hide(files, uid));
    if (this.#readers.delete(uid)) await this.#hideIfUnread();
  }

  /** The uids of the pods in the view. */
  uids(): Promise<readonly string[]> {
    return namesIn(recordsIn(this.#deps.root));
  }

  /** What cannot be removed now is tried again when its pod ends. */
  async #hideIfUnread(): Promise<void> {
    for (const uid of await this.uids()) {
      await this.#locked(uid, async (files) => {
        if (this.#readers.size === 0) await this.#hide(files, uid);
      }).catch((error: unknown) => {
        const fields = { uid, error: messageOf(error) };
        this.#deps.log.warn(fields, "failed to remove a pod's volumes from the kubelet directory");
      });
    }
  }

  #hide(files: ViewFiles, uid: string): Promise<void> {
    this.#shown.delete(uid);
    return files.hidePod(uid);
  }

  async #locked(uid: string, work: (files: ViewFiles) => Promise<void>): Promise<void> {
    const files = await this.#load();
    const unlock = await this.#mutex.take(uid);
    await work(files).finally(unlock);
  }

  async #load(): Promise<ViewFiles> {
    const { ViewFiles } = await import('./view-files.ts');
    this.#files ??= new ViewFiles(this.#deps);
    return this.#files;
  }
}

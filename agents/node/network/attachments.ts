/**
 * One file per CNI attachment. It is written before ADD, so that DEL is possible after any crash.
 */

import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { messageOf } from '../../../src/lib/errors.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { CniResult, HostPort } from '../common/pod-attachment.ts';
import type { CniConfig } from './cni.ts';

export type Attachment = {
  readonly config: CniConfig;
  /** The pod's IPs; empty while ADD is in progress. */
  readonly ips: readonly string[];
  readonly hostPorts: readonly HostPort[];
  readonly args: Readonly<Record<string, string>>;
  /** The result of ADD; absent in files of the first releases. */
  readonly result?: CniResult;
};

const SUFFIX = '.json';
/** The valid link names. A link's name comes from a CNI plugin and ends up in commands. */
const LINK_NAME = /^[a-z][\w.-]{0,14}$/i;

const UNREADABLE: Attachment = {
  config: { cniVersion: '', name: '', plugins: [] },
  ips: [],
  hostPorts: [],
  args: {},
};

export class AttachmentFiles {
  readonly #directory: string;
  readonly #log: Logger;
  /** The files that `all` has read, as it does after each pod starts. Nobody else writes them. */
  readonly #cached = new Map<string, Promise<Attachment | undefined>>();

  constructor(directory: string, log: Logger) {
    this.#directory = directory;
    this.#log = log;
  }

  async read(containerId: string): Promise<Attachment | undefined> {
    const text = await readFile(this.#path(containerId), 'utf8').catch(() => undefined);
    if (text === undefined) return undefined;
    try {
      return JSON.parse(text) as Attachment;
    } catch (error) {
      // A corrupt file must not stop the node; its IP is released as an orphaned reservation.
      const facts = { containerId, error: messageOf(error) };
      this.#log.warn(facts, 'the file of a CNI attachment is corrupt');
      return undefined;
    }
  }

  async write(containerId: string, attachment: Attachment): Promise<void> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    const temporary = `${this.#path(containerId)}.new`;
    await writeFile(temporary, JSON.stringify(attachment), { mode: 0o600, flush: true });
    await rename(temporary, this.#path(containerId));
    this.#cached.delete(containerId);
  }

  async remove(containerId: string): Promise<void> {
    await rm(this.#path(containerId), { force: true });
    this.#cached.delete(containerId);
  }

  /** Ids of all containers with an attachment. */
  async list(): Promise<string[]> {
    const names = await readdir(this.#directory).catch(() => []);
    return names
      .filter((name) => name.endsWith(SUFFIX))
      .map((name) => name.slice(0, -SUFFIX.length));
  }

  /**
   * All attachments by container id. An unreadable one is listed without IPs: its container may
   * still run.
   */
  async all(): Promise<ReadonlyMap<string, Attachment>> {
    const found = new Map<string, Attachment>();
    for (const containerId of await this.list()) {
      // The promise is cached, so that a write that ends during the read discards its result.
      const reading = this.#cached.get(containerId) ?? this.read(containerId);
      this.#cached.set(containerId, reading);
      const attachment = await reading;
      if (attachment === undefined) this.#cached.delete(containerId);
      found.set(containerId, attachment ?? UNREADABLE);
    }
    return found;
  }

  #path(containerId: string): string {
    return `${this.#directory}/${containerId}${SUFFIX}`;
  }
}

/** The pod of an attachment, its IPs, and the host's end of its link if the plugin names one. */
export function sandboxOf({ args, ips, result }: Attachment) {
  // `ptp` and `bridge` list the host's end of the pair right before the pod's.
  const interfaces = result?.interfaces ?? [];
  const link = interfaces[interfaces.findIndex(({ sandbox }) => sandbox) - 1]?.name ?? '';
  return {
    namespace: args['K8S_POD_NAMESPACE'] ?? '',
    name: args['K8S_POD_NAME'] ?? '',
    podUid: args['K8S_POD_UID'] ?? '',
    ips,
    link: LINK_NAME.test(link) ? link : undefined,
  };
}

/**
 * Gives each pod with `hostUsers: false` a range of the node's ids that no other pod has. The range
 * is stored in the pod's directory, so it outlasts a restart and is free once that directory is
 * removed.
 */

import { mkdir, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { jsonOrUndefined } from '../../../../src/lib/json-or-undefined.ts';
import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { ifMissing } from '../../../../src/lib/missing-files.ts';
import { writePrivateFile } from '../../../../src/lib/private-file.ts';
import type { Pod } from '../../../common/kinds.ts';
import { uidOf } from '../common/pod-spec.ts';
import type { UserNamespace } from '../ports.ts';

/** As a kubelet's default. */
const IDS_PER_POD = 65_536;
/**
 * The ranges begin above those that useradd, LXD and systemd-nspawn hand out, so that no user of the
 * machine shares an id with a pod. They end below the ids that systemd reserves again.
 */
const FIRST_ID = 0x7000_0000;
const RANGES = 4_094;
const FILE = 'userns';

export class UserNamespaces {
  readonly #pods: string;
  readonly #mutex = new KeyedMutex();

  /** @param root the pod agent's directory. */
  constructor(root: string) {
    this.#pods = join(root, 'pods');
  }

  /** The range of the pod's sandbox; undefined if the sandbox has the host's users. */
  async of(pod: Pod): Promise<UserNamespace | undefined> {
    return pod.spec.hostUsers === false ? this.#read(uidOf(pod)) : undefined;
  }

  /** The pod's range, which is allocated at the first call. Rejects if it cannot be stored. */
  async allocate(pod: Pod, signal: AbortSignal): Promise<UserNamespace> {
    const uid = uidOf(pod);
    const unlock = await this.#mutex.take(FILE, signal);
    try {
      const own = await this.#read(uid);
      if (own !== undefined) return own;
      const range = await this.#free();
      await mkdir(join(this.#pods, uid), { recursive: true, mode: 0o755 });
      await writePrivateFile(join(this.#pods, uid, FILE), JSON.stringify(range));
      return range;
    } finally {
      unlock();
    }
  }

  async #free(): Promise<UserNamespace> {
    const taken = new Set<number | undefined>();
    for (const uid of await readdir(this.#pods).catch(ifMissing([]))) {
      taken.add((await this.#read(uid))?.hostId);
    }
    for (let index = 0; index < RANGES; index++) {
      const hostId = FIRST_ID + index * IDS_PER_POD;
      if (!taken.has(hostId)) return { hostId, length: IDS_PER_POD };
    }
    throw new SkeinError(
      'store-full',
      `all ${RANGES} user namespaces of this node are taken by pods`,
    );
  }

  /** Rejects if the file exists and cannot be read: its range must not be given to another pod. */
  async #read(uid: string): Promise<UserNamespace | undefined> {
    const text = await readFile(join(this.#pods, uid, FILE), 'utf8').catch(ifMissing(''));
    return jsonOrUndefined(text) as UserNamespace | undefined;
  }
}

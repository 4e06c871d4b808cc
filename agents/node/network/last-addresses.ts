/**
 * Each pod's last IPs, so that a recreated sandbox gets them again: after a partitioned node reboots,
 * its EndpointSlices still have the old ones. Only a hint: without it the pod gets new IPs.
 */

import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { jsonOrUndefined } from '../../../src/lib/json-or-undefined.ts';

/** The most pods to remember: twice the pods of a full node. The oldest are forgotten first. */
const PODS_MAX = 256;

export class LastAddresses {
  readonly #path: string;
  #addresses: Promise<Map<string, string>> | undefined;
  #writing: Promise<void> = Promise.resolve();

  constructor(path: string) {
    this.#path = path;
  }

  /** The addresses that the pod of this uid had last. */
  async of(podUid: string): Promise<readonly string[]> {
    return (await this.#load()).get(podUid)?.split(',') ?? [];
  }

  /** Rejects when the file cannot be written. */
  async remember(podUid: string, ips: readonly string[]): Promise<void> {
    const address = ips.join(',');
    const addresses = await this.#load();
    if (addresses.get(podUid) === address) return;
    addresses.delete(podUid);
    addresses.set(podUid, address);
    for (const oldest of addresses.keys()) {
      if (addresses.size <= PODS_MAX) break;
      addresses.delete(oldest);
    }
    const text = JSON.stringify(Object.fromEntries(addresses));
    this.#writing = this.#writing.catch(() => {}).then(() => this.#write(text));
    await this.#writing;
  }

  #load(): Promise<Map<string, string>> {
    this.#addresses ??= readFile(this.#path, 'utf8').then(
      (text) => parse(text),
      () => new Map(),
    );
    return this.#addresses;
  }

  async #write(text: string): Promise<void> {
    await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
    await writeFile(`${this.#path}.new`, text, { mode: 0o600 });
    await rename(`${this.#path}.new`, this.#path);
  }
}

function parse(text: string): Map<string, string> {
  const entries = Object.entries(jsonOrUndefined(text) ?? {});
  return new Map(entries.flatMap(([uid, ip]) => (typeof ip === 'string' ? [[uid, ip]] : [])));
}

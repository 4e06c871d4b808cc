/** A client that writes ConfigMaps one after the other and records which were acknowledged. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { waitFor } from './cluster.ts';

/** Enough to show that writes continue. */
const WRITES_AFTER = 10;
/** Without it the writer and the nodes would take both cores. */
const PAUSE_MS = 20;

export const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';

type List = { readonly items: readonly { readonly metadata: { readonly name: string } }[] };

/** Names must be unique: give each test its own prefix. */
export class Writes {
  readonly acknowledged: string[] = [];
  readonly #client: ApiClient;

  constructor(client: ApiClient) {
    this.#client = client;
  }

  /** Sends one write to one host; true when acknowledged. */
  async write(host: string, name: string): Promise<boolean> {
    return (await this.#failureOf(host, name)) === undefined;
  }

  /** Repeats a write through `host` until it is acknowledged. */
  async until(host: string, name: string): Promise<void> {
    await waitFor('an acknowledged write', () => this.write(host, name));
  }

  /**
   * Writes through `host` while `work` runs and a little longer, each write once. Returns a line
   * for each that was not acknowledged.
   */
  async failedWhile(host: string, prefix: string, work: () => Promise<unknown>): Promise<string[]> {
    const failures: string[] = [];
    let isWorking = true;
    const write = async () => {
      for (let count = 0, after = 0; after < WRITES_AFTER; count++) {
        if (isWorking) await sleep(PAUSE_MS);
        else after++;
        const failure = await this.#failureOf(host, `${prefix}-${count}`);
        if (failure !== undefined) failures.push(`${prefix}-${count}: ${failure}`);
      }
    };
    const done = work().finally(() => {
      isWorking = false;
    });
    await Promise.all([done, write()]);
    return failures;
  }

  /** Returns acknowledged writes that are missing at `host`. */
  async missingAt(host: string): Promise<readonly string[]> {
    const list = await this.#client.json<List>(host, CONFIG_MAPS);
    const names = new Set(list.items.map(({ metadata }) => metadata.name));
    return this.acknowledged.filter((name) => !names.has(name));
  }

  async #failureOf(host: string, name: string): Promise<string | undefined> {
    const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data: { name } };
    const { code, text } = await this.#client
      .call(host, CONFIG_MAPS, { method: 'POST', body })
      .catch((error: unknown) => ({ code: 0, text: messageOf(error) }));
    // A retry of a write whose first response was lost gets AlreadyExists: then it counts as
    // acknowledged.
    if (code !== 201 && code !== 409) return `${code} ${text}`;
    this.acknowledged.push(name);
    return undefined;
  }
}

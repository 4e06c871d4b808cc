/**
 * Names for the logs of containers where log shippers of any cluster look for them:
 * `/var/log/containers/<pod>_<namespace>_<container>-<id>.log` -> `/var/log/pods/<namespace>_<pod>_<uid>/<container>/<restarts>.log`
 * -> the file of the runtime. They follow what the runtime says of its containers, and nothing else depends on them.
 */

import { lstat, mkdir, readdir, readlink, rm, rmdir, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { withTimeout } from '../common/deadlines.ts';
import { ownedBy } from '../common/labels.ts';
import type { ContainerEvent, ContainerRuntime, ContainerSummary } from '../ports.ts';

export type LogLinksDeps = {
  readonly runtime: Pick<ContainerRuntime, 'inspect' | 'list'>;
  readonly clock: Clock;
  readonly log: Logger;
};

type Container = Pick<ContainerSummary, 'id' | 'labels'>;
/** The two names of a log, the one that shippers read first. */
type Names = { readonly flat: string; readonly nested: string };

/** Ids of Docker end our names; others' files are left alone. */
const OURS = /_[^_]+-[0-9a-f]{64}\.log$/;
const SUFFIX = '.log';
const ID_END = 64 + SUFFIX.length;

export class LogLinks {
  readonly #deps: LogLinksDeps;
  readonly #root: string;
  /** One change after another: the last word of the runtime must win. */
  #turn: Promise<void> = Promise.resolve();

  /** @param root the directory of the machine's logs: /var/log. */
  constructor(deps: LogLinksDeps, root: string) {
    this.#deps = deps;
    this.#root = root;
  }

  /** Takes an event of the runtime. */
  heard({ kind, ...container }: ContainerEvent, signal: AbortSignal): void {
    if (kind === 'started') this.#next(() => this.#add(container, signal));
    else if (kind === 'removed') this.#next(() => this.#remove(container));
  }

  /** Events may have been missed: compares with everything there is. */
  compare(label: string, signal: AbortSignal): void {
    this.#next(async () => {
      const { runtime, clock } = this.#deps;
      const call = { clock, signal };
      const found = await withTimeout('list', call, (inner) => runtime.list(label, inner));
      for (const container of found) await this.#add(container, signal);
      await removeLogLinks(this.#root, new Set(found.map(({ id }) => id)));
    });
  }

  /** Resolves when everything heard so far is done. */
  settled(): Promise<void> {
    return this.#turn;
  }

  #next(work: () => Promise<void>): void {
    this.#turn = this.#turn.then(work).catch((error: unknown) => {
      this.#deps.log.debug(
        { error: messageOf(error) },
        'names of container logs are not up to date',
      );
    });
  }

  async #add(container: Container, signal: AbortSignal): Promise<void> {
    const names = this.#namesOf(container);
    if (names === undefined || (await exists(names.flat))) return;
    const { runtime, clock } = this.#deps;
    const info = await withTimeout('inspect', { clock, signal }, (inner) =>
      runtime.inspect(container.id, inner),
    );
    const target = info?.kept?.logPath;
    if (!target) return;
    await mkdir(dirname(names.nested), { recursive: true, mode: 0o755 });
    await mkdir(dirname(names.flat), { recursive: true, mode: 0o755 });
    await link(target, names.nested);
    await link(names.nested, names.flat);
  }

  async #remove(container: Container): Promise<void> {
    const names = this.#namesOf(container);
    if (names === undefined) return;
    await rm(names.flat, { force: true });
    await removeNested(names.nested);
  }

  /** Undefined for sandboxes, which say nothing, and for containers of others. */
  #namesOf({ id, labels }: Container): Names | undefined {
    const owner = ownedBy(labels);
    if (owner?.container === undefined) return undefined;
    const { podName, podNamespace, podUid, container, restartCount } = owner;
    return {
      flat: join(this.#root, 'containers', `${podName}_${podNamespace}_${container}-${id}.log`),
      nested: join(
        this.#root,
        'pods',
        `${podNamespace}_${podName}_${podUid}`,
        container,
        `${restartCount}.log`,
      ),
    };
  }
}

/** Removes the names of all containers but those with these ids. */
export async function removeLogLinks(
  root: string,
  alive: ReadonlySet<string> = new Set(),
): Promise<void> {
  const directory = join(root, 'containers');
  for (const name of await readdir(directory).catch((): string[] => [])) {
    if (!OURS.test(name) || alive.has(name.slice(-ID_END, -SUFFIX.length))) continue;
    const flat = join(directory, name);
    const nested = await readlink(flat).catch(() => undefined);
    if (!nested?.startsWith(join(root, 'pods/'))) continue;
    await rm(flat, { force: true });
    await removeNested(nested);
  }
}

/** With the directories of container and pod, once they are empty. */
async function removeNested(path: string): Promise<void> {
  await rm(path, { force: true });
  await rmdir(dirname(path)).catch(() => {});
  await rmdir(dirname(dirname(path))).catch(() => {});
}

/** An older link of that name is replaced. */
async function link(target: string, path: string): Promise<void> {
  await rm(path, { force: true });
  await symlink(target, path);
}

function exists(path: string): Promise<boolean> {
  return lstat(path).then(
    () => true,
    () => false,
  );
}

/**
 * The kubelet's log symlinks, for log shippers:
 * `/var/log/containers/<pod>_<namespace>_<container>-<id>.log` ->
 * `/var/log/pods/<namespace>_<pod>_<uid>/<container>/<restarts>.log` -> the runtime's log file.
 * On containerd the path in /var/log/pods is the log file itself, which the runtime removes.
 * The symlinks follow runtime events; nothing in the agent depends on them.
 */

import { lstat, mkdir, readdir, readlink, rename, rm, rmdir, symlink } from 'node:fs/promises';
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
/**
 * `flat` is in /var/log/containers and points to `nested` in /var/log/pods. `flat` is created first
 * and removed last, because the cleanup after a crash finds `nested` through it. Until `nested`
 * exists, the name of `flat` ends in `.pending`: a shipper such as rsyslog skips a new dangling
 * link and does not try again.
 */
type Names = { readonly flat: string; readonly nested: string };

/** Managed symlinks end in a container id; other files are left alone. */
const MANAGED_LINK = /_[^_]+-([0-9a-f]{64})\.(?:log|pending)$/;

export class LogLinks {
  readonly #deps: LogLinksDeps;
  readonly #root: string;
  /** Serializes changes, so that the latest event wins. */
  #queue: Promise<void> = Promise.resolve();

  /** @param root the directory of the machine's logs: /var/log. */
  constructor(deps: LogLinksDeps, root: string) {
    this.#deps = deps;
    this.#root = root;
  }

  /** Adds or removes the symlinks of one container. */
  onEvent({ kind, ...container }: ContainerEvent, signal: AbortSignal): void {
    if (kind === 'started') this.#enqueue(() => this.#add(container, signal));
    else if (kind === 'removed') this.#enqueue(() => this.#remove(container));
  }

  /** Reconciles all symlinks with the runtime, after events may have been missed. */
  resync(label: string, signal: AbortSignal): void {
    this.#enqueue(async () => {
      const { runtime, clock } = this.#deps;
      const call = { clock, signal };
      const found = await withTimeout('list', call, (inner) => runtime.list(label, inner));
      for (const container of found) await this.#add(container, signal);
      await removeLogLinks(this.#root, new Set(found.map(({ id }) => id)));
    });
  }

  /** Resolves when all queued changes are done. */
  drained(): Promise<void> {
    return this.#queue;
  }

  #enqueue(work: () => Promise<void>): void {
    this.#queue = this.#queue.then(work).catch((error: unknown) => {
      this.#deps.log.debug({ error: messageOf(error) }, 'failed to update container log symlinks');
    });
  }

  async #add(container: Container, signal: AbortSignal): Promise<void> {
    const names = this.#namesOf(container);
    if (names === undefined) return;
    if ((await linkExists(names.flat)) && (await linkExists(names.nested))) return;
    const { runtime, clock } = this.#deps;
    const info = await withTimeout('inspect', { clock, signal }, (inner) =>
      runtime.inspect(container.id, inner),
    );
    const target = info?.kept?.logPath;
    if (!target) return;
    const pending = names.flat.replace(/\.log$/, '.pending');
    const isLogNested = target === names.nested;
    // The real log of another container may have the name, after a change of the runtime.
    if (!isLogNested && (await isRealFile(names.nested))) return;
    await link(names.nested, pending);
    if (!isLogNested) await link(target, names.nested);
    await rename(pending, names.flat);
  }

  async #remove(container: Container): Promise<void> {
    const names = this.#namesOf(container);
    if (names !== undefined) await removeLinks(names);
  }

  /** Undefined for sandboxes and unmanaged containers. */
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

/** Removes the symlinks of all containers except those in `alive`. */
export async function removeLogLinks(
  root: string,
  alive: ReadonlySet<string> = new Set(),
): Promise<void> {
  const directory = join(root, 'containers');
  for (const name of await readdir(directory).catch((): string[] => [])) {
    const [, id] = MANAGED_LINK.exec(name) ?? [];
    if (id === undefined || alive.has(id)) continue;
    const flat = join(directory, name);
    const nested = await readlink(flat).catch(() => undefined);
    if (nested?.startsWith(join(root, 'pods/'))) await removeLinks({ flat, nested });
  }
}

/** Also removes the container and pod directories once they are empty, but never a real log. */
async function removeLinks({ flat, nested }: Names): Promise<void> {
  const found = await lstat(nested).catch(() => undefined);
  if (found?.isSymbolicLink()) await rm(nested, { force: true });
  await rmdir(dirname(nested)).catch(() => {});
  await rmdir(dirname(dirname(nested))).catch(() => {});
  await rm(flat, { force: true });
}

/** Creates a symlink, replacing an older one of that name. */
async function link(target: string, path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  await rm(path, { force: true });
  await symlink(target, path);
}

function isRealFile(path: string): Promise<boolean> {
  return lstat(path).then(
    (found) => found.isFile(),
    () => false,
  );
}

/** True also for a link whose target is gone. */
function linkExists(path: string): Promise<boolean> {
  return lstat(path).then(
    () => true,
    () => false,
  );
}

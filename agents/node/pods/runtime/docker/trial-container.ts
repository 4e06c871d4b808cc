/** Tries out Docker's default OCI runtime, for `skein doctor` and for labs. */

import { randomUUID } from 'node:crypto';
import type Docker from 'dockerode';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';
import { dockerAt } from './docker-client.ts';
import { dockerMessage, statusCodeOf } from './docker-errors.ts';
import { execToEnd } from './docker-exec.ts';
import { createDockerRuntime } from './docker-runtime.ts';
import { type OciConfig, readOciConfig } from './oci-config.ts';

export type RuntimeTrial<T> =
  | { readonly kind: 'ran'; readonly found: T }
  | { readonly kind: 'refused'; readonly complaint: string };

/** The trial's container, while it runs. */
export type TrialContainer = {
  readonly id: string;
  /** A command of its image that does nothing. */
  readonly idleCommand: readonly string[];
  /** Undefined if the configuration that Docker has written for it cannot be read. */
  ociConfig(): Promise<OciConfig | undefined>;
};

const TRIAL_COMMAND = ['/bin/sleep', '0'] as const;

/** If the caller is killed, the container ends after this time, and Docker removes it. */
const LIFETIME_SECONDS = 120;
const CLEANUP_DEADLINE_MS = 10_000;
/** The daemon's own log driver may need a server, and pods do not use that driver. */
const NO_LOG = { Type: 'none', Config: {} };

/**
 * Starts a container without a network, runs a command in it, and calls `inspect` while the
 * container runs. Removes the container, and its image unless Docker had that image before. Rejects
 * if the trial fails for another reason than the start or the command.
 */
export async function tryDefaultRuntime<T>(
  socketPath: string,
  inspect: (container: TrialContainer) => Promise<T>,
  signal: AbortSignal,
): Promise<RuntimeTrial<T>> {
  const docker = dockerAt(socketPath);
  const runtime = createDockerRuntime({ socketPath });
  const cleanup = () => AbortSignal.timeout(CLEANUP_DEADLINE_MS);
  await using undo = new AsyncDisposableStack();
  if (!(await runtime.image(SANDBOX_IMAGE, signal))) {
    await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
    // Docker refuses if a node has begun to use the image meanwhile.
    const removal = () => docker.getImage(SANDBOX_IMAGE).remove({ abortSignal: cleanup() });
    undo.defer(() => removal().catch(() => {}));
  }
  const container = await docker.createContainer({
    name: `skein-trial-${randomUUID()}`,
    Image: SANDBOX_IMAGE,
    Cmd: ['/bin/sleep', String(LIFETIME_SECONDS)],
    NetworkDisabled: true,
    HostConfig: { NetworkMode: 'none', AutoRemove: true, Init: false, LogConfig: NO_LOG },
    abortSignal: signal,
  });
  undo.defer(async () => {
    await runtime.remove(container.id, cleanup());
    // If Docker's own removal came first, the call above has not waited for it.
    await container.wait({ condition: 'removed', abortSignal: cleanup() }).catch(() => {});
  });
  const complaint = await complaintOf(docker, container, signal);
  if (complaint !== undefined) return { kind: 'refused', complaint };
  const { id } = container;
  const ociConfig = async () =>
    readOciConfig(id, (await container.inspect({ abortSignal: signal })).State.Pid);
  return { kind: 'ran', found: await inspect({ id, idleCommand: TRIAL_COMMAND, ociConfig }) };
}

async function complaintOf(
  docker: Docker,
  container: Docker.Container,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    await container.start({ abortSignal: signal });
    const run = { id: container.id, command: TRIAL_COMMAND };
    const { exitCode, output } = await execToEnd(docker, run, signal);
    return exitCode === 0 ? undefined : `a command exits with ${exitCode}: ${output.trim()}`;
  } catch (error) {
    if (statusCodeOf(error) === undefined) throw error;
    return dockerMessage(error).trim();
  }
}

/** The container runtime port on Docker's API. */

import { readFile } from 'node:fs/promises';
import { inspect } from 'node:util';
import type Docker from 'dockerode';
import type {
  ExecOptions,
  ExecSession,
  LogOptions,
} from '../../../../../src/contracts/container-streams.ts';
import { abortError, sleep } from '../../../../../src/lib/async.ts';
import { backoffMs } from '../../../../../src/lib/backoff.ts';
import { type Clock, systemClock } from '../../../../../src/lib/clock.ts';
import { exists } from '../../../../../src/lib/missing-files.ts';
import { http } from '../../../../../src/lib/node-http.ts';
import { entropyRandom, type Random } from '../../../../../src/lib/random.ts';
import type { LinuxContainerUser } from '../../../../common/kinds.ts';
import { Hierarchies } from '../../cgroups/hierarchies.ts';
import { digestOfTag } from '../../images/names.ts';
import type {
  ContainerEvent,
  ContainerInspection,
  ContainerLimits,
  ContainerRequest,
  ContainerRuntime,
  ContainerSummary,
  ExecResult,
  ExecSyncOptions,
  ImageAccounts,
  ImageInfo,
  ImageSummary,
  PullOutcome,
  PullProgress,
  RegistryAuth,
  RuntimeInfo,
  SandboxRequest,
  SeLinuxLabels,
} from '../../ports.ts';
import { withheldCapabilities } from '../capabilities.ts';
import {
  LOG_ROTATION,
  type LogRotation,
  PULL_STALL_MS,
  REGISTRY_ANSWER_MS,
  type RuntimeOptions,
} from '../options.ts';
import { hasNamedPage } from '../pull-failure.ts';
import { busyboxTar } from '../sandbox-image.ts';
import { type ContainerSpec, pauseContainerOf, podContainerOf } from './container-spec.ts';
import { ContainerdStore, dockerInfo, usesContainerdStore } from './containerd-store.ts';
import { dockerAt } from './docker-client.ts';
import { dockerMessage, runtimeError, statusCodeOf } from './docker-errors.ts';
import { watchEvents } from './docker-events.ts';
import { attachSession, execSession, execToEnd } from './docker-exec.ts';
import { inspectionOf, stateOf } from './docker-inspection.ts';
import { resizeConfig } from './docker-limits.ts';
import { dockerLogs } from './docker-logs.ts';
import { pullImage, restoreName } from './docker-pull.ts';
import { createBody, imitatesPrivileged, stopTimeout } from './docker-request.ts';
import { hostDevices } from './host-devices.ts';
import { ImageAccountsReader } from './image-accounts.ts';
import { mayLackLastLines } from './lost-lines.ts';
import { processUser } from './oci-config.ts';
import { openFilesLimit } from './open-files.ts';
import { recursiveReadOnlyRuntimes } from './recursive-read-only.ts';

/** The default socket is /var/run/docker.sock. */
export type DockerRuntimeOptions = Partial<RuntimeOptions>;

/** Backoff for reconnecting the event stream. */
const EVENTS_RETRY = { initialMs: 200, maxMs: 5_000 };
/** Connections that are kept open between exec probes. */
const PROBE_CONNECTIONS_MAX = 4;
/** For the removal of a sandbox that did not start. */
const DISCARD_MS = 30_000;
const PID_FILE = '/var/run/docker.pid';
/** Exists while SELinux is enforcing or permissive. */
const SELINUX_MODE = '/sys/fs/selinux/enforce';

/** A runtime that speaks to the Docker daemon at a socket. */
export function createDockerRuntime(options: DockerRuntimeOptions = {}): DockerRuntime {
  return new DockerRuntime(options);
}

/**
 * An HTTP agent that is cheap to inspect. dockerode formats every request for its debug log, even
 * if that log is off, and the request includes the agent with all its open sockets. With a hundred
 * concurrent calls this takes seconds of CPU time.
 */
class TerseAgent extends http.Agent {
  [inspect.custom](): string {
    return 'Agent';
  }
}

export class DockerRuntime implements ContainerRuntime {
  readonly name = 'docker';
  readonly #docker: Docker;
  readonly #probeDocker: Docker;
  readonly #containerd = new ContainerdStore();
  readonly #cgroups = new Hierarchies();
  readonly #accounts: ImageAccountsReader;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #registryAnswerMs: number;
  readonly #logRotation: LogRotation;

  constructor(options: DockerRuntimeOptions) {
    const { socketPath = '/var/run/docker.sock', registryAnswerMs = REGISTRY_ANSWER_MS } = options;
    // No keep-alive: a daemon that is shutting down still serves open connections, and would start
    // containers that it is about to kill.
    const agent = new TerseAgent({ keepAlive: false });
    this.#docker = dockerAt(socketPath, { agent });
    // A probe starts no container, so its three calls may share a connection.
    const reusing = new TerseAgent({ keepAlive: true, maxFreeSockets: PROBE_CONNECTIONS_MAX });
    this.#probeDocker = dockerAt(socketPath, { agent: reusing });
    this.#clock = options.clock ?? systemClock;
    this.#random = options.random ?? entropyRandom();
    this.#registryAnswerMs = registryAnswerMs;
    this.#logRotation = options.logRotation ?? LOG_ROTATION;
    this.#accounts = new ImageAccountsReader(this.#docker, this);
  }

  async info(signal: AbortSignal): Promise<RuntimeInfo> {
    const info = await this.#call('reading the runtime', signal, () =>
      dockerInfo(this.#docker, signal),
    );
    // Pods also run if containerd cannot be asked; `skein doctor` reports that.
    const containerdRoot = usesContainerdStore(info)
      ? await this.#containerd.root(info, signal).catch(() => undefined)
      : undefined;
    const version = `docker://${info.ServerVersion ?? 'unknown'}`;
    return {
      version,
      rootDir: containerdRoot ?? info.DockerRootDir ?? '/var/lib/docker',
      groupDriver: info.CgroupDriver === 'systemd' ? 'systemd' : 'cgroupfs',
      handlers: ['', ...Object.keys(info.Runtimes ?? {}).sort()],
      recursiveReadOnly: recursiveReadOnlyRuntimes(info),
      hasProxy: Boolean(info.HttpsProxy),
      hasMirrors: Boolean(info.RegistryConfig?.Mirrors?.length),
    };
  }

  async daemonPid(): Promise<number | undefined> {
    return Number(await readFile(PID_FILE, 'utf8').catch(() => '')) || undefined;
  }

  async ensureSandboxImage(image: string, signal: AbortSignal): Promise<void> {
    if (await this.image(image, signal)) return;
    const [repo = image, tag = 'latest'] = image.split(':');
    const tar = await busyboxTar();
    await this.#call(`making image ${image}`, signal, async () => {
      const stream = await this.#docker.importImage(tar as unknown as string, {
        repo,
        tag,
        abortSignal: signal,
      });
      await drain(stream);
    }).catch(async (error: unknown) => {
      // Docker may answer and close before the request's last, empty write, which then gets EPIPE.
      // So the error counts only if the image is missing.
      if (!(await this.image(image, signal))) throw error;
    });
  }

  async list(label: string, signal: AbortSignal): Promise<readonly ContainerSummary[]> {
    const found = await this.#call('listing containers', signal, () =>
      this.#docker.listContainers({
        all: true,
        filters: { label: [label] },
        abortSignal: signal,
      }),
    );
    return found.map((info) => ({
      id: info.Id,
      labels: info.Labels,
      state: stateOf(info.State),
      paused: info.State === 'paused',
      createdAtMs: info.Created * 1000,
    }));
  }

  async watch(
    label: string,
    listener: { onConnected(): void; onEvent(event: ContainerEvent): void },
    signal: AbortSignal,
  ): Promise<void> {
    let failures = 0;
    while (!signal.aborted) {
      try {
        await watchEvents(
          this.#docker,
          label,
          {
            onConnected: () => {
              failures = 0;
              listener.onConnected();
            },
            onEvent: listener.onEvent,
          },
          signal,
        );
      } catch {
        // The daemon is down: retry. The relist catches up on missed events.
      }
      if (signal.aborted) return;
      const waitMs = backoffMs(failures++, EVENTS_RETRY, this.#random);
      await sleep(waitMs, this.#clock, signal).catch(() => {});
    }
  }

  async runSandbox(request: SandboxRequest, signal: AbortSignal): Promise<string> {
    const id = await this.createContainer(pauseContainerOf(request), signal);
    try {
      await this.start(id, signal);
      return id;
    } catch (error) {
      // If the removal fails too, the next relist finds the container and removes it.
      await this.remove(id, AbortSignal.timeout(DISCARD_MS)).catch(() => {});
      throw error;
    }
  }

  create(request: ContainerRequest, signal: AbortSignal): Promise<string> {
    return this.createContainer(podContainerOf(request), signal);
  }

  /** Creates any container. One of the same name is removed first. */
  async createContainer(request: ContainerSpec, signal: AbortSignal): Promise<string> {
    const cgroupVersion = await this.#cgroups.version();
    const sandbox = request.sandboxId ? await this.#inspect(request.sandboxId, signal) : undefined;
    const openFiles = sandbox && (await openFilesLimit(sandbox));
    const body = createBody(request, {
      logRotation: this.#logRotation,
      cgroupVersion,
      openFiles,
      hostDevices: imitatesPrivileged(request.security) ? await hostDevices() : [],
    });
    const create = () =>
      this.#docker.createContainer({ ...body, name: request.name, abortSignal: signal });
    try {
      return (await create()).id;
    } catch (error) {
      if (statusCodeOf(error) !== 409)
        throw this.#failure(`creating ${request.name}`, error, signal);
    }
    // An earlier attempt whose answer was lost left a container of this name.
    await this.remove(request.name, signal);
    return this.#call(`creating ${request.name}`, signal, async () => (await create()).id);
  }

  async start(id: string, signal: AbortSignal): Promise<void> {
    await this.#call(
      'starting the container',
      signal,
      () => this.#docker.getContainer(id).start({ abortSignal: signal }),
      [304],
    );
  }

  async inspect(id: string, signal: AbortSignal): Promise<ContainerInspection | undefined> {
    const info = await this.#inspect(id, signal);
    if (info === undefined) return undefined;
    const loss = (await mayLackLastLines(info)) && { mayLackLastLines: true };
    return { ...inspectionOf(info, this.#clock), ...loss };
  }

  async seLinuxLabels(id: string, signal: AbortSignal): Promise<SeLinuxLabels | undefined> {
    if (!(await exists(SELINUX_MODE))) return undefined;
    const info = await this.#inspect(id, signal);
    return info && { process: info.ProcessLabel, mount: info.MountLabel };
  }

  async withheldCapabilities(sandboxId: string, signal: AbortSignal): Promise<readonly string[]> {
    const sandbox = await this.#inspect(sandboxId, signal);
    return sandbox ? withheldCapabilities(sandbox.State.Pid) : [];
  }

  async processUser(id: string, signal: AbortSignal): Promise<LinuxContainerUser | undefined> {
    const info = await this.#inspect(id, signal);
    return info && processUser(info.Id, info.State.Pid);
  }

  imageAccounts(
    image: string,
    labels: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<ImageAccounts> {
    return this.#call("reading the image's users", signal, () =>
      this.#accounts.read(image, labels, signal),
    );
  }

  async resize(id: string, limits: ContainerLimits, signal: AbortSignal): Promise<void> {
    await this.#call('resizing the container', signal, async () => {
      const container = this.#docker.getContainer(id);
      const { Runtime } = (await container.inspect({ abortSignal: signal })).HostConfig;
      const config = resizeConfig(limits, await dockerInfo(this.#docker, signal), Runtime);
      await container.update({ ...config, abortSignal: signal });
    });
  }

  async stop(id: string, graceSeconds: number, signal: AbortSignal): Promise<void> {
    const t = stopTimeout(graceSeconds);
    await this.#call(
      'stopping the container',
      signal,
      () => this.#docker.getContainer(id).stop({ t, abortSignal: signal }),
      [304, 404],
    );
  }

  async kill(id: string, signal: AbortSignal): Promise<void> {
    await this.#call(
      'killing the container',
      signal,
      () => this.#docker.getContainer(id).kill({ signal: 'SIGKILL', abortSignal: signal }),
      [404, 409],
    );
  }

  async unpause(id: string, signal: AbortSignal): Promise<void> {
    await this.#call(
      'resuming the container',
      signal,
      () => this.#docker.getContainer(id).unpause({ abortSignal: signal }),
      // Docker answers 500 for a container that is not paused.
      [404, 409, 500],
    );
  }

  async remove(id: string, signal: AbortSignal): Promise<void> {
    await this.#call(
      'removing the container',
      signal,
      () => this.#docker.getContainer(id).remove({ force: true, v: true, abortSignal: signal }),
      [404, 409],
    );
  }

  async image(name: string, signal: AbortSignal): Promise<ImageInfo | undefined> {
    const info = await this.#call(
      `inspecting image ${name}`,
      signal,
      () => this.#docker.getImage(name).inspect(),
      [404],
    );
    if (info === undefined) return undefined;
    return {
      id: info.Id,
      sizeBytes: info.Size,
      user: info.Config?.User ?? '',
      architecture: info.Architecture,
      // Digests from tags come first, because the containerd store also has RepoDigests for loaded
      // images, which no registry knows.
      digests: [
        ...(info.RepoTags ?? []).flatMap((tag) => digestOfTag(tag) ?? []),
        ...(info.RepoDigests ?? []),
      ],
    };
  }

  async images(signal: AbortSignal): Promise<readonly ImageSummary[]> {
    const found = await this.#call('listing images', signal, () =>
      this.#docker.listImages({ abortSignal: signal }),
    );
    return found.map((info) => ({
      id: info.Id,
      names: [
        ...new Set(
          [...(info.RepoDigests ?? []), ...(info.RepoTags ?? [])]
            .filter((name) => !name.startsWith('<none>'))
            .map((name) => digestOfTag(name) ?? name),
        ),
      ],
      sizeBytes: info.Size,
    }));
  }

  async pull(
    name: string,
    auth: RegistryAuth | undefined,
    signal: AbortSignal,
    onProgress?: (progress: PullProgress) => void,
  ): Promise<PullOutcome> {
    const before = await this.image(name, signal).catch(() => undefined);
    const outcome = await pullImage(this.#docker, name, auth, {
      answerMs: this.#registryAnswerMs,
      stallMs: PULL_STALL_MS,
      clock: this.#clock,
      signal,
      ...(onProgress ? { onProgress } : {}),
    });
    if (outcome.kind !== 'pulled' && hasNamedPage(outcome.message)) {
      await this.#call(`restoring the name ${name}`, signal, () =>
        restoreName(this.#docker, { name, id: before?.id }, signal),
      );
    }
    return outcome;
  }

  execSync(
    id: string,
    command: readonly string[],
    options: ExecSyncOptions,
    signal: AbortSignal,
  ): Promise<ExecResult> {
    return this.#call('running a command', signal, () =>
      execToEnd(
        options.isProbe ? this.#probeDocker : this.#docker,
        { id, command, ...options },
        signal,
      ),
    );
  }

  exec(id: string, options: ExecOptions, signal: AbortSignal): Promise<ExecSession> {
    return this.#call('starting a command', signal, () =>
      execSession(this.#docker, id, options, signal),
    );
  }

  attach(
    id: string,
    options: Omit<ExecOptions, 'command'>,
    signal: AbortSignal,
  ): Promise<ExecSession> {
    return this.#call('attaching', signal, () => attachSession(this.#docker, id, options, signal));
  }

  logs(
    id: string,
    options: Omit<LogOptions, 'previous'>,
    signal: AbortSignal,
  ): Promise<AsyncIterable<Uint8Array>> {
    return this.#call('reading logs', signal, () => dockerLogs(this.#docker, id, options, signal));
  }

  #inspect(id: string, signal: AbortSignal): Promise<Docker.ContainerInspectInfo | undefined> {
    return this.#call(
      'inspecting the container',
      signal,
      () => this.#docker.getContainer(id).inspect({ abortSignal: signal }),
      [404],
    );
  }

  /**
   * Runs a call. Statuses in `ignored` yield undefined; other failures become operational errors.
   */
  async #call<T>(what: string, signal: AbortSignal, work: () => Promise<T>): Promise<T>;
  async #call<T>(
    what: string,
    signal: AbortSignal,
    work: () => Promise<T>,
    ignored: readonly number[],
  ): Promise<T | undefined>;
  async #call<T>(
    what: string,
    signal: AbortSignal,
    work: () => Promise<T>,
    ignored: readonly number[] = [],
  ): Promise<T | undefined> {
    try {
      return await abortable(work(), signal);
    } catch (error) {
      if (signal.aborted) throw abortError(signal);
      if (ignored.includes(statusCodeOf(error) ?? 0)) return undefined;
      throw runtimeError(what, error);
    }
  }

  #failure(what: string, error: unknown, signal: AbortSignal): Error {
    return signal.aborted ? abortError(signal) : runtimeError(what, error);
  }
}

/** Rejects when the signal fires, also where the library ignores it. */
function abortable<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(abortError(signal));
    signal.addEventListener('abort', onAbort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}

/** Reads a response to its end; rejects with what Docker reports in it. */
async function drain(stream: NodeJS.ReadableStream): Promise<void> {
  let text = '';
  for await (const chunk of stream) text += String(chunk);
  if (text.includes('"errorDetail"')) throw new Error(dockerMessage(new Error(text)));
}

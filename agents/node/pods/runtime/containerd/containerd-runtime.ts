/** The container runtime port on containerd's CRI services. */

import { join } from 'node:path';
import type {
  ExecOptions,
  ExecSession,
  LogOptions,
} from '../../../../../src/contracts/container-streams.ts';
import { type Clock, holdingClock } from '../../../../../src/lib/clock.ts';
import { exists } from '../../../../../src/lib/missing-files.ts';
import { entropyRandom } from '../../../../../src/lib/random.ts';
import type { LinuxContainerUser } from '../../../../common/kinds.ts';
import type { CniNetwork } from '../../../common/pod-attachment.ts';
import { LABEL } from '../../common/labels.ts';
import type {
  ContainerEvent,
  ContainerInspection,
  ContainerLimits,
  ContainerRequest,
  ContainerRuntime,
  ContainerSummary,
  ExecResult,
  ExecSyncOptions,
  RuntimeInfo,
  SandboxRequest,
  SeLinuxLabels,
} from '../../ports.ts';
import { withheldCapabilities } from '../capabilities.ts';
import { statusUserOf } from '../oci-user.ts';
import { EXEC_ROOT, LOG_ROTATION, type RuntimeOptions } from '../options.ts';
import { Cri, call, type Work } from './cri.ts';
import {
  containerConfig,
  containerLogFile,
  podLogDirectory,
  podSandboxConfig,
  resourcesOf,
} from './cri-config.ts';
import { CriContainers } from './cri-containers.ts';
import { CriEvents, splitLabel } from './cri-events.ts';
import { CriImages } from './cri-images.ts';
import { CriLogs } from './cri-logs.ts';
import { CriNetwork } from './cri-network.ts';
import {
  containerInspection,
  containerSummary,
  sandboxInspection,
  sandboxSummary,
  seLinuxLabelsOf,
} from './cri-status.ts';
import { readInfo, refuseIgnoredSettings, supportedVersion } from './daemon.ts';
import { daemonPid } from './daemon-pid.ts';
import { PodTurns } from './pod-turns.ts';
import { CriStreams } from './streams/cri-streams.ts';

/** Exists while SELinux is enforcing or permissive. */
const SELINUX_MODE = '/sys/fs/selinux/enforce';

export class ContainerdRuntime implements ContainerRuntime {
  readonly name = 'containerd';
  readonly cri: Cri;
  readonly #clock: Clock;
  readonly #logRoot: string;
  readonly #logs: CriLogs;
  readonly #containers: CriContainers;
  readonly #events: CriEvents;
  readonly #network: CriNetwork;
  readonly #streams: CriStreams;
  readonly #images: CriImages;
  readonly #turns: PodTurns;
  /** The uid of the pod of each container that this process has created, but not yet started. */
  readonly #unstarted = new Map<string, string>();

  constructor(options: RuntimeOptions) {
    const { socketPath, clock = holdingClock, random = entropyRandom() } = options;
    const { logRoot = '/var/log', logRotation = LOG_ROTATION, execRoot = EXEC_ROOT } = options;
    const cri = new Cri(socketPath);
    this.cri = cri;
    this.#clock = clock;
    this.#logRoot = logRoot;
    this.#events = new CriEvents({ cri, clock, random });
    this.#logs = new CriLogs({ cri, clock, events: this.#events }, { logRoot, logRotation });
    this.#turns = new PodTurns(clock);
    this.#containers = new CriContainers({ cri, clock, logs: this.#logs, turns: this.#turns });
    this.#streams = new CriStreams({ cri, clock }, execRoot);
    this.#network = new CriNetwork(cri, clock);
    this.#images = new CriImages(cri, options);
  }

  info(signal: AbortSignal): Promise<RuntimeInfo> {
    return readInfo(this.cri, signal);
  }

  daemonPid(signal: AbortSignal): Promise<number | undefined> {
    return call('finding containerd', signal, () => daemonPid(this.cri, signal));
  }

  async ensureSandboxImage(image: string, signal: AbortSignal): Promise<void> {
    await supportedVersion(this.cri, signal);
    await this.#images.ensureSandboxImage(image, signal);
  }

  removeSandboxStandIn(signal: AbortSignal): Promise<void> {
    return this.#images.removeSandboxStandIn(signal);
  }

  useNetwork(network: CniNetwork, signal: AbortSignal): Promise<void> {
    return this.#network.use(network, signal);
  }

  async runSandbox(request: SandboxRequest, signal: AbortSignal): Promise<string> {
    const run = async (attempt: number) => {
      const config = podSandboxConfig({ ...request, attempt }, this.#logRoot);
      const { podSandboxId } = await this.#inTurn(
        request.pod.uid,
        'starting the sandbox',
        signal,
        (options) =>
          this.cri.runtime.runPodSandbox(
            { config, runtimeHandler: request.handler ?? '' },
            options,
          ),
      );
      return podSandboxId;
    };
    try {
      return await run(request.attempt);
    } catch (error) {
      this.#network.doubt();
      this.#images.sandboxFailed(error);
      // An earlier call whose answer was lost may have left a sandbox of this attempt.
      const attempt = await this.#containers.freeAttempt(request, signal).catch(() => undefined);
      if (attempt === undefined) throw error;
      return run(attempt);
    }
  }

  async list(label: string, signal: AbortSignal): Promise<readonly ContainerSummary[]> {
    const [key, value] = splitLabel(label);
    // The cleanup of a pod must also find what an abandoned call is still creating.
    if (key === LABEL.podUid) await this.#turns.settled(value, signal);
    const filter = { labelSelector: { [key]: value } };
    const [{ containers }, { items }] = await call('listing containers', signal, (options) =>
      Promise.all([
        this.cri.runtime.listContainers({ filter }, options),
        this.cri.runtime.listPodSandbox({ filter }, options),
      ]),
    );
    return [...containers.map(containerSummary), ...items.map(sandboxSummary)];
  }

  watch(
    label: string,
    listener: { onConnected(): void; onEvent(event: ContainerEvent): void },
    signal: AbortSignal,
  ): Promise<void> {
    // Only the pod agent watches, so no other process rotates the same logs or takes over execs.
    this.#logs.maintain(label, signal);
    const onConnected = () => {
      // After a failure, the next connection tries again.
      this.#streams.releaseAbandoned().catch(() => {});
      listener.onConnected();
    };
    const onEvent = (event: ContainerEvent) => listener.onEvent(event);
    return this.#events.watch(label, { onConnected, onEvent }, signal);
  }

  async create(request: ContainerRequest, signal: AbortSignal): Promise<string> {
    const { sandboxId: podSandboxId, sandbox, name } = request;
    await refuseIgnoredSettings(this.cri, request, signal);
    const sandboxConfig = podSandboxConfig(sandbox, this.#logRoot);
    const config = containerConfig(request, await this.#images.runnableId(request.image, signal));
    const message = { podSandboxId, sandboxConfig, config };
    const logPath = join(podLogDirectory(this.#logRoot, sandbox), containerLogFile(request));
    const create = () =>
      this.#inTurn(sandbox.pod.uid, `creating the container ${name}`, signal, async (options) => {
        const { containerId } = await this.cri.runtime.createContainer(message, options);
        await this.#logs.prepare(containerId, logPath);
        return containerId;
      });
    const id = await create().catch(async (error: unknown) => {
      // An earlier call whose answer was lost may have left a container of this attempt.
      if (!(await this.#containers.removeTwin(request, signal).catch(() => false))) throw error;
      return create();
    });
    this.#unstarted.set(id, sandbox.pod.uid);
    return id;
  }

  async start(id: string, signal: AbortSignal): Promise<void> {
    const podUid = this.#unstarted.get(id) ?? id;
    this.#unstarted.delete(id);
    try {
      await this.#inTurn(podUid, 'starting the container', signal, (options) =>
        this.cri.runtime.startContainer({ containerId: id }, options),
      );
    } catch (error) {
      const found = await this.#containers.container(id, signal).catch(() => undefined);
      if (!found || containerSummary(found.status).state !== 'running') throw error;
    }
  }

  async inspect(id: string, signal: AbortSignal): Promise<ContainerInspection | undefined> {
    const found = await this.#containers.find(id, signal);
    if (found?.kind === 'sandbox') {
      const inspection = sandboxInspection(found.status, found.info, this.#clock);
      const cniResult = inspection.pid > 0 ? await this.#network.resultOf(id) : undefined;
      return { ...inspection, ...(cniResult && { cniResult }) };
    }
    return found && containerInspection(found.status, found.info, this.#clock);
  }

  async seLinuxLabels(id: string, signal: AbortSignal): Promise<SeLinuxLabels | undefined> {
    if (!(await exists(SELINUX_MODE))) return undefined;
    const found = await this.#containers.find(id, signal);
    return found && seLinuxLabelsOf(found.info);
  }

  async withheldCapabilities(sandboxId: string, signal: AbortSignal): Promise<readonly string[]> {
    const pid = (await this.#containers.sandbox(sandboxId, signal))?.info.pid;
    return pid ? withheldCapabilities(pid) : [];
  }

  async processUser(id: string, signal: AbortSignal): Promise<LinuxContainerUser | undefined> {
    const info = (await this.#containers.container(id, signal))?.info;
    const user = info?.pid ? info.runtimeSpec?.process?.user : undefined;
    return user && statusUserOf(user);
  }

  async resize(id: string, limits: ContainerLimits, signal: AbortSignal): Promise<void> {
    // containerd stores the score of the request too, although it changes that of no process.
    const before = await this.#containers.container(id, signal);
    const oomScoreAdj = Number(before?.status.resources?.linux?.oomScoreAdj ?? 0);
    const linux = resourcesOf({ ...limits, oomScoreAdj });
    await call('resizing the container', signal, (options) =>
      this.cri.runtime.updateContainerResources({ containerId: id, linux }, options),
    );
  }

  stop(id: string, graceSeconds: number, signal: AbortSignal): Promise<void> {
    return this.#containers.stop(id, graceSeconds, signal);
  }

  kill(id: string, signal: AbortSignal): Promise<void> {
    return this.#containers.kill(id, signal);
  }

  /** CRI cannot pause a container, and never reports one as paused. */
  async unpause(): Promise<void> {}

  remove(id: string, signal: AbortSignal): Promise<void> {
    this.#streams.forget(id);
    this.#unstarted.delete(id);
    return this.#containers.remove(id, signal);
  }

  readonly image: ContainerRuntime['image'] = (...args) => this.#images.image(...args);
  readonly images: ContainerRuntime['images'] = (...args) => this.#images.images(...args);
  readonly pull: ContainerRuntime['pull'] = (...args) => this.#images.pull(...args);

  execSync(
    id: string,
    command: readonly string[],
    options: ExecSyncOptions,
    signal: AbortSignal,
  ): Promise<ExecResult> {
    return this.#streams.execToEnd(id, { command, ...options }, signal);
  }

  exec(id: string, options: ExecOptions, signal: AbortSignal): Promise<ExecSession> {
    return this.#streams.exec(id, options, signal);
  }

  attach(
    id: string,
    options: Omit<ExecOptions, 'command'>,
    signal: AbortSignal,
  ): Promise<ExecSession> {
    return this.#streams.attach(id, options, signal);
  }

  logs(
    id: string,
    options: Omit<LogOptions, 'previous'>,
    signal: AbortSignal,
  ): Promise<AsyncIterable<Uint8Array>> {
    return this.#logs.read(id, options, signal);
  }

  #inTurn<T>(podUid: string, what: string, signal: AbortSignal, work: Work<T>): Promise<T> {
    return this.#turns.run(podUid, signal, (own) => call(what, own, work));
  }
}

/** One start of the pod agent: wires its parts, and spawns its actors. */

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { ActorRef, Behaviour } from '../../../src/actors/types.ts';
import type { EventRecorder } from '../../../src/client/events.ts';
import { Slots } from '../../../src/lib/slots.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { Checkpoints } from './checkpoints/checkpoints.ts';
import { Objects } from './checkpoints/object-source.ts';
import { tcpDialer } from './common/dialer.ts';
import { nodeSubject, recorderOn } from './common/events.ts';
import { nodeFilter } from './common/labels.ts';
import type { PodSettings } from './common/settings.ts';
import type { LogKeeping } from './containers/log-keeping.ts';
import { LogLinks } from './containers/log-links.ts';
import type { PodServices } from './deps.ts';
import { Devices } from './devices/devices.ts';
import { removeDeadContainers } from './eviction/dead-containers.ts';
import { EvictionManager } from './eviction/eviction-manager.ts';
import { availableMemory } from './eviction/observe.ts';
import { diskLevel } from './eviction/thresholds.ts';
import { ImageCollector } from './images/collector.ts';
import { COLLECTION_DEFAULTS, collectionLevel } from './images/gc-policy.ts';
import { ImageVolumes } from './images/image-volumes.ts';
import { Images } from './images/images.ts';
import { Keyring } from './images/keyring.ts';
import { imagesOf } from './images/names.ts';
import { RegistryDigests } from './images/registry-digests.ts';
import { SpareKeeper } from './images/spare-keeper.ts';
import { imageDisk } from './images/store.ts';
import type { KubeletMetrics } from './metrics.ts';
import { readNodeFacts } from './node-object/facts.ts';
import { type NodeMessage, nodeBehaviour } from './node-object/node-actor.ts';
import { type NodeResources, nodeResources } from './node-object/resources.ts';
import { type PodsAgentDeps, type PodsAgentOptions, podSettings } from './options.ts';
import { watchPlugins } from './plugins/plugin-watcher.ts';
import { MemoryGate } from './sandbox/memory-gate.ts';
import { releaseOrphans } from './sandbox/orphans.ts';
import { addStartProbes } from './sandbox/start-probes.ts';
import { UserNamespaces } from './security/user-namespaces.ts';
import { PodShutdown } from './shutdown/pod-shutdown.ts';
import { runMirrorReconciler } from './static/mirrors.ts';
import { staticPodsBehaviour } from './static/static-actor.ts';
import type { SupervisorMessage } from './supervisor/pod-source.ts';
import { apiPodSource } from './supervisor/pod-source.ts';
import { type Supervisor, supervisorBehaviour } from './supervisor/supervisor.ts';
import type { CertificateHost } from './volumes/certificates/types.ts';
import type { CsiHost } from './volumes/csi/types.ts';
import { systemMounter } from './volumes/mounter.ts';
import type { ReplicatedHost } from './volumes/replicated.ts';
import { TokenManager } from './volumes/tokens.ts';
import { VolumeManager } from './volumes/volume-manager.ts';

/** The `runtimeProblem` until the first call to the runtime has succeeded or failed. */
export const RUNTIME_UNTRIED = 'the container runtime has not answered yet';

type KubeletOptions = PodsAgentOptions & { readonly kubeletPort: number };

/** The agent's dependencies, plus the state that outlives a restart of the `Kubelet`. */
type KubeletDeps = PodsAgentDeps & {
  readonly metrics: KubeletMetrics;
  readonly logs: Pick<LogKeeping, 'free' | 'giveUpWhile'>;
  readonly isShuttingDown: () => boolean;
  readonly isHeldDown: PodServices['isHeldDown'];
  /** Called when `problem` has changed. */
  readonly onProblem: () => void;
};

export class Kubelet {
  /** Undefined until the supervisor has listed the runtime's containers. */
  supervisor: Supervisor | undefined;
  volumes: VolumeManager | undefined;
  images: Images | undefined;
  /** Undefined on a node that copies no images. */
  spares: SpareKeeper | undefined;
  shutdown: PodShutdown | undefined;
  /** The runtime's current error; undefined while it is healthy. */
  problem: string | undefined = RUNTIME_UNTRIED;
  readonly #agent: NodeAgentContext;
  readonly #deps: KubeletDeps;
  readonly #options: KubeletOptions;
  #node: ActorRef<NodeMessage> | undefined;

  constructor(agent: NodeAgentContext, deps: KubeletDeps, options: KubeletOptions) {
    this.#agent = agent;
    this.#deps = { ...deps, client: agent.client };
    this.#options = options;
  }

  async start(): Promise<void> {
    const { client, clock, log, runtime, metrics, isShuttingDown, volumeSpace } = this.#deps;
    const { nodeName, root, kubeletDir } = this.#options;
    const { signal, events, background } = this.#agent;
    await releaseOrphans(this.#deps);
    await mkdir(root, { recursive: true, mode: 0o700 });
    const objects = new Objects(client);
    const facts = await readNodeFacts(root);
    const resources = nodeResources({ runtime, clock, log, signal }, this.#options, facts);
    const settings = podSettings(this.#options, resources, facts);
    const collector = this.#imageCollector(events, settings);
    if (collector) background(collector.run(signal));
    // A change of pressure updates the Node's conditions immediately.
    const pressure = new EvictionManager(() => node.tell({ kind: 'sync' }));
    const devices = this.#devices(events);
    const basics = this.#services(objects, events, settings, resources);
    const pods = () => this.supervisor?.pods();
    const actorOf = (uid: string) => this.supervisor?.child(uid);
    this.shutdown = new PodShutdown({ ...basics, pods, actorOf, isShuttingDown });
    await this.shutdown.load();
    const services: PodServices = {
      ...basics,
      shutdown: this.shutdown,
      isHeldDown: this.#deps.isHeldDown,
      evidence: this.#deps.evidence,
      groups: metrics.groups(resources.groups),
      devices,
      refusal: (pod) => pressure.refusal(pod),
      collectImages: async (inner) => {
        const keptBytes = (await this.#deps.peerImages?.free()) ?? 0;
        const { bytes, images } = (await collector?.collectNow(inner)) ?? { bytes: 0, images: 0 };
        return { bytes: bytes + keptBytes, images };
      },
    };
    await services.volumes.init();
    const { evidence, probeNetwork, isCrowded } = this.#deps;
    if (evidence)
      this.#agent.defer(addStartProbes({ ...services, evidence, probeNetwork, isCrowded }));
    const volumes = () => pods()?.flatMap((pod) => services.volumes.statesOf(pod));
    metrics.watchVolumes(() => volumes() ?? [], signal);
    this.volumes = services.volumes;
    this.images = services.images;
    this.spares = this.#spareKeeper(services.images, resources);
    const { csi } = services.volumes;
    await devices.start();
    const handlers = { ...devices.handlers, ...(csi && { CSIPlugin: csi.handler }) };
    if (kubeletDir) await watchPlugins({ handlers, clock, log, signal }, kubeletDir);
    signal.throwIfAborted();
    const supervisor = this.#spawn('pods', this.#supervisorBehaviour(services, objects));
    this.#spawn(
      'static-pods',
      staticPodsBehaviour({
        path: this.#options.manifestPath ?? join(root, 'manifests'),
        nodeName,
        events: services.events,
        tell: (pods) => supervisor.tell({ kind: 'static-pods', pods }),
      }),
    );
    const pressures = () => pressure.pressures();
    const digests = this.#deps.imageStore && new RegistryDigests(this.#deps.imageStore, clock);
    const neededImages = async () => [...this.#imagesOfPods(), ...(await this.#spareNames())];
    const node = this.#spawn(
      'node-object',
      nodeBehaviour(
        { client, runtime, clock, facts, devices, pressures, volumeSpace, neededImages, digests },
        { ...this.#options, reserved: resources.reserved },
      ),
    );
    this.#node = node;
    if (volumeSpace) this.#agent.defer(volumeSpace.follow(() => node.tell({ kind: 'sync' })));
    const keeper = pressure.behaviour(
      {
        services,
        pods,
        podOf: (uid) => this.supervisor?.pod(uid),
        actorOf,
        pidsMax: facts.pidsMax,
        details: this.#deps.details,
        giveUpWhile: async (path, isShort) => {
          await this.#deps.logs.giveUpWhile(path, isShort);
          await this.#deps.giveUpWhile?.(path, isShort);
        },
      },
      resources.eviction,
    );
    this.#spawn('eviction', keeper);
    background(this.#watchRuntime(supervisor, node, signal));
  }

  /**
   * See `PodShutdown.stopPods`. Also rejects if this `Kubelet` fails meanwhile, so that the one
   * started in its place continues the shutdown.
   */
  async stopPods(limitMs: number, signal: AbortSignal): Promise<void> {
    const either = AbortSignal.any([signal, this.#agent.signal]);
    await this.shutdown?.stopPods(limitMs, either);
    either.throwIfAborted();
  }

  /**
   * Spawns a top-level actor that stops with the agent. It is not a child of the agent's own actor,
   * so that the path of a pod's actor is `/pods/<uid>`.
   */
  #spawn<M, S>(name: string, behaviour: Behaviour<M, S>): ActorRef<M> {
    const { actors } = this.#deps;
    const actor = actors.spawn(behaviour, { name });
    this.#agent.defer(() => actors.stop(actor));
    return actor;
  }

  #supervisorBehaviour(services: PodServices, objects: Objects) {
    const { client, clock, log, random } = this.#deps;
    const { nodeName } = this.#options;
    const { signal } = this.#agent;
    const source = apiPodSource({ client, objects }, nodeName, signal);
    const mirrors = runMirrorReconciler({
      client,
      clock,
      log,
      random,
      nodeName,
      signal,
      stateOf: (key) => this.supervisor?.staticState(key) ?? { kind: 'unsettled' },
    });
    this.#agent.background(mirrors.stopped);
    const base = supervisorBehaviour(services, {
      ...source,
      onStatic: (key) => mirrors.add(key),
      onRuntime: (problem) => {
        const isKnown = this.problem !== undefined && this.problem !== RUNTIME_UNTRIED;
        if (problem === undefined && isKnown) log.info({}, 'the container runtime is ready');
        if (problem !== undefined && !isKnown)
          log.warn({ error: problem }, 'the container runtime is not ready');
        if (problem === this.problem) return;
        this.problem = problem;
        this.#deps.onProblem();
      },
    });
    return {
      ...base,
      init: async (context: Parameters<typeof base.init>[0]) => {
        const state = await base.init(context);
        this.supervisor = state;
        return state;
      },
    };
  }

  /** Forwards runtime events to the supervisor, and triggers a relist after each reconnect. */
  async #watchRuntime(
    supervisor: ActorRef<SupervisorMessage>,
    node: ActorRef<NodeMessage>,
    signal: AbortSignal,
  ): Promise<void> {
    const { nodeName, logDirectory } = this.#options;
    const links = logDirectory === undefined ? undefined : new LogLinks(this.#deps, logDirectory);
    const label = nodeFilter(nodeName);
    await this.#deps.runtime.watch(
      label,
      {
        onConnected: () => {
          links?.resync(label, signal);
          supervisor.tell({ kind: 'relist', reconnected: true });
          node.tell({ kind: 'sync' });
        },
        onEvent: (event) => {
          supervisor.tell({ kind: 'container-event', event });
          links?.onEvent(event, signal);
        },
      },
      signal,
    );
  }

  #devices(events: EventRecorder): Devices {
    const { nodeName } = this.#options;
    const onChange = (): void => {
      this.#node?.tell({ kind: 'sync' });
      for (const uid of devices.holders()) this.supervisor?.child(uid)?.tell({ kind: 'sync' });
    };
    const own = { nodeName, onChange, events: recorderOn(events), signal: this.#agent.signal };
    const devices: Devices = new Devices({ ...this.#deps, ...own }, this.#options);
    return devices;
  }

  #imageCollector(events: EventRecorder, settings: PodSettings): ImageCollector | undefined {
    const { imageStore: store, runtime, clock, log } = this.#deps;
    const { nodeName, imageCollection } = this.#options;
    const { deadContainerMsMax = Number.POSITIVE_INFINITY } = this.#options;
    if (store === undefined) return undefined;
    const deps = { runtime, clock, log, nodeName };
    return new ImageCollector(
      {
        store,
        clock,
        log,
        pins: this.#deps.imagePins,
        spare: () => this.#spareNames(),
        disk: (signal) => imageDisk(runtime, signal),
        giveUpLogs: (bytes, signal) => this.#deps.logs.free(bytes, signal),
        wanted: () => {
          const pods = this.supervisor?.pods();
          return pods && [settings.sandboxImage, ...pods.flatMap(imagesOf)];
        },
        recordEvent: (event) => recorderOn(events).record(nodeSubject(nodeName), event),
        removeOldContainers: async (signal) => {
          if (!Number.isFinite(deadContainerMsMax) || clock.isInDoubt?.()) return;
          const endedByMs = clock.nowMs() - deadContainerMsMax;
          await removeDeadContainers(deps, (uid) => this.supervisor?.pod(uid), {
            signal,
            endedByMs,
          });
        },
      },
      imageCollection,
    );
  }

  #spareKeeper(images: Images, { eviction }: NodeResources): SpareKeeper | undefined {
    const { peerImages: peers, imageStore: store, runtime, clock, log } = this.#deps;
    if (peers === undefined || store === undefined) return undefined;
    const policy = { ...COLLECTION_DEFAULTS, ...this.#options.imageCollection };
    return new SpareKeeper({
      peers,
      store,
      images,
      clock,
      log,
      signal: this.#agent.signal,
      disk: (signal) => imageDisk(runtime, signal),
      reservedBytes: (capacityBytes) =>
        Math.max(
          collectionLevel(policy, capacityBytes),
          diskLevel(eviction.thresholds, capacityBytes),
          diskLevel(eviction.thresholds, capacityBytes, 'imagefs.available'),
        ),
      ofPods: () => this.#imagesOfPods(),
      onKept: () => this.#node?.tell({ kind: 'sync' }),
    });
  }

  #imagesOfPods(): readonly string[] {
    return this.supervisor?.pods()?.flatMap(imagesOf) ?? [];
  }

  /** None if the records cannot be read, which must stop neither the Node's status nor collection. */
  async #spareNames(): Promise<readonly string[]> {
    const spares = await this.#deps.peerImages?.spares.read().catch(() => undefined);
    return spares?.wanted ?? [];
  }

  #volumeHost(events: EventRecorder): CertificateHost {
    const { nodeName } = this.#options;
    const { client, clock } = this.#deps;
    const { signal } = this.#agent;
    const wake = (uid: string) => this.supervisor?.child(uid)?.tell({ kind: 'objects-changed' });
    return { client, clock, nodeName, signal, wake, events: recorderOn(events) };
  }

  #csiHost(events: EventRecorder): CsiHost | undefined {
    const { kubeletDir } = this.#options;
    return kubeletDir === undefined ? undefined : { ...this.#volumeHost(events), kubeletDir };
  }

  #replicatedHost(): ReplicatedHost | undefined {
    const { replicated: mounts } = this.#deps;
    if (mounts === undefined) return undefined;
    const { signal } = this.#agent;
    return { mounts, signal, tell: (uid, message) => this.supervisor?.child(uid)?.tell(message) };
  }

  #services(
    objects: Objects,
    events: EventRecorder,
    settings: PodSettings,
    { eviction: { thresholds }, slots }: NodeResources,
  ): Omit<
    PodServices,
    'collectImages' | 'devices' | 'groups' | 'isHeldDown' | 'refusal' | 'shutdown'
  > {
    const { client, runtime, network, tokens, vault, clock, log, metrics } = this.#deps;
    const { dialer = tcpDialer, mounter = systemMounter } = this.#deps;
    const { root, imagePullFallback, imagePullsMax } = this.#options;
    const { peerImages: nodes, imageStore: store } = this.#deps;
    const { registriesPath: path, nodeName } = this.#options;
    const reservedBytes = (capacityBytes: number) => diskLevel(thresholds, capacityBytes);
    const imageVolumes =
      store && new ImageVolumes({ store, nodeName, reservedBytes }, join(root, 'image-volumes'));
    const { registryConfigPath: configPath = '/root/.docker/config.json' } = this.#options;
    const keeper = new TokenManager(tokens, clock);
    return {
      runtime,
      network,
      client,
      clock,
      log,
      objects,
      runtimeClasses: objects,
      dialer,
      settings,
      events: recorderOn(events),
      volumes: new VolumeManager(
        {
          mounter,
          objects,
          imageVolumes,
          tokens: keeper,
          metrics,
          certificates: this.#volumeHost(events),
          expansion: this.#volumeHost(events),
          kubeletDir: this.#options.kubeletDir,
          csi: this.#csiHost(events),
          replicated: this.#replicatedHost(),
          log,
        },
        root,
      ),
      imageVolumes,
      userNamespaces: new UserNamespaces(root),
      images: new Images(
        {
          runtime,
          clock,
          keyring: new Keyring({ objects, log }, { configPath }),
          ...(nodes ? { nodes } : {}),
          ...(path && store ? { registries: { path, store } } : {}),
        },
        {
          ...(imagePullFallback ? { imagePullFallback } : {}),
          ...(imagePullsMax ? { pullsMax: imagePullsMax } : {}),
        },
      ),
      checkpoints: new Checkpoints({ root, vault, log }),
      memoryGate: new MemoryGate({
        clock,
        events: recorderOn(events),
        availableMemory: this.#deps.availableMemory ?? availableMemory,
      }),
      slots: new Slots(clock, { ...slots, isKept: this.#deps.isCrowded }),
      metrics,
      removalSlots: new Slots(clock, { ...slots, isKept: this.#deps.isCrowded }),
    };
  }
}

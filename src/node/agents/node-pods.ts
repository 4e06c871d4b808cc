/**
 * Starts the pod agent (the kubelet's part) over Docker, with the network and the API of this node.
 */

import { mkdir } from 'node:fs/promises';
import type { ClusterDns } from '../../../agents/node/pods/common/settings.ts';
import { restartBackoffUpTo } from '../../../agents/node/pods/containers/restart-policy.ts';
import { readDuration } from '../../../agents/node/pods/eviction/thresholds.ts';
import { startFencing } from '../../../agents/node/pods/fencing/fenced-runtime.ts';
import { ProcessWatchdogs } from '../../../agents/node/pods/fencing/watchdog.ts';
import { createPodsAgent, type PodsAgent } from '../../../agents/node/pods/pods-agent.ts';
import type {
  ContainerRuntime,
  PodNetwork,
  ServiceAccountTokens,
} from '../../../agents/node/pods/ports.ts';
import { createDockerRuntime } from '../../../agents/node/pods/runtime/docker-runtime.ts';
import type { ActorSystem } from '../../actors/types.ts';
import { gitVersion } from '../../api/discovery/version.ts';
import type { TokenIssuer } from '../../api/types.ts';
import { isTransient } from '../../client/errors.ts';
import type { Client } from '../../client/types.ts';
import type { NodeDetails } from '../../contracts/node-details.ts';
import type { DataPaths } from '../../data-directory/data-dir.ts';
import type { ClusterKey } from '../../encryption/cluster-key.ts';
import { checkDocker } from '../../host/doctor/docker-checks.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import { VERSION } from '../../lib/version.ts';
import { ZONE_LABEL } from '../../membership/members.ts';
import { pairsOf } from '../../settings/kubelet-configuration.ts';
import { kubeletDirOf } from '../../settings/plugin-settings.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { Store } from '../../store/types.ts';
import type { StopList } from '../stop-list.ts';
import type { ClusterImages } from './node-images.ts';
import { LOG_DIRECTORY } from './node-internals.ts';

export type NodePodsComponents = {
  readonly client: Client;
  readonly store: Pick<Store, 'readBarrier'>;
  readonly actors: ActorSystem;
  readonly network: PodNetwork;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly paths: DataPaths;
  readonly tokens: TokenIssuer;
  readonly clusterKey: ClusterKey;
  readonly stops: StopList;
  readonly clusterDns: ClusterDns;
  readonly images: ClusterImages;
  /** At most one of each family, the cluster's primary family first. */
  readonly nodeAddresses: readonly string[];
  readonly details: () => Promise<NodeDetails>;
};

/** 0s means no limit. */
const ageOf = (text: string) => readDuration(text) || Number.POSITIVE_INFINITY;

type PodTokenComponents = {
  readonly client: Pick<Client, 'requestToken' | 'informer'>;
  /** Signs with the cluster's key. */
  readonly issuer: TokenIssuer;
  readonly log: Logger;
};

/** Starts the pod agent as user system:node:<name>, like a kubelet. */
export async function startNodePods(
  components: NodePodsComponents,
  config: NodeConfig,
): Promise<PodsAgent> {
  const { actors, network, clock, random, paths, stops, tokens, clusterKey, images } = components;
  const podsLog = components.log.child({ agent: 'pods' });
  const client = components.client
    .as(`system:node:${config.nodeName}`, ['system:nodes', 'system:authenticated'])
    .named('skein-pods');
  const runtime = await startRuntime({ ...components, client, log: podsLog }, config);
  const agent = createPodsAgent(
    {
      client: components.client,
      actors,
      runtime,
      imageStore: images.imageStore,
      imagePins: images.nodes.pins,
      ...(config.peerImages === 'on' ? { peerImages: images.nodes } : {}),
      network,
      random,
      vault: clusterKey.localCipher('pods on disk'),
      tokens: podTokens({ client, issuer: tokens, log: podsLog }),
      details: components.details,
      clock,
      log: components.log,
    },
    {
      nodeName: config.nodeName,
      kubeletPort: config.kubeletPort,
      hostIPs: components.nodeAddresses,
      root: paths.pods,
      kubeletDir: kubeletDirOf(config),
      clusterDns: components.clusterDns,
      resolvConfPath: config.resolvConf,
      seccompRoot: paths.seccomp,
      version: gitVersion(VERSION),
      imagePullFallback: config.imagePullFallback,
      restartBackoff: restartBackoffUpTo(config.maxContainerRestartPeriodSeconds * 1000),
      imagePullsMax: config.imagePullsMax,
      registriesPath: config.privateRegistry,
      registryConfigPath: config.registryConfig,
      imageCollection: {
        highThresholdPercent: config.imageGcHighThresholdPercent,
        lowThresholdPercent: config.imageGcLowThresholdPercent,
        unusedMsMax: ageOf(config.imageMaximumGcAge),
      },
      deadContainerMsMax: ageOf(config.deadContainerMaximumAge),
      logDirectory: LOG_DIRECTORY,
      manifestPath: config.podManifestPath || paths.manifests,
      cgroupRoot: config.cgroupRoot,
      podPidsMax: config.podPidsLimit,
      kubeReserved: pairsOf(config.kubeReserved, '='),
      systemReserved: pairsOf(config.systemReserved, '='),
      evictionHard: config.evictionHard,
      evictionSoft: config.evictionSoft,
      evictionSoftGracePeriod: config.evictionSoftGracePeriod,
      evictionMinimumReclaim: config.evictionMinimumReclaim,
      evictionPressureTransitionMs: readDuration(config.evictionPressureTransitionPeriod) ?? 0,
      evictionMaxPodGracePeriod: config.evictionMaxPodGracePeriod,
      ...(config.zone === '' ? {} : { nodeLabels: { [ZONE_LABEL]: config.zone } }),
    },
  );
  await mkdir(paths.manifests, { recursive: true, mode: 0o700 });
  // Added before the start: one that fails half-way has started actors already.
  stops.add('pods', () => agent.stop());
  await agent.start();
  return agent;
}

/** Returns Docker's runtime, with starts subject to the pods' fencing leases. */
async function startRuntime(
  { client, store, clock, random, log, paths, stops }: NodePodsComponents,
  config: NodeConfig,
): Promise<ContainerRuntime> {
  const runtime = createDockerRuntime({
    socketPath: config.dockerSocket,
    logRotation: { fileMib: config.containerLogMaxMib, files: config.containerLogMaxFiles },
    clock,
    random,
  });
  void checkDocker(config, process.env).then((findings) => {
    for (const one of findings) {
      if (one.level === 'error') log.error({ remedy: one.remedy }, one.detail);
    }
  });
  const watchdogs = new ProcessWatchdogs({ root: paths.pods, cgroupRoot: config.cgroupRoot });
  const fencing = await startFencing(
    { client, runtime, watchdogs, clock, log, readBarrier: (how) => store.readBarrier(how) },
    { nodeName: config.nodeName, root: paths.pods },
  );
  stops.add('fencing leases', async () => fencing.stop());
  return fencing.runtime;
}

/** Adds the CSI volumes of the pod agent, once that runs, to a node's measurements. */
export function withVolumeUsage(
  measure: () => Promise<NodeDetails>,
  agent: () => PodsAgent | undefined,
): () => Promise<NodeDetails> {
  return async () => {
    const details = await measure();
    const usage = agent()?.volumeUsage() ?? [];
    return { ...details, persistentVolumes: [...details.persistentVolumes, ...usage] };
  };
}

/**
 * Service account tokens for this node's pods. They come from the API, which checks that account
 * and pod exist. A partitioned node signs them itself, from its replica: its pods could not restart
 * without tokens. Every member has the key; account and pod are checked again whenever a token is
 * used.
 */
export function podTokens({ client, issuer, log }: PodTokenComponents): ServiceAccountTokens {
  // Started early, so that it has synced when it is needed.
  const accounts = client.informer('ServiceAccount');
  return {
    async create({ namespace, serviceAccount, ...request }) {
      try {
        return await client.requestToken({ namespace, name: serviceAccount }, request);
      } catch (error) {
        const uid = accounts.get({ namespace, name: serviceAccount })?.metadata.uid;
        if (!isTransient(error) || uid === undefined) throw error;
        const { pod, audiences, expirationSeconds } = request;
        const { token, expirationTimestamp } = await issuer.issue({
          namespace,
          serviceAccount,
          serviceAccountUid: uid,
          audiences,
          expirationSeconds,
          ...(pod ? { boundObject: { kind: 'Pod', ...pod } } : {}),
        });
        log.info(
          { namespace, serviceAccount, pod: pod?.name },
          'without a quorum: signed a service account token on this node',
        );
        return { token, expiresAtMs: Date.parse(expirationTimestamp) };
      }
    },
  };
}

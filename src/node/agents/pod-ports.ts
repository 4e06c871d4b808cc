/** What the pod agent works with on a real node: the runtime, other nodes' images, tokens, keys. */

import { mkdir } from 'node:fs/promises';
import { identityOf } from '../../../agents/common/identity.ts';
import type { NodeAgentsDeps } from '../../../agents/node/index.ts';
import { startFencing } from '../../../agents/node/pods/fencing/fenced-runtime.ts';
import { ProcessWatchdogs } from '../../../agents/node/pods/fencing/watchdog.ts';
import type { ServiceAccountTokens, Vault } from '../../../agents/node/pods/ports.ts';
import { DetailsCollector } from '../../../agents/node/pods/usage/details.ts';
import type { ServiceAccountTokens as TokenIssuer } from '../../api/auth/service-account-tokens.ts';
import { isTransient } from '../../client/errors.ts';
import type { Client } from '../../client/types.ts';
import { checkDocker } from '../../host/doctor/docker-checks.ts';
import { checkRegistries } from '../../host/doctor/registry-checks.ts';
import { SkeinError } from '../../lib/errors.ts';
import { isCrowded } from '../../lib/linux/threads.ts';
import type { Logger } from '../../lib/logger.ts';
import type { CommonCore, NodeContext } from '../context.ts';
import type { ClusterImages } from './cluster-images.ts';

type Parts = {
  readonly client: Client;
  readonly images: ClusterImages;
  readonly vault: Vault;
  /** Returns why this node must not renew fencing leases despite a quorum. Default: it always may. */
  readonly cutOff?: () => string | undefined;
  /** Creates the token source from the pod agent's client and log. */
  readonly tokens: (client: Client, log: Logger) => ServiceAccountTokens;
};

type PodTokenComponents = {
  readonly client: Pick<Client, 'requestToken' | 'informer'>;
  /** Signs with the cluster's key. */
  readonly issuer: Pick<TokenIssuer, 'issue' | 'issuer'>;
  readonly log: Logger;
};

/** The purpose of the key that encrypts a node's checkpoints. */
export const VAULT = 'pods on disk';

/**
 * Returns the read barrier by which fencing leases are renewed. It fails while `cutOff` gives a
 * reason, even if a witness still relays the node's link to the leader.
 */
export function readBarrierUnless(
  cutOff: Parts['cutOff'],
  store: Pick<CommonCore['store'], 'readBarrier'>,
) {
  return async (options: { readonly deadlineMs: number }): Promise<void> => {
    const why = cutOff?.();
    if (why !== undefined) throw new SkeinError('no-leader', why);
    await store.readBarrier(options);
  };
}

/**
 * Returns the pod agent's dependencies, and starts maintaining the pods' fencing leases. Every
 * start of a container is checked against those leases.
 */
export async function openPodPorts(
  { core, config, paths, shared, stops, runtime }: NodeContext<CommonCore>,
  { images, vault, cutOff, ...api }: Parts,
): Promise<NodeAgentsDeps['pods']> {
  const { clock } = shared;
  const { nodeName, cgroupRoot } = config;
  const root = paths.pods;
  const log = shared.log.child({ agent: 'pods' });
  const { user, groups } = identityOf(`system:node:${nodeName}`);
  const client = api.client.as(user, groups).named('skein-pods');
  await mkdir(paths.manifests, { recursive: true, mode: 0o700 });
  // The pod agent reports containerd's settings itself, when it starts a sandbox.
  const checked =
    runtime.name === 'docker'
      ? checkDocker(config, process.env)
      : checkRegistries(config.privateRegistry);
  void checked.then((findings) => {
    for (const one of findings) {
      if (one.level === 'error') log.error({ remedy: one.remedy }, one.detail);
    }
  });
  const watchdogs = new ProcessWatchdogs({ root, cgroupRoot });
  const readBarrier = readBarrierUnless(cutOff, core.store);
  const fencing = await startFencing(
    { client, runtime, watchdogs, clock, log, readBarrier },
    { nodeName, root },
  );
  stops.add('fencing leases', async () => fencing.stop());
  const volumesRoot = paths.volumes;
  const collector = new DetailsCollector({ runtime, clock }, { nodeName, root, volumesRoot });
  return {
    runtime: fencing.runtime,
    imageStore: images.imageStore,
    imagePins: images.nodes.pins,
    ...(config.peerImages === 'on' && { peerImages: images.nodes }),
    vault,
    tokens: api.tokens(client, log),
    details: () => collector.details(),
    isCrowded,
  };
}

/**
 * Service account tokens for a replica's pods. They come from the API, which checks that the
 * account and the pod exist. A partitioned node signs tokens itself, from its local state, because
 * its pods could not restart without them. Every replica has the key, and the account and the pod
 * are checked again whenever a token is used.
 */
export function podTokens({ client, issuer, log }: PodTokenComponents): ServiceAccountTokens {
  // Started early, so that it has synced when it is needed.
  const accounts = client.informer('ServiceAccount');
  return {
    keyId: () => issuer.issuer.publicKeys()[0]?.kid,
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

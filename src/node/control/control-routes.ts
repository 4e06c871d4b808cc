/** The routes of the control socket. */

import { manifestsOf } from '../../../agents/common/manifests/claims.ts';
import { readSiteNetworks } from '../../../agents/node/network/site-networks.ts';
import type { ActorSystem } from '../../actors/types.ts';
import { authorityHash } from '../../api/auth/pki.ts';
import { rotateTokenKey } from '../../api/auth/token-keys.ts';
import type { Client } from '../../client/types.ts';
import { requireLevel, WITNESS_LEVEL, WORKERS_LEVEL } from '../../consensus/versions.ts';
import { type ControlRoutes, ControlUpload } from '../../control/server.ts';
import type { Keyring } from '../../encryption/keyring.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { clusterAddressesOf } from '../../membership/cluster-addresses.ts';
import { inviteWitness } from '../../membership/joining/accept-witness.ts';
import {
  issueToken,
  listTokens,
  revokeToken,
  TOKEN_TTL_SECONDS,
  type TokenInfo,
  tokenDeletions,
} from '../../membership/joining/join-tokens.ts';
import type { StartedMembership } from '../../membership/joining/membership.ts';
import { finishLeave, requestLeave } from '../../membership/leaving.ts';
import { readMembers } from '../../membership/members.ts';
import { addPodRange } from '../../membership/pod-ranges.ts';
import { removeNode } from '../../membership/removal.ts';
import { addFamily } from '../../membership/second-family.ts';
import { volumesAtRisk } from '../../membership/stored-volumes.ts';
import { encodeToken } from '../../mesh/join-token.ts';
import { Backups } from '../../recovery/backup.ts';
import type { KeyRotation } from '../../rotation/key-rotation.ts';
import type { SecretsAtRest } from '../../rotation/secrets-at-rest.ts';
import { defaultAddress } from '../../settings/default-address.ts';
import { readPeerAddress } from '../../settings/setting-readers.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import { type ClusterImages, takeOrderIn } from '../agents/cluster-images.ts';
import type { ClusterCore } from '../cluster-core.ts';
import { clusterKubeconfig } from '../serving/cluster-names.ts';
import { deletedVolumeRoutes } from './deleted-volumes.ts';
import type { NodeHealth } from './status-parts.ts';
import { reportRotation, reportStatus, withWorkers } from './status-report.ts';

export type ControlComponents = {
  readonly core: ClusterCore;
  readonly membership: Pick<StartedMembership, 'whenRemoved'>;
  readonly config: NodeConfig;
  readonly clock: Clock;
  readonly client: Client;
  readonly actors: ActorSystem;
  readonly secrets: SecretsAtRest;
  readonly rotation: KeyRotation;
  readonly images: ClusterImages;
  readonly log: Logger;
  readonly version: string;
  readonly health: () => readonly NodeHealth[];
  readonly companyCertificate?: { names(): string[] } | undefined;
};

const TTL_SECONDS_MAX = 30 * 86_400;
/** Members of the first release support a single key of service account tokens only. */
const TOKEN_KEYS_LEVEL = 2;
/** The most addresses in a join token; enough to find one member that is up. */
const ADDRESSES_MAX = 16;

const withPeer = (address: string, peer: string): string =>
  address.includes('/p2p/') ? address : `${address}/p2p/${peer}`;

const PEER_ID = /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/;
const ACTIONS = ['rotate', 'enable', 'disable'] as const;

/** Returns the routes of one node's control socket. */
export function controlRoutes(components: ControlComponents): ControlRoutes {
  const { core, config, clock, actors, client, secrets, images } = components;
  const { version, health } = components;
  const { cluster, keyring, store, state, consensus } = core;
  const backups = new Backups({
    store,
    state,
    consensus,
    cluster,
    keyring,
    clock,
    product: version,
  });
  return {
    'GET /status': () =>
      withWorkers(reportStatus(core, config, { version, health: health() }), store),
    'GET /kubeconfig': async () => ({
      companyNames: components.companyCertificate?.names(),
      kubeconfig: await clusterKubeconfig(core, config, { clock }),
    }),
    'POST /kubeconfig': async ({ server }) => ({
      kubeconfig: await clusterKubeconfig(core, config, { clock, server: String(server) }),
    }),
    'GET /manifests': () =>
      manifestsOf(client)
        .list()
        .map(({ status }) => status),
    'GET /actors': () => actors.tree(),
    'GET /tokens': () => ({ tokens: listTokens(store, clock) }),
    'POST /tokens': (request) => createToken(components, request),
    'POST /worker-tokens': (request) => {
      const { role } = request;
      if (role !== 'worker' && role !== 'witness') {
        const text = `--role: expected worker or witness, got "${role}"; without --role the cluster chooses`;
        throw new SkeinError('config-invalid', text);
      }
      // Require the feature level, because a member of release 0.3.0 ignores a token's role, and
      // would grant the cluster's keys for any token.
      requireLevel(consensus.levels().level, role === 'worker' ? WORKERS_LEVEL : WITNESS_LEVEL);
      return createToken(components, request, role);
    },
    'POST /witnesses': (request) => addWitness(components, request),
    'DELETE /tokens': async () => {
      await store.readBarrier();
      const operations = tokenDeletions(store);
      if (operations.length > 0) await store.transact({ checks: [], operations });
      return {};
    },
    'DELETE /tokens/': async (_body, path) => {
      const id = path.slice('/tokens/'.length);
      if (await revokeToken(store, id)) return { id };
      throw new SkeinError('config-invalid', `there is no token "${id}"; see: skein token list`);
    },
    'POST /token-key': async ({ revoke }) => {
      requireLevel(consensus.levels().level, TOKEN_KEYS_LEVEL);
      await rotateTokenKey(store, revoke === true);
      return {};
    },
    'POST /backup': ({ local, passphrase }) =>
      backups.begin({
        local: local === true,
        ...(typeof passphrase === 'string' ? { passphrase } : {}),
      }),
    ...networkRoutes(components),
    ...secretsRoutes(secrets, keyring),
    ...rotationRoutes(components.rotation, core),
    ...imageRoutes(images),
    ...deletedVolumeRoutes({ store, client, clock }),
    ...removalRoutes(components),
  };
}

/** Returns the routes of `skein remove` and `skein uninstall`. */
function removalRoutes(components: ControlComponents): ControlRoutes {
  const { core, membership, config, client, clock, log } = components;
  const { store, consensus, mesh, cluster } = core;
  const riskOf = (node: string) => volumesAtRisk({ store, cluster, clock }, node);
  return {
    'GET /leave': async () => ({ risk: await riskOf(config.nodeName) }),
    'POST /leave': () => finishLeave(requestLeave(mesh), membership),
    'DELETE /nodes/': async ({ force }, path) => {
      const node = path.slice('/nodes/'.length);
      await store.readBarrier();
      const risk = force === true ? undefined : await riskOf(node);
      if (risk) throw new SkeinError('config-invalid', `${risk}; --force removes it all the same`);
      const { clusterId } = cluster;
      return removeNode({ store, consensus, mesh, client, log, clusterId }, node);
    },
  };
}

async function createToken(
  { core: { store, mesh, keyring }, clock }: ControlComponents,
  { ttlSeconds = TOKEN_TTL_SECONDS }: Readonly<Record<string, unknown>>,
  role?: TokenInfo['role'],
): Promise<{ readonly token: string }> {
  const seconds = Number(ttlSeconds);
  if (!Number.isInteger(seconds) || seconds < 1 || seconds > TTL_SECONDS_MAX) {
    throw new SkeinError('config-invalid', `--ttl: expected 1 s to 30 days, got ${seconds} s`);
  }
  const { id, secret } = await issueToken(store, clock, seconds, role);
  // Our own addresses first: the new machine most likely reaches this node.
  const others = readMembers(store).filter(({ peer }) => peer !== mesh.self);
  const members = [{ peer: mesh.self, addresses: mesh.addresses() }, ...others];
  const addresses = members
    .flatMap((member) => member.addresses.map((address) => withPeer(address, member.peer)))
    .slice(0, ADDRESSES_MAX);
  const caHash = authorityHash(keyring.keys.caCertificatePem);
  return { token: encodeToken({ caHash, id, secret, addresses }) };
}

async function addWitness(
  { core, clock, log }: ControlComponents,
  request: Readonly<Record<string, unknown>>,
): Promise<{ readonly node: string }> {
  requireLevel(core.consensus.levels().level, WITNESS_LEVEL);
  const peer = String(request['peer']);
  if (!PEER_ID.test(peer)) {
    const text = `"${peer}" is no peer id; copy it from the output of skein join --witness`;
    throw new SkeinError('config-invalid', text);
  }
  let address: string;
  try {
    address = readPeerAddress(request['address']);
  } catch (cause) {
    throw new SkeinError('config-invalid', `the witness' address: ${messageOf(cause)}`, { cause });
  }
  return { node: await inviteWitness({ ...core, clock, log }, { peer, address }) };
}

/** Returns the route of `skein rotate`. */
function rotationRoutes(rotation: KeyRotation, { store }: ClusterCore): ControlRoutes {
  return {
    'POST /rotation': async ({ action, graceSeconds }) => {
      const isGrace = Number.isSafeInteger(graceSeconds) && Number(graceSeconds) >= 0;
      if (action === 'start' && isGrace) await rotation.start(Number(graceSeconds) * 1000);
      else if (action === 'finish') await rotation.finish();
      else if (action === 'revoke') await rotation.revoke();
      else throw new SkeinError('config-invalid', 'the request cannot be read');
      return reportRotation(store);
    },
  };
}

/** Returns the routes of `skein network`. */
function networkRoutes({ core, config, client, clock }: ControlComponents): ControlRoutes {
  const { store, consensus, cluster } = core;
  return {
    'POST /network/pod-ranges': async ({ cidr }) => ({
      name: await addPodRange({ client, consensus, site: await readSiteNetworks() }, String(cidr)),
    }),
    'POST /network/families': async (request) => {
      // Include this machine's default addresses of both families. Its address in the new family is
      // in no member record yet.
      const nodeAddresses = [
        ...config.advertiseAddress,
        defaultAddress('IPv4'),
        defaultAddress('IPv6'),
      ];
      const { nodes } = clusterAddressesOf(store, { ...config, nodeAddresses }, cluster)();
      const used = (await readSiteNetworks()).map(({ cidr }) => cidr);
      return addFamily({ store, clock, consensus, cluster, nodes, used }, request);
    },
  };
}

/** Returns the routes of `skein image`. */
export function imageRoutes(images: ClusterImages): ControlRoutes {
  return {
    'GET /images': async () => ({ nodes: await images.list() }),
    'POST /images': new ControlUpload((archive) => images.loadArchive(archive)),
    'POST /images/remove': async ({ name }) => {
      if (typeof name === 'string' && name !== '') return { nodes: await images.remove(name) };
      throw new SkeinError('config-invalid', 'expected the name or id of an image');
    },
    'POST /images/spread': async ({ name, node, loaded }) => {
      if (typeof name !== 'string' || typeof node !== 'string') {
        throw new SkeinError('config-invalid', 'expected the name of an image and of a node');
      }
      return images.order(node, takeOrderIn({ name, ...(loaded !== undefined && { loaded }) }));
    },
  };
}

/** The routes of the control socket for `skein secrets`. */
function secretsRoutes(secrets: SecretsAtRest, keyring: Keyring): ControlRoutes {
  return {
    'GET /secrets': () => secrets.status(),
    'POST /secrets': async ({ action, kinds }) => {
      const known = ACTIONS.find((candidate) => candidate === action);
      const named = Array.isArray(kinds) && kinds.every((kind) => typeof kind === 'string');
      if (known === undefined || !(named || kinds === undefined)) {
        throw new SkeinError('config-invalid', 'the request cannot be read');
      }
      await secrets.change({ action: known, ...(named ? { kinds } : {}) });
      return secrets.status();
    },
    'GET /secrets/key': () => ({ key: keyring.clusterKey.toText() }),
    'POST /secrets/key': ({ id }) => {
      const key = keyring.findClusterKey(String(id));
      if (key !== undefined) return { key: key.toText() };
      throw new SkeinError('config-invalid', `--id: this cluster never had a cluster key "${id}"`);
    },
  };
}

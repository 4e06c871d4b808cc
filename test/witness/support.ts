/** A witness process on real files and sockets, and clusters of one replica without a log. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import type { Test } from 'tap';
import { asIndex, asTerm } from '../../raft/types.ts';
import { Transport } from '../../src/consensus/transport.ts';
import { callControl, controlSocketPath } from '../../src/control/client.ts';
import type { SiteReport, WitnessReport } from '../../src/control/witness-types.ts';
import { FEATURES } from '../../src/features/index.ts';
import { waitUntil } from '../../src/lab/wait.ts';
import { systemClock as clock } from '../../src/lib/clock.ts';
import { silentLogger as log } from '../../src/lib/logger.ts';
import { entropyRandom } from '../../src/lib/random.ts';
import { acceptJoin } from '../../src/membership/joining/accept-join.ts';
import { inviteWitness } from '../../src/membership/joining/accept-witness.ts';
import { issueToken, tokenSecret } from '../../src/membership/joining/join-tokens.ts';
import { admitMembers, followMembers, putMember } from '../../src/membership/members.ts';
import { removeWitness } from '../../src/membership/removal.ts';
import { readWitnesses, witnessOfPeer } from '../../src/membership/witness-records.ts';
import { serveWitnesses } from '../../src/membership/witnesses.ts';
import { createIdentity } from '../../src/mesh/identity.ts';
import { checkClaim, UNINTRODUCED } from '../../src/mesh/introduction.ts';
import { serveJoin } from '../../src/mesh/join.ts';
import { encodeToken } from '../../src/mesh/join-token.ts';
import { createMesh, type MeshNode } from '../../src/mesh/mesh.ts';
import type { StoreReader } from '../../src/store/types.ts';
import { startWitnessProcess } from '../../src/witness/process.ts';
import { CLOSED_PORT, freePort } from '../support/free-port.ts';
import { withInbox } from '../support/inbox.ts';
import { createLocalStore } from '../support/local-store.ts';

export const LOOPBACK = '/ip4/127.0.0.1/tcp';

export async function startMesh(t: Test, listen = [`${LOOPBACK}/0`]) {
  const options = { identity: (await createIdentity()).bytes, listen };
  const mesh = await createMesh({ logger: log, clock, random: entropyRandom() }, options);
  t.teardown(() => mesh.stop());
  return mesh;
}

/** Sends the heartbeats by which a witness knows its leader. */
export function lead(t: Test, { mesh, store }: { mesh: MeshNode; store: StoreReader }): void {
  const transport = new Transport(
    { mesh, clock, random: entropyRandom(), logger: log },
    { onMessage: () => {}, onUnreachable: () => {} },
  );
  const heartbeat = { from: mesh.self, term: asTerm(1), commit: asIndex(0), readContext: 0 };
  const timer = setInterval(() => {
    for (const { peer } of readWitnesses(store))
      transport.send({ type: 'heartbeat', to: peer, ...heartbeat });
  }, 50);
  t.teardown(() => [clearInterval(timer), transport.stop()]);
}

export async function startCluster(
  t: Test,
  clusterId: string,
  { leads = true, listens = true } = {},
) {
  const mesh = await startMesh(t, listens ? undefined : []);
  const store = createLocalStore();
  if (leads) lead(t, { mesh, store });
  const api = '127.0.0.1:1';
  await putMember(store, { peer: mesh.self, node: 'first', api, addresses: mesh.addresses() });
  const group = new Map<string, string | undefined>();
  const consensus = {
    addMember: async (peer: string, kind?: string) => void group.set(peer, kind),
    removeMember: async (peer: string) => void group.delete(peer),
    levels: () => ({ level: 4, members: new Map() }),
  };
  const cluster = { clusterId, clusterCidr: '10.244.0.0/16', serviceCidr: '10.96.0.0/16' };
  const parts = { ...withInbox(mesh), store, consensus, cluster, clusterId, clock, log };
  mesh.introduce({
    ...UNINTRODUCED,
    check: (peer, claim) => checkClaim(claim, witnessOfPeer(store, peer)),
  });
  const unfollow = followMembers(store, (list) => admitMembers(mesh, list, []));
  const unserve = serveWitnesses({ ...parts, remove: (one) => removeWitness(parts, one) });
  const accept = (request: unknown, peer: string, tokenId: string) =>
    acceptJoin({ ...parts, replicasMax: 9 } as never, { peer, tokenId }, request);
  serveJoin(mesh, { verify: (id) => tokenSecret(store, clock, id), accept });
  t.teardown(() => [unfollow(), unserve()]);
  const token = async (role?: 'witness', addresses = mesh.addresses()) =>
    encodeToken({
      ...(await issueToken(store, clock, 600, role)),
      caHash: Buffer.alloc(32),
      addresses,
    });
  return { ...parts, group, accept, token, records: () => readWitnesses(store) };
}

export async function startWitness(t: Test) {
  const root = await mkdtemp(`${tmpdir()}/skein-witness-`);
  let running = await startWitnessProcess(root, { features: FEATURES, log });
  t.teardown(() => running.stop().then(() => rm(root, { recursive: true })));
  const post = (path: string, body: object) =>
    callControl<SiteReport>(controlSocketPath(root), {
      method: 'POST',
      path,
      body,
      deadlineMs: 60_000,
    });
  const list = async () => {
    const request = { method: 'GET', path: '/sites' } as const;
    return (await callControl<WitnessReport>(controlSocketPath(root), request)).sites;
  };
  return {
    root,
    post,
    list,
    async join(token: string, more: object = {}) {
      const place = { advertiseAddress: '127.0.0.1', bindAddress: '127.0.0.1' };
      const settings = { ...place, nodeName: 'w', meshPort: await freePort(), ...more };
      return post('/sites', { token, settings });
    },
    async restart(meanwhile: () => Promise<unknown> = async () => {}) {
      await running.stop();
      await meanwhile();
      running = await startWitnessProcess(root, { features: FEATURES, log });
    },
    until: (what: string, is: (site: SiteReport) => boolean) =>
      waitUntil(what, async () => (await list()).find(is)),
  };
}

type Invitation = {
  readonly cluster: Awaited<ReturnType<typeof startCluster>>;
  readonly witness: Awaited<ReturnType<typeof startWitness>>;
  readonly settings: object;
};

/**
 * Joins by `skein witness add` at `address`. The witness' own address leads to a closed port, so
 * with a cluster that does not listen, `address` is the only way between the two.
 */
export async function inviteAt(address: string, { cluster, witness, settings }: Invitation) {
  const { mesh } = cluster;
  const closed = [`${LOOPBACK}/${CLOSED_PORT}/p2p/${mesh.self}`];
  const token = await cluster.token('witness', closed);
  const { id, peer = '' } = await witness.join(token, {
    advertiseAddress: '127.0.0.2',
    ...settings,
  });
  const joined = witness.post('/sites/await', { id });
  await inviteWitness(cluster, { peer, address });
  return joined;
}

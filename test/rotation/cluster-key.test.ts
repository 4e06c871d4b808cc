import { writeFile } from 'node:fs/promises';
import t from 'tap';
import { type ClusterFile, dataPaths, readClusterFile } from '../../src/data-directory/data-dir.ts';
import { ClusterKey } from '../../src/encryption/cluster-key.ts';
import { clusterKeyOf } from '../../src/encryption/key-set.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { acceptJoin } from '../../src/membership/joining/accept-join.ts';
import { parseGrant } from '../../src/membership/joining/join-grant.ts';
import { issueToken } from '../../src/membership/joining/join-tokens.ts';
import { createLocalStore } from '../support/local-store.ts';
import { testdir } from '../support/testdir.ts';

const FIRST_RELEASE: ClusterFile = {
  clusterId: 'c',
  clusterCidr: '10.244.0.0/16',
  serviceCidr: '10.96.0.0/16',
  caCertificatePem: 'cert',
  caKeyPem: 'key of the authority',
  tokenKeyPem: 'token',
  node: 'node1',
  peer: 'p1',
  members: [],
  founder: true,
  settled: true,
};
const REQUEST = {
  peer: 'p2',
  node: 'node2',
  api: '10.0.0.2:6443',
  addresses: [],
  version: '1',
  levels: { min: 1, max: 2 },
};

/** Returns the grant that `cluster` gives to a joining node. */
const grantOf = async (cluster: ClusterFile) => {
  const consensus = {
    addMember: async () => {},
    levels: () => ({ level: 2, members: new Map() }),
  };
  const alive = { hasPods: async () => false, isAlive: async () => true, remove: async () => {} };
  const parts = {
    cluster,
    keyring: { keys: cluster },
    consensus,
    log: silentLogger,
    replicasMax: 9,
    ...alive,
  };
  const store = createLocalStore();
  const { id: tokenId } = await issueToken(store, systemClock, 60);
  return parseGrant(
    structuredClone(await acceptJoin({ ...parts, store }, { peer: 'p2', tokenId }, REQUEST)),
  );
};

t.test('cluster key: a joining node gets the members’ key', async (t) => {
  const key = ClusterKey.generate();
  const grant = await grantOf({ ...FIRST_RELEASE, secretsKey: key.toText() });
  t.equal(clusterKeyOf(grant).id, key.id);
  const derived = await grantOf(FIRST_RELEASE);
  t.equal(clusterKeyOf(derived).id, clusterKeyOf(FIRST_RELEASE).id);
  const { secretsKey: _, ...ofFirstRelease } = derived;
  t.equal(clusterKeyOf(parseGrant(ofFirstRelease)).id, clusterKeyOf(FIRST_RELEASE).id);
  for (const secretsKey of ['', 7, 'skein-key1.abc', `${key.toText()}A`]) {
    t.throws(() => parseGrant({ ...derived, secretsKey }), { code: 'not-admitted' });
  }
});

t.test(
  'cluster key: a mistyped one in cluster.json is refused at once, and not repeated',
  async (t) => {
    const { cluster } = dataPaths(testdir(t));
    const text = ClusterKey.generate().toText();
    await writeFile(cluster, JSON.stringify({ ...FIRST_RELEASE, secretsKey: text.slice(0, -2) }));
    const refusal = await readClusterFile(cluster).then(
      () => '',
      (error: Error) => error.message,
    );
    t.match(refusal, /cluster\.json cannot be read.*no cluster key.*skein secrets key/);
    t.notMatch(refusal, text.slice(20, 40));
    await writeFile(cluster, JSON.stringify({ ...FIRST_RELEASE, secretsKey: text }));
    t.match(await readClusterFile(cluster), { secretsKey: text });
  },
);

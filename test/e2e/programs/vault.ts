/** Vault in a pod: service registration, the Kubernetes auth method, and the secrets engine. */

import type { Test } from 'tap';
import type { Pod, Service } from '../../../src/resources/generated/kinds.ts';
import { condaPackages } from '../../support/stock-program.ts';
import { Kubectl } from '../kubectl/kubectl.ts';
import { scripted } from '../kubectl/manifests.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { killLeader, useFollower } from './leader.ts';
import { pinnedTo, programPod, readBeside } from './manifests.ts';
import { runSteps } from './steps.ts';

type Login = { auth: { client_token: string; metadata: Record<string, string> } };
type Credentials = { lease_id: string; data: { service_account_token: string } };

const PORT = 8200;
const SETTINGS = {
  storage: { raft: { path: '/tmp', performance_multiplier: 1 } },
  listener: { tcp: { address: `0.0.0.0:${PORT}`, tls_disable: true } },
  service_registration: { kubernetes: { namespace: 'vault', pod_name: 'vault' } },
  api_addr: `http://127.0.0.1:${PORT}`,
  cluster_addr: 'https://127.0.0.1:8201',
  disable_mlock: true,
};
/** Without these, libraries in Vault look for the metadata services of clouds. */
const OFFLINE = { SNOWFLAKE_DISABLE_PLATFORM_DETECTION: 'true', AWS_EC2_METADATA_DISABLED: 'true' };
const TOKEN_FILE = '/var/run/secrets/kubernetes.io/serviceaccount/token';
const RULES = { rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['list'] }] };

export async function vaultSuite(t: Test, cluster: TestCluster): Promise<void> {
  const folder = await condaPackages('vault');
  const host = await useFollower(cluster);
  const k = await Kubectl.inNamespace(cluster, 'vault');
  await k.apply(await readBeside('vault.yaml'));
  const { spec } = await k.get<Service>('service vault');
  const origin = `http://${cluster.address(host)}:${spec.ports?.[0]?.nodePort}`;
  let keys = { root_token: '', keys: [''] };
  let credentials: Credentials;

  async function write<T>(path: string, body: object = {}): Promise<T> {
    const response = await fetch(`${origin}/v1/${path}`, {
      method: 'POST',
      headers: { 'x-vault-token': keys.root_token },
      body: JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
    return JSON.parse(text || '{}') as T;
  }
  const untilReachable = () =>
    waitFor('the Service', async () => (await fetch(`${origin}/v1/sys/init`)).ok);
  const untilLabel = (name: string, value: string) =>
    waitFor(`the label ${name}=${value}`, async () => {
      return (await k.get<Pod>('pod vault')).metadata.labels?.[name] === value;
    });
  const login = (jwt: string) => write<Login>('auth/kubernetes/login', { role: 'client', jwt });
  /** Logs in from the client's pod, through the Service that selects the active server. */
  const loginFromPod = async (): Promise<Login> => {
    const body = `{\\"role\\": \\"client\\", \\"jwt\\": \\"$(cat ${TOKEN_FILE})\\"}`;
    const url = `http://vault-active:${PORT}/v1/auth/kubernetes/login`;
    const script = `timeout 10 wget -qO- --post-data "${body}" ${url}`;
    return JSON.parse(await k.run('exec client -- sh -c', script)) as Login;
  };
  const issue = () =>
    write<Credentials>('kubernetes/creds/reader', { kubernetes_namespace: 'vault' });
  /** With `--token` alone, kubectl would also send the certificate of the administrator. */
  const getWith = async ({ data }: Credentials, kind: string) => {
    await k.run(`config set-credentials reader --token=${data.service_account_token}`);
    return k.try([`get ${kind} -o name --user=reader`]);
  };
  /** Vault may have written through another API server, whose changes take a moment to arrive. */
  const untilPods = (credentials: Credentials, answer: RegExp) =>
    waitFor(`the answer ${answer}`, async () => {
      const { stdout, stderr } = await getWith(credentials, 'pods');
      if (!answer.test(stdout + stderr)) throw new Error(stdout + stderr);
      return true;
    });

  await runSteps(t, k, {
    async 'its labels follow initialization and unsealing'(t) {
      const script = `echo "$SETTINGS" >/vault.json; exec ${folder}/bin/vault server -config=/vault.json`;
      await k.apply(
        programPod({
          name: 'vault',
          host,
          serviceAccount: 'vault',
          command: ['sh', '-c', script],
          env: { ...OFFLINE, SETTINGS: JSON.stringify(SETTINGS) },
          directories: [folder],
          port: PORT,
        }),
      );
      const placed = `\n  serviceAccountName: client${pinnedTo(host)}`;
      await k.apply(scripted('client', 'sleep 10000', placed));
      await k.run('wait --for=condition=Ready pod/vault pod/client --timeout=80s');
      await untilLabel('vault-sealed', 'true');
      await untilReachable();
      keys = await write('sys/init', { secret_shares: 1, secret_threshold: 1 });
      await write('sys/unseal', { key: keys.keys[0] });
      await untilLabel('vault-active', 'true');
      t.has((await k.get<Pod>('pod vault')).metadata.labels, {
        'vault-initialized': 'true',
        'vault-sealed': 'false',
      });
    },
    async 'a pod logs in with its token'(t) {
      await write('sys/auth/kubernetes', { type: 'kubernetes' });
      await write('auth/kubernetes/config', { kubernetes_host: 'https://kubernetes.default.svc' });
      await write('auth/kubernetes/role/client', {
        bound_service_account_names: 'client',
        bound_service_account_namespaces: 'vault',
      });
      t.has((await waitFor('a login', loginFromPod)).auth.metadata, {
        service_account_name: 'client',
        service_account_namespace: 'vault',
      });
    },
    async 'the secrets engine creates an account with a role'(t) {
      await write('sys/mounts/kubernetes', { type: 'kubernetes' });
      await write('kubernetes/config');
      await write('kubernetes/roles/reader', {
        allowed_kubernetes_namespaces: 'vault',
        generated_role_rules: JSON.stringify(RULES),
      });
      credentials = await issue();
      await t.resolves(untilPods(credentials, /pod\/vault/));
      t.match(await getWith(credentials, 'secrets'), { code: 1, stderr: 'Forbidden' });
    },
    async 'after the death of the leader, it registers, logs in and issues as before'(t) {
      await killLeader(cluster, host);
      await untilReachable();
      await write('sys/seal');
      await untilLabel('vault-active', 'false');
      await write('sys/unseal', { key: keys.keys[0] });
      await untilLabel('vault-active', 'true');
      t.ok((await waitFor('a login', loginFromPod)).auth.client_token);
      const next = await issue();
      await t.resolves(untilPods(next, /pod\/vault/));
      await write('sys/leases/revoke', { lease_id: next.lease_id });
    },
    async 'a revoked lease ends the token and removes its objects'(t) {
      const objects = () => k.run('get serviceaccounts,roles,rolebindings -o name');
      t.match(await objects(), '/v-');
      t.match(await getWith(credentials, 'pods'), { code: 0 });
      await write('sys/leases/revoke', { lease_id: credentials.lease_id });
      await t.resolves(untilPods(credentials, /logged in|Unauthorized/));
      t.notMatch(await objects(), '/v-');
    },
    async 'the token of a deleted pod no longer logs in'(t) {
      const token = await k.run(`exec client -- cat ${TOKEN_FILE}`);
      t.ok((await login(token)).auth.client_token);
      await k.run('delete pod client');
      await t.rejects(login(token), /403 .*permission denied/);
    },
  });
  await k.run('delete namespace vault --wait=false');
}

/**
 * Runs a kube-apiserver and an etcd member on a lab's host, for comparison with a Skein node. Their
 * data is on the same disk as the node's. The API server gets the priority of a node, and etcd gets
 * the priority of a node's Raft thread.
 */

import { createPublicKey } from 'node:crypto';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createAuthority, issueClient, issueServing } from '../../../src/api/auth/pki.ts';
import type { HostPlan } from '../../../src/lab/plan.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { THREAD_NICE } from '../../../src/lib/linux/thread-priority.ts';
import { type EtcdMember, etcdFlags, etcdVersion, findEtcd } from '../common/etcd.ts';
import { type Running, startOnHost, withPriorityOfNode } from '../common/hosts.ts';
import type { LoadTarget } from '../common/load-request.ts';
import type { Endpoint } from '../consensus/kv-client.ts';

export type KubePrograms = {
  readonly apiServer: string;
  readonly etcd: string;
  /** `kube-apiserver v1.34.3, etcd 3.5.30`. */
  readonly versions: string;
};

export type KubeApiServer = {
  readonly target: LoadTarget;
  /** Where clients reach the member of etcd. */
  readonly etcd: Endpoint;
  /** Of kube-apiserver, etcd and the programs that were added. */
  readonly pids: readonly number[];
  /**
   * The paths of a directory that is removed with the server, of the CA's certificate, and of the
   * key that signs service account tokens.
   */
  readonly files: { readonly directory: string; readonly ca: string; readonly key: string };
  /** Starts another program on the host, which is stopped together with the server. */
  add(program: string, command: readonly string[]): Promise<void>;
  /** Rejects if one of the programs exits unexpectedly. The error has the end of its log. */
  readonly failed: Promise<never>;
  end(): Promise<void>;
};

export type KubeApiServerOptions = {
  /** Where the API listens. Default: the host's loopback. */
  readonly address?: string;
  /** Default: below the host's directory. */
  readonly etcdDirectory?: string | undefined;
  /** The hosts of all members of etcd. Default: only this host. */
  readonly etcdHosts?: readonly HostPlan[];
};

const HOST = '127.0.0.1';
const API_PORT = 16_443;
const ETCD_PORTS = { client: 12_379, peer: 12_380 };
const RELEASE = /Kubernetes (v1\.34\.\S+)/;

/**
 * Checks the programs at these paths. The defaults are `kube-apiserver` on the PATH, and the etcd
 * that common/etcd.ts finds. If a program is missing, the error says where to get it.
 */
export async function findKubePrograms(
  apiServer = 'kube-apiserver',
  etcd?: string,
): Promise<KubePrograms> {
  const remedy =
    'name one with --kube-apiserver=PATH or KUBE_APISERVER (conda-forge has it in the package kubernetes-server)';
  const text = await runCommand(apiServer, ['--version']).catch((error: unknown) => {
    throw new Error(`there is no kube-apiserver: ${messageOf(error)}; ${remedy}`);
  });
  const version = RELEASE.exec(text)?.[1];
  if (version === undefined) {
    throw new Error(`${apiServer} is ${text.trim()}, and 1.34 is wanted; ${remedy}`);
  }
  const store = etcd ?? (await findEtcd());
  const storeVersion = await etcdVersion(store).catch((error: unknown) => {
    throw new Error(`there is no etcd: ${messageOf(error)}; name one with --etcd=PATH or ETCD`);
  });
  return { apiServer, etcd: store, versions: `kube-apiserver ${version}, etcd ${storeVersion}` };
}

/** Starts etcd and kube-apiserver with an empty store. Does not wait until they answer. */
export async function startKubeApiServer(
  host: HostPlan,
  { apiServer, etcd }: KubePrograms,
  { address = HOST, etcdDirectory, etcdHosts = [host] }: KubeApiServerOptions = {},
): Promise<KubeApiServer> {
  const directory = `${host.dir}/kubernetes`;
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { mode: 0o700 });
  const authority = await createAuthority();
  const addresses = [address];
  const serving = await issueServing(authority, { nodeName: 'kubernetes', addresses });
  const client = await issueClient(authority, { name: 'admin', groups: ['system:masters'] });
  const fileOf = async (name: string, text: string): Promise<string> => {
    await writeFile(`${directory}/${name}`, text, { mode: 0o600 });
    return `${directory}/${name}`;
  };
  const key = await fileOf('serving.key', serving.keyPem);
  // `--service-account-key-file` does not accept a private key in PKCS #8, so pass the public key.
  const publicKey = createPublicKey(serving.keyPem).export({ type: 'spki', format: 'pem' });
  const issuer = await fileOf('issuer.pub', String(publicKey));
  const ca = await fileOf('ca.crt', authority.certificatePem);
  const certificate = await fileOf('serving.crt', serving.certificatePem);
  const failed = Promise.withResolvers<never>();
  failed.promise.catch(() => {});
  let ending = false;
  const running: Running[] = [];
  const add = async (program: string, command: readonly string[], nice?: number) => {
    const one = await startOnHost(host, program, withPriorityOfNode(command, nice));
    void one.ended.then(async () => {
      if (ending) return;
      const log = await readFile(`${host.dir}/${program}.log`, 'utf8');
      failed.reject(new Error(`${program} ended:\n${log.trim().split('\n').slice(-5).join('\n')}`));
    });
    running.push(one);
  };
  const memberOf = (one: HostPlan): EtcdMember => ({
    name: one.name,
    directory: `${etcdDirectory ?? directory}/etcd`,
    client: `${one.address}:${ETCD_PORTS.client}`,
    peer: `${one.address}:${ETCD_PORTS.peer}`,
  });
  await add('etcd', [etcd, ...etcdFlags(memberOf(host), etcdHosts.map(memberOf))], THREAD_NICE);
  await add('kube-apiserver', [
    apiServer,
    `--etcd-servers=http://${memberOf(host).client}`,
    `--bind-address=${address}`,
    `--advertise-address=${host.address}`,
    `--secure-port=${API_PORT}`,
    `--client-ca-file=${ca}`,
    `--tls-cert-file=${certificate}`,
    `--tls-private-key-file=${key}`,
    `--service-account-issuer=https://${HOST}:${API_PORT}`,
    `--service-account-key-file=${issuer}`,
    `--service-account-signing-key-file=${key}`,
    '--service-cluster-ip-range=10.97.0.0/16',
    '--authorization-mode=Node,RBAC',
  ]);
  return {
    target: {
      host: address,
      port: API_PORT,
      ca: authority.certificatePem,
      cert: client.certificatePem,
      key: client.keyPem,
    },
    etcd: { host: host.address, port: ETCD_PORTS.client },
    get pids() {
      return running.map(({ pid }) => pid);
    },
    files: { directory, ca, key },
    add,
    failed: failed.promise,
    async end() {
      ending = true;
      await Promise.all(running.map((one) => one.kill()));
      await rm(directory, { recursive: true, force: true });
    },
  };
}

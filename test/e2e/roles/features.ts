/** How each row of docs/reference/roles.md is tried on one machine. */

import { writeFile } from 'node:fs/promises';
import { busyboxImage, readBusybox } from '../../../scripts/lib/images.ts';
import { buildImageArchive } from '../../../src/lab/image-archive.ts';
import type { Service } from '../../../src/resources/generated/kinds.ts';
import type { TestCluster } from '../support/cluster.ts';
import { httpGet } from '../support/http.ts';
import { SKEIN } from '../support/program.ts';
import {
  addressOf,
  CLOSED_IP,
  HOSTS,
  NODE_PORT,
  PODLESS_CLAIM,
  poolAddressOf,
  SECOND_COPY,
  server,
} from './site.ts';

export type Trial = {
  readonly cluster: TestCluster;
  readonly host: string;
  /** Differs from column to column, for the names of new objects. */
  readonly id: string;
};

/** Resolves if the feature works, and otherwise rejects with what Skein says. It may be repeated. */
export type Feature = (trial: Trial) => Promise<unknown>;

const OF_NODES: Readonly<Record<string, Feature>> = {
  'Running pods': (trial) => inPod(trial, fetchCommand('127.0.0.1:3000')),
  async 'New pods'(trial) {
    await runPod(trial, server(`new-${trial.id}`, trial.host));
    await inPod(trial, fetchCommand(CLOSED_IP), `new-${trial.id}`);
  },
  'Services and their names': (trial) => inPod(trial, fetchCommand('shop')),
  async NetworkPolicies(trial) {
    await httpGet(trial.cluster, trial.host, `http://${CLOSED_IP}/`);
    await inPod(trial, `${fetchCommand('shop')} && ! ${fetchCommand(CLOSED_IP)}`);
  },
  'Node ports': (trial) =>
    fetchFromSite(trial, `${addressOf(trial.cluster, trial.host)}:${NODE_PORT}`),
  Ingress: (trial) =>
    fetchFromSite(trial, addressOf(trial.cluster, trial.host)).catch(() => whyNotServed(trial)),
  async 'Pool addresses'(trial) {
    const address = poolAddressOf(trial.cluster, trial.host);
    const held = await trial.cluster.onHost(trial.host, ['ip', 'address', 'show', 'to', address]);
    await (held === '' ? whyNotServed(trial) : fetchFromSite(trial, `${address}:8080`));
  },
  'Local volumes': (trial) => writeToVolume(trial, '/local'),
  'Replicated volumes': (trial) => writeToVolume(trial, '/replicated'),
  async 'Copies for other nodes'(trial) {
    const primary = Object.keys(SECOND_COPY).find((one) => SECOND_COPY[one] === trial.host);
    if (primary === undefined) {
      return requireMatch(await kubectl(trial, `describe pvc ${PODLESS_CLAIM}`), /Status: +Bound/);
    }
    const text = await writeToVolume({ ...trial, host: primary }, '/replicated');
    await trial.cluster.onHost(trial.host, [
      'grep',
      '-rqF',
      text,
      '/var/lib/skein/volumes/replicated',
    ]);
  },
  'The API port': ({ cluster, host }) =>
    cluster.kubectl(['get', '--raw', '/api/v1/namespaces/default'], { host }),
  '`kubectl exec`': (trial) => kubectl(trial, `exec till-${trial.host} -- sh -c :`),
  '`kubectl top`': async (trial) =>
    requireMatch(await kubectl(trial, `top pod till-${trial.host}`), /\d+m/),
  async 'New chaos experiments'(trial) {
    const name = `new-${trial.id}`;
    await kubectl(
      trial,
      APPLY,
      `
apiVersion: chaos-mesh.org/v1alpha1
kind: NetworkChaos
metadata: {name: ${name}}
spec: {action: partition, mode: all, duration: 10m, selector: {pods: {default: [${name}]}}}`,
    );
    await kubectl(trial, `wait --for=condition=AllInjected networkchaos/${name}`);
    await inPod(trial, `! ${fetchCommand(CLOSED_IP)}`, name);
  },
};

const OF_MACHINES: Readonly<Record<string, Feature>> = {
  async 'Images for other nodes'(trial) {
    const { cluster, host, id } = trial;
    const image = busyboxImage(`${id}:1`, await readBusybox(), { command: ['sleep', '9999'] });
    const archive = `${cluster.directory(host)}/${id}.tar`;
    await writeFile(archive, await buildImageArchive([image]));
    const { stderr } = await cluster.tryOnHost(host, [SKEIN, 'image', 'load', archive]);
    requireMatch(stderr, /^$/);
    await runPod(
      trial,
      server(`image-${id}`, HOSTS.untrusted).replace('k8s-demo:latest', image.reference),
    );
  },
  async 'The manifests folder'(trial) {
    const { cluster, host, id } = trial;
    const manifest = `{apiVersion: v1, kind: ConfigMap, metadata: {name: ${id}}}`;
    const script = `mkdir -p ${MANIFESTS} && cd ${MANIFESTS} && { test -e ${id}.yaml || echo "$0" >${id}.yaml; }`;
    await cluster.onHost(host, ['sh', '-c', script, manifest]);
    requireMatch(await skein(trial, 'manifests'), new RegExp(`^${id}.yaml +Applied`, 'm'));
    await kubectl(trial, `get configmap ${id}`);
  },
  '`skein status`': async (trial) => requireMatch(await skein(trial, 'status'), /^cluster +\w/m),
  '`skein why`': async (trial) =>
    requireMatch(await skein(trial, `why pvc/${PODLESS_CLAIM}`), /untrusted worker/),
  '`skein token create`': async (trial) =>
    requireMatch(await skein(trial, 'token create'), /^\S{80,}$/m),
};

const APPLY = 'apply --server-side --validate=false -f -';
const MANIFESTS = '/etc/skein/manifests';

/** The names of the rows, in the order in which they must be tried. */
export const FEATURES = Object.keys({ ...OF_NODES, ...OF_MACHINES });

/** Tries one cell once; settles as a `Feature`. A witness has no pod on which to try those of nodes. */
export function tryFeature(name: string, trial: Trial): Promise<unknown> {
  const ofNode = trial.host === HOSTS.witness ? OF_MACHINES['`skein status`'] : OF_NODES[name];
  return (
    (OF_MACHINES[name] ?? ofNode)?.(trial) ?? Promise.reject(new Error(`no trial for ${name}`))
  );
}

function requireMatch(text: string, pattern: RegExp): void {
  if (!pattern.test(text)) throw new Error(text);
}

const fetchCommand = (target: string): string => `timeout 3 wget -q -O- http://${target}`;

const kubectl = ({ cluster }: Trial, line: string, input = ''): Promise<string> =>
  cluster.kubectl(line.split(' '), { host: HOSTS.replica, input });

async function skein({ cluster, host }: Trial, line: string): Promise<string> {
  const { stdout, stderr } = await cluster.tryOnHost(host, [SKEIN, ...line.split(' ')]);
  return stdout + stderr;
}

/** Through the runtime, which needs no quorum. */
function inPod({ cluster, host }: Trial, script: string, pod = `till-${host}`): Promise<string> {
  return cluster.runtimeOn(host).shell(pod, script);
}

async function runPod(trial: Trial, manifest: string): Promise<void> {
  await kubectl(trial, APPLY, manifest);
  await kubectl(trial, 'wait --for=condition=Ready -f -', manifest);
}

/** Resolves with the text that was synced. */
async function writeToVolume(trial: Trial, directory: string): Promise<string> {
  const text = crypto.randomUUID();
  await inPod(trial, `echo ${text} | busybox dd of=${directory}/${text} conv=fsync`);
  return text;
}

/** The site behind NAT has no other machine. */
async function fetchFromSite({ cluster, host }: Trial, target: string): Promise<void> {
  const from = host === HOSTS.behindNat ? host : undefined;
  requireMatch(await httpGet(cluster, from, `http://${target}/`), /hello/);
}

async function whyNotServed(trial: Trial): Promise<never> {
  const { status } = JSON.parse(
    await kubectl(trial, `get service pool-${trial.host} -o json`),
  ) as Service;
  throw new Error(JSON.stringify(status));
}

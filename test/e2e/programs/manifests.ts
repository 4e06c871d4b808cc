/** Manifests that install a program of this machine in a lab. There are no images of the programs. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { stringify } from 'yaml';

export type ProgramPod = {
  /** Of the pod, and the value of its label `app.kubernetes.io/name`. */
  readonly name: string;
  readonly host: string;
  readonly serviceAccount?: string;
  /** Any image with busybox. Default `busybox`. */
  readonly image?: string;
  /** The pod belongs to a StatefulSet of this name, and so restarts. Default false. */
  readonly isStatefulSet?: boolean;
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Directories of the machine, which the pod gets under the same paths. */
  readonly directories: readonly string[];
  /** The pod is ready when this port accepts connections. */
  readonly port: number;
};

/** The programs need the machine's C library, and Argo CD needs git. */
const SYSTEM_DIRECTORIES = ['/usr', '/lib', '/lib64'].filter((path) => existsSync(path));

/** Fields of a pod's spec in YAML that keep the pod on its host, whatever happens to the node. */
export function pinnedTo(host: string, indent = '  '): string {
  return `\n${indent}nodeName: ${host}\n${indent}tolerations: [{operator: Exists}]`;
}

/** A pod that runs the program in the busybox image, with the cluster's own client settings. */
export function programPod(pod: ProgramPod): string {
  const { name, host, serviceAccount = 'default', command, env = {}, port } = pod;
  const directories = [...pod.directories, ...SYSTEM_DIRECTORIES];
  const container = {
    name: 'main',
    image: pod.image ?? 'busybox',
    imagePullPolicy: 'Never',
    command,
    env: Object.entries(env).map(([name, value]) => ({ name, value })),
    readinessProbe: { tcpSocket: { port }, periodSeconds: 1, failureThreshold: 30 },
    volumeMounts: directories.map((mountPath, n) => ({ name: `d${n}`, mountPath, readOnly: true })),
  };
  const manifest = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, labels: { 'app.kubernetes.io/name': name } },
    spec: {
      nodeName: host,
      serviceAccountName: serviceAccount,
      // A crash must fail the test.
      restartPolicy: 'Never',
      tolerations: [{ operator: 'Exists' }],
      terminationGracePeriodSeconds: 0,
      containers: [container],
      volumes: directories.map((path, n) => ({ name: `d${n}`, hostPath: { path } })),
    },
  };
  const { labels } = manifest.metadata;
  const template = { metadata: { labels }, spec: { ...manifest.spec, restartPolicy: 'Always' } };
  const set = {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name },
    spec: { selector: { matchLabels: labels }, template },
  };
  // kubectl reads YAML 1.1, in which a plain `no` is a boolean.
  return stringify(pod.isStatefulSet ? set : manifest, { version: '1.1' });
}

/** Definitions without a schema for a program's kinds, given as plurals by kind. */
export function definitions(group: string, plurals: Readonly<Record<string, string>>): string {
  const openAPIV3Schema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
  const items = Object.entries(plurals).map(([kind, plural]) => ({
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope: 'Namespaced',
      names: { kind, plural },
      versions: [{ name: 'v1alpha1', served: true, storage: true, schema: { openAPIV3Schema } }],
    },
  }));
  return JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
}

/** Returns the text of a file in this folder. */
export function readBeside(name: string): Promise<string> {
  return readFile(new URL(name, import.meta.url), 'utf8');
}

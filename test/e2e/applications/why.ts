/**
 * Broken workloads with real containers, all at once: the subresource `why` and `skein why` name each
 * cause, and the proposed commands mend what they can.
 */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Test } from 'tap';
import type { Explanation } from '../../../src/contracts/diagnostics.ts';
import type { Container, PodSpec } from '../../../src/resources/generated/kinds.ts';
import { Kubectl } from '../kubectl/kubectl.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { SKEIN } from '../support/program.ts';

type Kind = 'Pod' | 'Deployment' | 'Job';
type Broken = {
  readonly kind: Kind;
  readonly name: string;
  readonly container: Partial<Container>;
  readonly spec?: Partial<PodSpec>;
  readonly cause: RegExp;
  /** The reason of the answer after its first remedy has been run. */
  readonly mended?: string;
};

const NAMESPACE = 'why';
const GROUPS = { Pod: 'v1', Deployment: 'apps/v1', Job: 'batch/v1' };
const script = (text: string) => ({ command: ['sh', '-c', text] });
const IMPATIENT = { periodSeconds: 1, failureThreshold: 1 };

const SCRIPTS = {
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name: 'scripts' },
  data: { start: '#!/bin/sh\nexec sleep 3600\n' },
};

const BROKEN: readonly Broken[] = [
  {
    kind: 'Deployment',
    name: 'registry',
    container: { image: '127.0.0.1:1/shop:1' },
    cause: /the registry 127.0.0.1:1 cannot be reached/,
  },
  {
    kind: 'Deployment',
    name: 'key',
    container: {
      env: [{ name: 'URL', valueFrom: { configMapKeyRef: { name: 'settings', key: 'db-url' } } }],
    },
    cause: /ConfigMap settings has no key db-url, .*did you mean db_url/,
    mended: 'Ready',
  },
  {
    kind: 'Pod',
    name: 'root',
    container: { securityContext: { runAsNonRoot: true } },
    cause: /has runAsNonRoot, but would run as root/,
    mended: 'Running',
  },
  {
    kind: 'Job',
    name: 'command',
    container: { command: ['echo hello'] },
    spec: { restartPolicy: 'Never' },
    cause: /backoffLimit of 0: .*has the command "echo hello", which does not exist in image/,
    mended: 'Completed',
  },
  {
    kind: 'Pod',
    name: 'crash',
    container: script('echo bad config; exit 3'),
    cause: /container main exits with code 3: bad config/,
  },
  {
    kind: 'Pod',
    name: 'memory',
    container: {
      command: ['dd', 'if=/dev/zero', 'of=/dev/null', 'bs=200M'],
      resources: { limits: { memory: '16Mi' } },
    },
    cause: /killed for exceeding its memory limit of 16Mi/,
  },
  {
    kind: 'Pod',
    name: 'liveness',
    container: { livenessProbe: { tcpSocket: { port: 81 }, ...IMPATIENT } },
    cause: /liveness probe \(TCP port 81\) fails: .*refused/i,
  },
  {
    kind: 'Pod',
    name: 'readiness',
    container: {
      ports: [{ containerPort: 8080 }],
      readinessProbe: { httpGet: { port: 80 }, ...IMPATIENT },
    },
    cause: /readiness probe \(GET \/ on port 80\) fails: .*refused.*declares port 8080/i,
  },
  {
    kind: 'Pod',
    name: 'volume',
    container: { volumeMounts: [{ name: 'tls', mountPath: '/tls' }] },
    spec: { volumes: [{ name: 'tls', secret: { secretName: 'tls' } }] },
    cause: /Secret tls, which volume tls needs, does not exist/,
    mended: 'Running',
  },
  {
    kind: 'Deployment',
    name: 'large',
    container: { resources: { requests: { memory: '1Pi' } } },
    cause: /requests 1Pi of memory, and the most that is free is \S+ of \S+, on node node\d/,
  },
  {
    kind: 'Deployment',
    name: 'unit',
    container: { resources: { limits: { memory: '128m' } } },
    cause: /has the memory limit 128m, which is 0.128 bytes \(did you mean 128Mi\?\)/,
    mended: 'Ready',
  },
  {
    kind: 'Deployment',
    name: 'mode',
    container: { command: ['/opt/start'], volumeMounts: [{ name: 'bin', mountPath: '/opt' }] },
    spec: { volumes: [{ name: 'bin', configMap: { name: 'scripts' } }] },
    cause: /cannot run \/opt\/start: volume bin gives it the mode 0644/,
    mended: 'Ready',
  },
];

function manifestOf({ kind, name, container, spec: more }: Broken): object {
  const main = {
    name: 'main',
    image: 'busybox',
    imagePullPolicy: 'IfNotPresent',
    command: ['sleep', '3600'],
    ...container,
  };
  const spec = { containers: [main], terminationGracePeriodSeconds: 1, ...more };
  const labels = { app: name };
  const template = { metadata: { labels }, spec };
  const specs = {
    Pod: spec,
    Deployment: { selector: { matchLabels: labels }, template },
    Job: { backoffLimit: 0, template },
  };
  return { apiVersion: GROUPS[kind], kind, metadata: { name }, spec: specs[kind] };
}

/** Asks until the answer satisfies `holds`; at the deadline the error shows the last cause. */
function answerFor(
  cluster: TestCluster,
  { kind, name }: Broken,
  holds: (answer: Explanation) => boolean,
): Promise<Explanation> {
  const path = `/${kind === 'Pod' ? 'api' : 'apis'}/${GROUPS[kind]}/namespaces/${NAMESPACE}/${kind.toLowerCase()}s/${name}/why`;
  return waitFor(`the answer about ${name}`, async () => {
    const answer = JSON.parse(await cluster.kubectl(['get', '--raw', path])) as Explanation;
    if (!holds(answer)) throw new Error(answer.cause);
    return answer;
  });
}

/** Works in a namespace of its own. */
export async function whySuite(t: Test, cluster: TestCluster): Promise<void> {
  t.test('why: the first line names the cause, and the remedy mends it', async (t) => {
    const k = await Kubectl.inNamespace(cluster, NAMESPACE);
    t.teardown(() => k.run(`delete namespace ${NAMESPACE} --wait=false`));
    await k.run('create configmap settings --from-literal=db_url=db');
    await k.apply(
      JSON.stringify({
        apiVersion: 'v1',
        kind: 'List',
        items: [SCRIPTS, ...BROKEN.map(manifestOf)],
      }),
    );
    const env = { ...process.env, KUBECONFIG: cluster.kubeconfig };
    for (const broken of BROKEN) {
      await t.test(broken.name, async (t) => {
        const { remedies } = await answerFor(cluster, broken, ({ cause }) =>
          broken.cause.test(cause),
        );
        const { stdout } = await cluster.tryOnHost('node2', [
          SKEIN,
          'why',
          broken.kind,
          broken.name,
          '-n',
          NAMESPACE,
        ]);
        t.match(stdout.split('\n')[0], broken.cause);
        if (broken.mended)
          await promisify(execFile)('sh', ['-c', remedies[0]?.command ?? 'false'], { env });
      });
    }
    for (const broken of BROKEN.filter(({ mended }) => mended)) {
      const { severity } = await answerFor(
        cluster,
        broken,
        ({ reason }) => reason === broken.mended,
      );
      t.equal(severity, 'ok', `${broken.name} is mended`);
    }
  });
}

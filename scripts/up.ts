/**
 * Ends with a lab that runs a demo application, three replicas of a small web server behind a node
 * port, or with the reference site. Says what to try next.
 */

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { Command, Option } from 'commander';
import { type UpFlags, upOptionsOf, withUpFlags } from '../src/cli/lab-up.ts';
import { labLoadImage, labStatus, labUp } from '../src/lab/index.ts';
import { nameFlag } from '../src/lab/session.ts';
import { messageOf } from '../src/lib/errors.ts';
import { joinHostPort } from '../src/lib/ip.ts';
import { runCommand } from '../src/lib/linux/command.ts';
import { buildImages } from './lib/images.ts';

const SKEIN = new URL('./skein', import.meta.url).pathname;
const NODE_PORT = 30080;
const READY_SECONDS = 120;

const DEMO = `apiVersion: apps/v1
kind: Deployment
metadata:
  name: demo
spec:
  replicas: 3
  selector:
    matchLabels: { app: demo }
  template:
    metadata:
      labels: { app: demo }
    spec:
      containers:
      - name: web
        image: skein-demo:1
        ports:
        - containerPort: 8080
        readinessProbe:
          httpGet: { path: /, port: 8080 }
          periodSeconds: 1
---
apiVersion: v1
kind: Service
metadata:
  name: demo
spec:
  type: NodePort
  selector: { app: demo }
  ports:
  - port: 80
    targetPort: 8080
    nodePort: ${NODE_PORT}
`;

const say = (line: string): void => console.log(line);

async function loadImages(name: string): Promise<void> {
  const directory = await mkdtemp(`${tmpdir()}/skein-images-`);
  try {
    const archive = `${directory}/images.tar`;
    await writeFile(archive, await buildImages());
    await labLoadImage(name, archive, () => {});
  } finally {
    await rm(directory, { recursive: true });
  }
}

async function upDemo(flags: UpFlags): Promise<void> {
  const { name, nodes, workers } = flags;
  const options = upOptionsOf(flags);
  say(`starting a lab of ${nodes + workers} hosts`);
  const kubeconfig = await labUp({ ...options, report: (line) => say(`  ${line}`) });
  say('loading images (there is no registry in a lab)');
  await loadImages(name);
  say('applying the demo application');
  const env = { ...process.env, KUBECONFIG: kubeconfig };
  const kubectl = (args: string[], input = '') =>
    runCommand('kubectl', args, { env, input, deadlineMs: (READY_SECONDS + 10) * 1000 });
  await kubectl(['apply', '-f', '-'], DEMO);
  await kubectl(['rollout', 'status', 'deployment/demo', `--timeout=${READY_SECONDS}s`]);
  const { hosts, clusters = [] } = await labStatus(name);
  const elsewhere = clusters.flatMap((cluster) => cluster.hosts);
  const first = hosts.find(({ host }) => !elsewhere.includes(host));
  const [address = ''] = first?.address.split(',') ?? [];
  say('');
  say(await kubectl(['get', 'nodes,deployments,pods,services', '-o', 'wide']));
  const lab = nameFlag(name);
  say(`The cluster is up. Try:
  export KUBECONFIG=${kubeconfig}
  kubectl get pods -o wide
  curl http://${joinHostPort(address, NODE_PORT)}/
  ${SKEIN} lab kill leader${lab}     # names the dead node; ask another: kubectl --context node2 get nodes
  ${SKEIN} lab status${lab}
  ${SKEIN} lab down${lab}`);
}

async function upSite({ name }: UpFlags): Promise<void> {
  // It needs packages that only --site installs.
  const { Site } = await import('../test/reference-site/site.ts');
  const site = await Site.up(name, say);
  say(`\n${await site.kubectl('get', 'nodes,pods,pvc,ingress', '-n', 'shop')}`);
  say(`The shop answers: ${await (await site.shop()).greeting()}. Try:
  export KUBECONFIG=${site.cluster.kubeconfig}
  curl --cacert ${site.caFile} --resolve shop.internal:443:${site.shopAddress} 'https://shop.internal/cgi-bin/shop/orders?1'
  tail -f ${site.alertsFile}
  ${SKEIN} lab down${nameFlag(name)}
docs/start/reference-site.md goes on from here.`);
}

const command = withUpFlags(new Command('scripts/up'));
const topology = command.options.map((option) => option.attributeName());
const flags = command
  .description('start a lab with a demo application; run it again at any time')
  .option('--name <name>', 'which lab', 'lab')
  .addOption(
    new Option('--site', 'start the reference site instead; takes only --name').conflicts(topology),
  )
  .parse()
  .opts<UpFlags & { site?: boolean }>();
try {
  await (flags.site ? upSite : upDemo)(flags);
} catch (error) {
  console.error(`scripts/up: ${messageOf(error)}`);
  process.exitCode = 1;
}

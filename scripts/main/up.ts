/**
 * Starts a lab that runs either a demo application (three replicas of a small web server behind a
 * node port) or the reference site. Then prints commands to try next.
 */

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { Command, Option } from 'commander';
import { ignoredVariables, type UpFlags, upOptionsOf, withUpFlags } from '../../src/cli/lab-up.ts';
import { isProxyVariable } from '../../src/lab/environment.ts';
import { labLoadImage, labStatus, labUp } from '../../src/lab/index.ts';
import { LAUNCHER } from '../../src/lab/machine-files.ts';
import { nameFlag } from '../../src/lab/session.ts';
import { loadLab } from '../../src/lab/state.ts';
import { waitUntil } from '../../src/lab/wait.ts';
import { messageOf } from '../../src/lib/errors.ts';
import { joinHostPort } from '../../src/lib/ip.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { shellQuote } from '../../src/lib/shell-quote.ts';
import { sudoUser } from '../../src/lib/sudo-user.ts';
import { buildImages } from '../lib/images.ts';

const { SKEIN_LAB_DIR } = process.env;
/** The command as the user must type it. */
const SKEIN = [
  ...(sudoUser() ? ['sudo'] : []),
  ...(SKEIN_LAB_DIR ? [`SKEIN_LAB_DIR=${shellQuote(SKEIN_LAB_DIR)}`] : []),
  shellQuote(LAUNCHER),
].join(' ');
const PROXY_VARIABLES = Object.keys(process.env).filter(isProxyVariable);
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

/**
 * Returns the `export` line for the user's shell. It sets NO_PROXY if a proxy is configured, and
 * always under sudo, which hides whether the user's shell has a proxy.
 */
async function shellSetup(name: string, kubeconfig: string): Promise<string> {
  const line = `export KUBECONFIG=${shellQuote(kubeconfig)}`;
  if (PROXY_VARIABLES.length === 0 && !sudoUser()) return line;
  const subnets = (await loadLab(name)).plan.subnets.map(({ cidr }) => cidr).join(',');
  return `${line} NO_PROXY="${subnets},\${NO_PROXY:-$no_proxy}"`;
}

/** Resolves with the demo's answer. A node needs a moment to route to pods that became ready. */
function askDemo(url: string): Promise<string> {
  const curl = ['--disable', '--fail', '--silent', '--show-error', '--max-time', '5', url];
  return waitUntil(`an answer from ${url}`, () => runCommand('curl', curl), {
    deadlineMs: READY_SECONDS * 1000,
  });
}

async function upDemo(flags: UpFlags): Promise<void> {
  const { name, nodes, workers } = flags;
  const options = upOptionsOf(flags);
  say(`starting a lab of ${nodes + workers} ${nodes + workers === 1 ? 'host' : 'hosts'}`);
  const kubeconfig = await labUp({ ...options, report: (line) => say(`  ${line}`) });
  say('loading images (there is no registry in a lab)');
  await loadImages(name);
  say('applying the demo application');
  // kubectl reads its preferences from HOME, and leaves its cache there.
  const env = { PATH: process.env['PATH'], HOME: dirname(kubeconfig), KUBECONFIG: kubeconfig };
  const kubectl = (args: string[], input = '') =>
    runCommand('kubectl', args, { env, input, deadlineMs: (READY_SECONDS + 10) * 1000 });
  await kubectl(['apply', '-f', '-'], DEMO);
  await kubectl(['rollout', 'status', 'deployment/demo', `--timeout=${READY_SECONDS}s`]);
  const { hosts, clusters = [] } = await labStatus(name);
  const elsewhere = clusters.flatMap((cluster) => cluster.hosts);
  const first = hosts.find(({ host }) => !elsewhere.includes(host));
  const [address = ''] = first?.address.split(',') ?? [];
  const url = `http://${joinHostPort(address, NODE_PORT)}/`;
  const answer = await askDemo(url);
  say('');
  say(await kubectl(['get', 'nodes,deployments,pods,services', '-o', 'wide']));
  const lab = nameFlag(name);
  const survivesLeader = hosts.length - elsewhere.length - workers >= 3;
  const kill = `${SKEIN} lab kill leader${lab}     # names the dead node; ask another: kubectl --context node2 get nodes`;
  say(`The demo answers: ${answer.trim()}
The cluster is up. Try:
  ${await shellSetup(name, kubeconfig)}
  kubectl get pods -o wide
  curl --noproxy '*' ${shellQuote(url)}${survivesLeader ? `\n  ${kill}` : ''}
  ${SKEIN} lab status${lab}
  ${SKEIN} lab down${lab}`);
}

async function upSite({ name }: UpFlags): Promise<void> {
  // Imported only here, because the module needs packages that only --site installs.
  const { Site } = await import('../../test/reference-site/site.ts');
  const site = await Site.up(name, say);
  say(`\n${await site.kubectl('get', 'nodes,pods,pvc,ingress', '-n', 'shop')}`);
  say(`The shop answers: ${await (await site.shop()).greeting()}. Try:
  ${await shellSetup(name, site.cluster.kubeconfig)}
  curl --noproxy '*' --cacert ${site.caFile} --resolve shop.internal:443:${site.shopAddress} 'https://shop.internal/cgi-bin/shop/orders?1'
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
for (const warning of ignoredVariables(process.env)) console.error(warning);
// All that follows talks only to the lab, which no proxy can reach.
for (const name of PROXY_VARIABLES) delete process.env[name];
try {
  await (flags.site ? upSite : upDemo)(flags);
} catch (error) {
  console.error(`scripts/up: ${messageOf(error)}`);
  process.exitCode = 1;
}

/**
 * Starts a lab that runs either a demo application (one replica of a small web server behind a
 * node port) or the reference site. In a new lab, cuts the power of the demo's host and times the
 * outage. Then prints commands to try next.
 */

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { Command, Option } from 'commander';
import { ignoredVariables, type UpFlags, upOptionsOf, withUpFlags } from '../../src/cli/lab-up.ts';
import { waitNodesReady } from '../../src/lab/await-nodes.ts';
import { onlyCluster } from '../../src/lab/cluster-plan.ts';
import { isProxyVariable } from '../../src/lab/environment.ts';
import { labKill, labLoadImage, labStart, labUp } from '../../src/lab/index.ts';
import { LAUNCHER } from '../../src/lab/machine-files.ts';
import { type HostPlan, type LabPlan, nodesOf } from '../../src/lab/plan.ts';
import { nameFlag } from '../../src/lab/session.ts';
import { loadLab, readState } from '../../src/lab/state.ts';
import { waitUntil } from '../../src/lab/wait.ts';
import { hasCode, messageOf } from '../../src/lib/errors.ts';
import { joinHostPort } from '../../src/lib/ip.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { shellQuote } from '../../src/lib/shell-quote.ts';
import { sudoUser } from '../../src/lib/sudo-user.ts';
import type { Pod } from '../../src/resources/generated/kinds.ts';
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
/** A connection to a dead pod gets no answer, and waiting for it would count as outage. */
const CONNECT_SECONDS = 0.2;

type Kubectl = (args: string[], input?: string) => Promise<string>;

const DEMO = `apiVersion: apps/v1
kind: Deployment
metadata:
  name: demo
spec:
  replicas: 1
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

const urlAt = ({ address }: HostPlan): string => `http://${joinHostPort(address, NODE_PORT)}/`;

/**
 * Resolves with the first answer that does not name the pod `except`. A node needs a moment to route
 * to pods that became ready.
 */
function askDemo(url: string, except?: string): Promise<string> {
  const limits = ['--connect-timeout', `${CONNECT_SECONDS}`, '--max-time', '2'];
  const curl = ['--disable', '--fail', '--silent', '--show-error', ...limits, url];
  const ask = async () => {
    const answer = (await runCommand('curl', curl)).trim();
    return (except === undefined || !answer.endsWith(except)) && answer;
  };
  return waitUntil(`an answer from ${url}`, ask, { deadlineMs: READY_SECONDS * 1000 });
}

/** True if the others keep a quorum without any one host. Behind NAT they may need it as a relay. */
function survivesAnyHost({ hosts }: LabPlan): boolean {
  return hosts.filter(({ isWorker }) => !isWorker).length >= 3 && !hosts.some(({ nat }) => nat);
}

/** Returns the node of each of the demo's pods, by the pod's name. */
async function demoPods(kubectl: Kubectl): Promise<Map<string, string>> {
  const { items } = JSON.parse(await kubectl(['get', 'pods', '-l', 'app=demo', '-o', 'json']));
  return new Map((items as Pod[]).map(({ metadata, spec }) => [metadata.name, `${spec.nodeName}`]));
}

/**
 * Cuts the power of the demo's host, and prints how long a client of another host gets no answer.
 * Resolves when the host is back, and the demo has one pod again.
 */
async function pullThePlug(plan: LabPlan, kubectl: Kubectl): Promise<void> {
  const { name } = plan;
  const [[pod, host]] = [...(await demoPods(kubectl))] as [[string, string]];
  const survivor = nodesOf(plan).find((other) => other.name !== host) as HostPlan;
  const atSurvivor: Kubectl = (args) => kubectl(['--context', survivor.name, ...args]);
  await askDemo(urlAt(survivor));
  say(`pulling the plug of ${host}, which runs the demo's only pod`);
  const cutMs = performance.now();
  const timeOutage = async () => {
    const answer = await askDemo(urlAt(survivor), pod);
    const seconds = ((performance.now() - cutMs) / 1000).toFixed(1);
    const node = (await demoPods(atSurvivor)).get(answer.replace(/.* /, ''));
    return `the demo answers again after ${seconds} s, from a stand-in on ${node}`;
  };
  // With --flag or --program, a lab may have no stand-ins. The lab is usable nevertheless.
  const outage = timeOutage().catch((error: unknown) => {
    if (!hasCode(error, 'deadline-exceeded')) throw error;
    return `the demo has not answered within ${READY_SECONDS} s`;
  });
  const [result] = await Promise.all([outage, labKill({ name, host, wholeHost: true })]);
  say(`  ${result}`);
  say(`  starting ${host} again`);
  await labStart({ name, host });
  await waitNodesReady(plan, () => {});
  await waitUntil('the stand-in to end', async () => (await demoPods(atSurvivor)).size === 1, {
    deadlineMs: READY_SECONDS * 1000,
  });
}

async function upDemo(flags: UpFlags): Promise<void> {
  const { name, nodes, workers } = flags;
  const options = upOptionsOf(flags);
  // A lab that exists may hold the user's own work, which a power cut would disturb.
  const isNew = (await readState(name)) === undefined;
  say(`starting a lab of ${nodes + workers} ${nodes + workers === 1 ? 'host' : 'hosts'}`);
  const kubeconfig = await labUp({ ...options, report: (line) => say(`  ${line}`) });
  say('loading images (there is no registry in a lab)');
  await loadImages(name);
  say('applying the demo application');
  // kubectl reads its preferences from HOME, and leaves its cache there.
  const env = { PATH: process.env['PATH'], HOME: dirname(kubeconfig), KUBECONFIG: kubeconfig };
  const kubectl: Kubectl = (args, input = '') =>
    runCommand('kubectl', args, { env, input, deadlineMs: (READY_SECONDS + 10) * 1000 });
  await kubectl(['apply', '-f', '-'], DEMO);
  await kubectl(['rollout', 'status', 'deployment/demo', `--timeout=${READY_SECONDS}s`]);
  const plan = onlyCluster((await loadLab(name)).plan);
  if (isNew && survivesAnyHost(plan)) await pullThePlug(plan, kubectl);
  const [host] = (await demoPods(kubectl)).values();
  // The printed commands go on working when the user pulls the plug of the demo's host.
  const asked = nodesOf(plan).find((other) => other.name !== host) ?? (plan.hosts[0] as HostPlan);
  const answer = await askDemo(urlAt(asked));
  say('');
  say(await kubectl(['get', 'nodes,deployments,pods,services', '-o', 'wide']));
  const lab = nameFlag(name);
  const faults = `
  ${SKEIN} lab kill ${host} --whole-host${lab}     # pulls the plug; repeat the curl, and: kubectl --context ${asked.name} get pods
  ${SKEIN} lab start ${host}${lab}`;
  say(`The demo answers: ${answer}
The cluster is up. Try:
  ${await shellSetup(name, kubeconfig)}
  kubectl get pods -o wide
  curl --noproxy '*' ${shellQuote(urlAt(asked))}${survivesAnyHost(plan) ? faults : ''}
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

/** Runs Kubernetes' end-to-end suite against a lab, and prints the verdict. */

import { access, constants, copyFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LOOP_HANG_CPU_MS, longStalls } from '../../src/lab/access.ts';
import { LabCluster, labDown, labLoadImage, labUp, readState } from '../../src/lab/index.ts';
import { messageOf } from '../../src/lib/errors.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { HELP, parseRequest, type RunRequest } from '../lib/conformance/arguments.ts';
import { logOf, runGinkgo, runRounds, type SuiteRun } from '../lib/conformance/ginkgo.ts';
import { KNOWN_DIFFERENCES } from '../lib/conformance/known.ts';
import type { SuiteReport } from '../lib/conformance/report.ts';
import { roundsOf, selectionFlags } from '../lib/conformance/selection.ts';
import { verdictOf } from '../lib/conformance/verdict.ts';

const report = (line: string): void => console.error(line);

async function requireFiles({ programs, images }: RunRequest): Promise<void> {
  for (const path of Object.values(programs)) {
    await access(path, constants.X_OK).catch(() => {
      throw new Error(`${path} is no program; put e2e.test, ginkgo and kubectl into one folder`);
    });
  }
  for (const path of images) {
    await access(path, constants.R_OK).catch(() => {
      throw new Error(`--images: cannot read ${path}`);
    });
  }
}

/** Returns the names of the chosen specs. */
async function listSpecs(request: RunRequest, signal: AbortSignal): Promise<string[]> {
  const { programs, choice, suiteFlags } = request;
  const directory = await mkdtemp(join(tmpdir(), 'skein-conformance-'));
  const ginkgoFlags = ['--dry-run', ...selectionFlags(choice)];
  const run = { programs, directory, name: 'list', kubeconfig: '/dev/null', signal };
  const { results } = await runGinkgo({ ...run, ginkgoFlags, suiteFlags });
  await rm(directory, { recursive: true });
  if (results.length === 0) throw new Error('no spec matches --only, --focus and --skip');
  return results.map(({ name }) => name).sort();
}

/** Puts each node into a zone of its own, because specs of routing by zone need three zones. */
async function labelZones(run: SuiteRun, hosts: readonly string[]): Promise<void> {
  const options = { env: { HOME: run.directory, KUBECONFIG: run.kubeconfig }, signal: run.signal };
  for (const host of hosts) {
    const label = `topology.kubernetes.io/zone=zone-${host}`;
    await runCommand(run.programs.kubectl, ['label', 'node', host, label], options);
  }
}

/**
 * Runs the chosen specs in a new lab. The logs of the suite and of the nodes are kept afterwards.
 */
async function runInLab(
  request: RunRequest,
  chosen: readonly string[],
  signal: AbortSignal,
): Promise<SuiteReport> {
  const { programs, lab } = request;
  if (await readState(lab)) {
    throw new Error(
      `--name: lab "${lab}" exists; choose another, or: skein lab down --name ${lab}`,
    );
  }
  try {
    const kubeconfig = await labUp({
      ...request.daemons,
      name: lab,
      nodes: 2,
      workers: 1,
      report,
    });
    for (const archive of request.images) await labLoadImage(lab, archive, report);
    const cluster = await LabCluster.open(lab);
    const directory = await mkdtemp(join(tmpdir(), `skein-${lab}-`));
    // Only the first of the suite's processes counts the nodes. Without this flag, the others skip
    // every spec that needs two nodes.
    const suiteFlags = [`--num-nodes=${cluster.hosts.length}`, ...request.suiteFlags];
    const run = { programs, directory, kubeconfig, suiteFlags, signal };
    await labelZones(run, cluster.hosts);
    const rounds = roundsOf(request.choice, chosen, request.parallel);
    const { results, problems } = await runRounds(run, rounds, report);
    for (const host of cluster.hosts) {
      await copyFile(join(cluster.directory(host), 'skein.log'), logOf(directory, host));
    }
    const stalls = await longStalls(lab, LOOP_HANG_CPU_MS);
    return { results, problems: [...problems, ...stalls.map((line) => `a node hung: ${line}`)] };
  } finally {
    await labDown(lab, report);
  }
}

/** Returns the exit code. */
async function main(args: readonly string[]): Promise<number> {
  const request = parseRequest(args);
  if (request.kind === 'help') {
    console.log(HELP);
    return 0;
  }
  await requireFiles(request);
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => stop.abort(new Error(`ended by ${signal}`)));
  }
  const chosen = await listSpecs(request, stop.signal);
  if (request.kind === 'list') {
    console.log(chosen.join('\n'));
    return 0;
  }
  report(`${chosen.length} specs are chosen`);
  const suiteReport = await runInLab(request, chosen, stop.signal);
  const verdict = verdictOf(chosen, suiteReport, KNOWN_DIFFERENCES);
  console.log(verdict.text);
  return verdict.isAsKnown ? 0 : 1;
}

process.exitCode = await main(process.argv.slice(2)).catch((error: unknown) => {
  console.error(`scripts/conformance: ${messageOf(error)}`);
  return 2;
});

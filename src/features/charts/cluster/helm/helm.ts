/** Finds and runs this node's `helm` binary. */

import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { runInSandbox, type SandboxRun } from '../../../../extension/sandbox.ts';
import { hasCode, messageOf, SkeinError } from '../../../../lib/errors.ts';
import { findProgram } from '../../../../lib/linux/find-program.ts';
import type { ChartFault } from '../../kinds/helm-chart.ts';
import type { Desired } from '../desired.ts';
import type { ReleaseRecord } from '../history.ts';
import { apiWarnings } from './api-warnings.ts';
import {
  type Deployment,
  downloadRun,
  type Operation,
  releaseRun,
  templateRun,
} from './commands.ts';
import { withNetworkCause } from './error-text.ts';

export type HelmHost = {
  readonly nodeName: string;
  /** Holds the archives that k3s would serve under /static/charts/. */
  readonly chartsDir: string;
  /** The address of this node's API. */
  readonly apiUrl: string;
  /** The text of a kubeconfig for this node's API. */
  readonly kubeconfig: (token: string) => string;
  /** A name or an absolute path. Default `helm`. */
  readonly program?: string;
};

/** Its methods reject with command-failed, config-invalid or aborted. */
export type Helm = {
  readonly major: number;
  /** Returns the chart's archive. */
  fetch(desired: Desired): Promise<Buffer>;
  /** Returns the revision that a run would make. */
  preview(desired: Desired, deployment: Deployment, token: string): Promise<ReleaseRecord>;
  /** Like `preview`, but without the cluster and without hooks, so the objects may differ. */
  render(desired: Desired, archive: Buffer): Promise<ReleaseRecord>;
  run(desired: Desired, operation: Operation, token: string): Promise<HelmOutput>;
};

export type HelmOutput = {
  /** The revision that an installation or upgrade has made. */
  readonly record: ReleaseRecord | undefined;
  /** What the API has warned helm of. */
  readonly warnings: readonly string[];
};

/** Helm 3.13 is the first version that supports labels on releases. */
const MINOR_MIN = 13;
const MINOR_TAKE_OWNERSHIP = 17;
const VERSION_RUN = { command: ['/helm', 'version', '--short'], deadlineMs: 120_000 };
const ARCHIVE_MIB_MAX = 12;
/** No path segment may begin with a dot, so the path cannot leave the charts folder. */
const ARCHIVE_PATH = /^(\w[\w.+-]*\/)*\w[\w.+-]*$/;

/** Returns the program, or why it cannot be used. `signal` ends all its runs. */
export async function findHelm(host: HelmHost, signal: AbortSignal): Promise<Helm | ChartFault> {
  const fault = (reason: string, what: string): ChartFault => ({
    reason,
    problem: `helm on the leader, ${host.nodeName}, ${what}`,
    remedy: `put the binary of Helm 3.${MINOR_MIN} or later at /usr/local/bin/helm on every node that is not a worker`,
  });
  let program: string;
  let version: string;
  const helm = async (run: SandboxRun): Promise<string> =>
    runInSandbox({ ...run, programs: { helm: program } }, signal).then(String, withNetworkCause);
  // Besides the API, helm fetches the schemas that a chart's values.schema.json refers to.
  const network = { url: new URL(host.apiUrl), isInCluster: true };
  try {
    program = findProgram({ program: host.program ?? 'helm' });
    version = await helm(VERSION_RUN);
  } catch (error) {
    if (hasCode(error, 'prerequisite-missing')) return fault('HelmMissing', 'is not installed');
    if (!hasCode(error, 'command-failed')) throw error;
    return fault('HelmUnusable', `does not run: ${error.message.split('\n')[0]}`);
  }
  const [major = 0, minor = 0] = version.match(/\d+/g)?.map(Number) ?? [];
  if (major < 3 || (major === 3 && minor < MINOR_MIN))
    return fault('HelmUnusable', `has the version ${major}.${minor}`);
  return {
    major,
    async fetch(desired) {
      const { source } = desired;
      if (source.kind === 'content') return Buffer.from(source.base64, 'base64');
      if (source.kind === 'file') return readArchive(host, source.path);
      return Buffer.from(await helm(downloadRun(desired, source)), 'base64');
    },
    async preview(desired, deployment, token) {
      const kubeconfig = host.kubeconfig(token);
      // Without this flag, the dry run would fail at an object that the chart may take over.
      const takeOwnership =
        desired.spec.takeOwnership || major > 3 || minor >= MINOR_TAKE_OWNERSHIP;
      const run = releaseRun(
        { ...desired, spec: { ...desired.spec, takeOwnership } },
        { ...deployment, isDryRun: true },
        { major, kubeconfig },
      );
      const record = parseRecord(await helm({ ...run, network }));
      if (record !== undefined) return record;
      throw new SkeinError('command-failed', 'its dry run has printed no release');
    },
    async render(desired, archive) {
      const run = templateRun(desired, { archive, isNew: false, skipsHooks: true });
      return { manifest: await helm(run) };
    },
    async run(desired, operation, token) {
      const kubeconfig = host.kubeconfig(token);
      const run = releaseRun(desired, operation, { major, kubeconfig });
      let warnings: readonly string[] = [];
      const onStderr = (text: string): void => {
        warnings = apiWarnings(text);
      };
      const record = parseRecord(await helm({ ...run, network, onStderr }));
      return { record, warnings };
    },
  };
}

/**
 * Returns undefined for bad output. JSON.parse's error is dropped because it would quote the
 * output, which contains the chart's Secrets.
 */
function parseRecord(output: string): ReleaseRecord | undefined {
  try {
    const record: ReleaseRecord = JSON.parse(output);
    if (record.info !== undefined) return record;
  } catch {}
  return undefined;
}

async function readArchive({ chartsDir, nodeName }: HelmHost, name: string): Promise<Buffer> {
  try {
    if (!ARCHIVE_PATH.test(name)) throw new Error(`${name} is no name of a file in ${chartsDir}`);
    const path = join(chartsDir, name);
    const file = await stat(path);
    if (file.isFile() && file.size <= ARCHIVE_MIB_MAX * 2 ** 20) return await readFile(path);
    throw new Error(`${path} is no archive of at most ${ARCHIVE_MIB_MAX} MiB`);
  } catch (error) {
    throw new SkeinError('config-invalid', `on the leader, ${nodeName}: ${messageOf(error)}`);
  }
}

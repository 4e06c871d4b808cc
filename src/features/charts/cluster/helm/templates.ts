/** Renders a release without a cluster, for a command that shows what would be deployed. */

import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { decodeDocument } from '../../../../extension/object-api-port.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { isRecord } from '../../../../lib/is-record.ts';
import { maybeFindProgram, searchPath } from '../../../../lib/linux/find-program.ts';
import { proxyVariables, runInSandbox, type SandboxRun } from '../../../../lib/linux/sandbox.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import type { HelmChart, HelmChartConfig } from '../../kinds/helm-chart.ts';
import { type Desired, desiredOf } from '../desired.ts';
import { documentsOf, type RecordDocument } from '../record-documents.ts';
import { downloadRun, templateRun } from './commands.ts';
import { errorText } from './error-text.ts';

export type Template = { readonly archive: Buffer; readonly documents: readonly RecordDocument[] };

type Placed = { readonly namespace: string; readonly object: KubeObject };
type Runner = (run: SandboxRun) => Promise<string>;

const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;
const PROBE = { command: ['/helm', 'version'], deadlineMs: 120_000 };

/**
 * Returns the desired release of each HelmChart in `all`. Its HelmChartConfig, Secrets and
 * ConfigMaps are looked up in `all` too.
 */
export function releasesAmong(all: readonly Placed[]): Desired[] {
  return all
    .filter(
      ({ object }) => object.apiVersion === 'helm.cattle.io/v1' && object.kind === 'HelmChart',
    )
    .map(({ namespace, object }) => {
      const find = (kind: string, name: string) =>
        all.find(
          (one) =>
            one.namespace === namespace &&
            one.object.kind === kind &&
            one.object.metadata.name === name,
        )?.object;
      const chart = {
        spec: {},
        ...object,
        metadata: { ...object.metadata, namespace },
      } as HelmChart;
      const config = find('HelmChartConfig', object.metadata.name) as HelmChartConfig | undefined;
      return desiredOf(chart, config?.spec ?? {}, (kind, name) => {
        const found = find(kind, name);
        return found && dataOf(found);
      });
    });
}

/** Renders charts with `helm template`. Each chart is downloaded only once. */
export class ChartTemplates {
  readonly #downloads = new Map<string, Promise<string>>();
  readonly #warn: (text: string) => void;
  #runner: Promise<Runner> | undefined;

  /** `warn` is called once if helm has to run outside the sandbox. */
  constructor(warn: (text: string) => void) {
    this.#warn = warn;
  }

  /** Includes the chart's `crds/` only if `isNew`. Secret values are masked in the errors. */
  async render(desired: Desired, { isNew }: { readonly isNew: boolean }): Promise<Template> {
    if (desired.fault) throw new Error(`among the Bundle's objects, ${desired.fault.problem}`);
    this.#runner ??= chooseRunner(this.#warn);
    const runner = await this.#runner;
    const refusal = (what: string) => (error: unknown) =>
      Promise.reject(new Error(`${what}: ${errorText(messageOf(error), desired)}`));
    const packed = await this.#fetch(desired, runner).catch(refusal('the chart cannot be fetched'));
    const archive = Buffer.from(packed, 'base64');
    const manifest = await runner(templateRun(desired, { archive, isNew })).catch(
      refusal('helm template fails'),
    );
    const documents = await Array.fromAsync(
      documentsOf(manifest, { decode: decodeDocument }),
    ).catch(refusal("helm's output cannot be read"));
    return { archive, documents };
  }

  /** Resolves with the archive in base64. */
  async #fetch(desired: Desired, runner: Runner): Promise<string> {
    const { source } = desired;
    if (source.kind === 'content') return source.base64;
    if (source.kind === 'file') throw new Error(`${source.path} is a file of the site's nodes`);
    const run = downloadRun(desired, source);
    const key = JSON.stringify(run);
    const download =
      this.#downloads.get(key) ??
      runner({ ...run, hasNetwork: true, env: { ...proxyVariables(), ...run.env } });
    this.#downloads.set(key, download);
    return download;
  }
}

function dataOf(object: KubeObject): Record<string, string> {
  const { data, stringData } = object as { data?: unknown; stringData?: unknown };
  const entriesOf = (map: unknown, encoding: BufferEncoding) =>
    Object.entries(isRecord(map) ? map : {}).map(([key, text]) => [
      key,
      Buffer.from(String(text), encoding).toString(),
    ]);
  return Object.fromEntries([
    ...entriesOf(data, object.kind === 'Secret' ? 'base64' : 'utf8'),
    ...entriesOf(stringData, 'utf8'),
  ]);
}

/**
 * Runs helm in the sandbox if possible, and otherwise directly, with a warning. The sandbox needs
 * root, and more privileges than a container has.
 */
async function chooseRunner(warn: (text: string) => void): Promise<Runner> {
  const helm = maybeFindProgram('helm');
  if (helm === undefined)
    throw new Error('helm is not installed on this machine; put it on the PATH');
  const { signal } = new AbortController();
  const confined: Runner = async (run) =>
    String(await runInSandbox({ ...run, programs: { helm } }, signal));
  const obstacle =
    process.getuid?.() === 0
      ? await confined(PROBE).then(() => undefined, messageOf)
      : 'it needs root';
  if (obstacle === undefined) return confined;
  warn(`helm runs outside its sandbox, with your rights and network: ${obstacle}`);
  return (run) => runAsUser(helm, run);
}

/** Runs helm in a temporary folder, without the user's kubeconfig, plugins and repositories. */
async function runAsUser(
  helm: string,
  { command, files = {}, env, deadlineMs }: SandboxRun,
): Promise<string> {
  const cwd = await mkdtemp(join(tmpdir(), 'skein-helm-'));
  try {
    for (const [name, content] of Object.entries(files))
      await writeFile(join(cwd, name), content as string | Buffer, { mode: 0o600 });
    const [program = '', ...args] = command.map((word) => (word === '/helm' ? helm : word));
    const limits = { timeout: deadlineMs, maxBuffer: OUTPUT_BYTES_MAX };
    const options = { ...limits, cwd, env: { ...env, PATH: searchPath(), HOME: cwd } };
    return (await promisify(execFile)(program, args, options)).stdout;
  } catch (error) {
    // Do not use the error's message: it has the command line, with the values of `spec.set`.
    const { stderr, code, signal } = error as { stderr?: string; code?: unknown; signal?: string };
    throw new Error(stderr?.trim() || `it ended with ${code ?? signal}`);
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}

/** Renders a release without a cluster, for a command that shows what would be deployed. */

import { decodeDocument } from '../../../../extension/object-api-port.ts';
import { runInSandbox, type SandboxRun } from '../../../../extension/sandbox.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { isRecord } from '../../../../lib/is-record.ts';
import { maybeFindProgram } from '../../../../lib/linux/find-program.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import type { HelmChart, HelmChartConfig } from '../../kinds/helm-chart.ts';
import { type Desired, desiredOf } from '../desired.ts';
import { documentsOf, type RecordDocument } from '../record-documents.ts';
import { downloadRun, templateRun } from './commands.ts';
import { errorText, withNetworkCause } from './error-text.ts';

export type Template = { readonly archive: Buffer; readonly documents: readonly RecordDocument[] };

type Placed = { readonly namespace: string; readonly object: KubeObject };
type Runner = (run: SandboxRun) => Promise<string>;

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
  #runner: Promise<Runner> | undefined;

  /** Includes the chart's `crds/` only if `isNew`. Secret values are masked in the errors. */
  async render(desired: Desired, { isNew }: { readonly isNew: boolean }): Promise<Template> {
    if (desired.fault) throw new Error(`among the Bundle's objects, ${desired.fault.problem}`);
    this.#runner ??= confinedHelm();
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
    const download = this.#downloads.get(key) ?? runner(run);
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
 * Rejects with the remedy unless helm can run in the sandbox, which needs root and more privileges
 * than a container has. A chart is untrusted input, so helm never runs outside the sandbox.
 */
async function confinedHelm(): Promise<Runner> {
  const helm = maybeFindProgram('helm');
  if (helm === undefined)
    throw new Error('helm is not installed on this machine; put it on the PATH');
  if (process.getuid?.() !== 0)
    throw new Error('helm runs only in a sandbox, which needs root; run this command with sudo');
  const { signal } = new AbortController();
  const confined: Runner = async (run) =>
    runInSandbox({ ...run, programs: { helm } }, signal).then(String, withNetworkCause);
  await confined(PROBE).catch((cause: unknown) => {
    throw new Error(
      `helm runs only in a sandbox, and does not start in one here (${messageOf(cause)}); run this command on a node of the hub`,
      { cause },
    );
  });
  return confined;
}

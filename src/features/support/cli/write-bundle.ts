/** `skein support-bundle`. Every text reaches the archive through the redactor. */

import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { PROBING_DEADLINE_MS } from '../../../cli/cluster-access.ts';
import { escapeControls, say, sayAside } from '../../../cli/output.ts';
import type { Overview } from '../../../contracts/diagnostics.ts';
import { callControl, controlSocketPath, readControl } from '../../../control/client.ts';
import type { NodeStatusReport } from '../../../control/types.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import { VERSION } from '../../../lib/version.ts';
import { collectMachine } from '../collect.ts';
import { type MachineReport, REPORT_DEADLINE_MS } from '../protocol.ts';
import { type AddFile, writeArchive } from './archive.ts';
import { KnownValues } from './known-values.ts';
import { outlineProblems } from './outline.ts';
import { OBJECTS_OF_KIND_MAX, readObjects, readReport } from './read-cluster.ts';
import { redactFile } from './redactor.ts';

export type SupportFlags = {
  readonly dataDir: string;
  readonly file?: string;
  readonly nodes?: readonly string[];
};

type Bundle = {
  readonly dataDir: string;
  readonly known: KnownValues;
  readonly add: AddFile;
  /** What the archive lacks, and why. */
  readonly missing: string[];
  /** What the user should know before sending the archive. */
  readonly warnings: string[];
};

const NODES_AT_ONCE = 4;

export async function writeBundle({ dataDir, file, nodes }: SupportFlags): Promise<void> {
  const time = new Date().toISOString();
  const path = file ?? `skein-support-${time.replace(/[-:]|\.\d+/g, '')}.tar.gz`;
  const status = await readControl<NodeStatusReport>(dataDir, '/status').catch((error: Error) => {
    if (process.getuid?.() !== 0 && !existsSync(controlSocketPath(dataDir))) throw error;
    return error;
  });
  const isReplica = !(status instanceof Error) && status.role !== 'worker';
  const asked = isReplica ? chooseNodes(status, nodes) : [];
  const { missing, warnings } = await writeArchive(path, async (addAsItIs) => {
    const known = new KnownValues();
    const add: AddFile = (name, text) => addAsItIs(name, redactFile(name, text, known));
    const bundle: Bundle = { dataDir, known, add, missing: [], warnings: [] };
    if (isReplica) await addCluster(bundle, asked);
    else await addThisMachine(bundle, status);
    const lines = [
      `Skein ${VERSION}, written at ${time} on ${hostname()}.`,
      ...(isReplica && !status.quorum ? ['This node has no quorum: its objects may be old.'] : []),
      ...(isReplica && nodes ? [`Only these nodes were asked: ${asked.join(', ')}.`] : []),
      ...bundle.warnings.map((text) => `Warning: ${text}`),
      ...bundle.missing.map((text) => `Missing: ${text}`),
    ];
    await add('summary.txt', `${lines.join('\n')}\n`);
    return bundle;
  });
  for (const text of warnings) sayAside(`warning: ${escapeControls(text)}`);
  for (const text of missing) sayAside(`missing: ${escapeControls(text)}`);
  say(path);
  if (missing.length > 0) process.exitCode = 1;
}

function chooseNodes({ members }: NodeStatusReport, wanted?: readonly string[]): string[] {
  const all = members.map(({ node }) => node);
  const unknown = wanted?.find((name) => !all.includes(name));
  if (unknown === undefined) return all.filter((name) => wanted?.includes(name) ?? true);
  throw new SkeinError(
    'config-invalid',
    `--nodes: there is no node "${unknown}"; see: skein status`,
  );
}

async function addCluster(bundle: Bundle, nodes: readonly string[]): Promise<void> {
  const { dataDir, known, add, missing, warnings } = bundle;
  // Read the objects first, since they have the values to remove from all files.
  const { kinds, unsearched } = await readObjects(dataDir, known);
  for (const key of unsearched)
    warnings.push(`a part of ${key} is damaged or too large, so its values are not redacted`);
  for (const [name, { count, lines }] of kinds) {
    await add(`objects/${name}.jsonl`, `${lines.join('\n')}\n`);
    if (count > lines.length) missing.push(`all but ${OBJECTS_OF_KIND_MAX} of ${count} ${name}`);
  }
  const questions = {
    'problems.json': async () =>
      outlineProblems(await readControl<Overview>(dataDir, '/overview', PROBING_DEADLINE_MS)),
    'leader.json': () => readControl(dataDir, '/why/leader'),
    'paths.json': () => callControl(controlSocketPath(dataDir), { method: 'POST', path: '/paths' }),
  };
  for (const [name, ask] of Object.entries(questions)) {
    const answer = await ask().catch((error) => void missing.push(`${name}: ${messageOf(error)}`));
    if (answer) await add(name, JSON.stringify(answer, null, 2));
  }
  const queue = nodes.values();
  const askInTurn = async (): Promise<void> => {
    for (const node of queue) {
      sayAside(`asking ${node}`);
      const report = await readReport(dataDir, node).catch((error: unknown) => {
        missing.push(`node ${node}: ${messageOf(error)}; run skein support-bundle there too`);
      });
      if (report) await addReport(bundle, node, report);
    }
  };
  await Promise.all(Array.from({ length: NODES_AT_ONCE }, askInTurn));
}

async function addThisMachine(bundle: Bundle, status: NodeStatusReport | Error): Promise<void> {
  const report = await collectMachine(bundle.dataDir, AbortSignal.timeout(REPORT_DEADLINE_MS));
  const [node, why] =
    status instanceof Error ? [hostname(), status.message] : [status.node, 'this is a worker'];
  await addReport(bundle, node, report);
  bundle.missing.push(
    `the objects and all other nodes, which only a running replica gets (${why})`,
  );
}

async function addReport(bundle: Bundle, node: string, report: MachineReport): Promise<void> {
  for (const [name, text] of Object.entries(report))
    await bundle.add(`nodes/${node}/${name}`, text);
  if (!report['skein.log']?.includes('"level":'))
    bundle.missing.push(`the log of ${node}, which is neither in its journal nor in a file`);
}

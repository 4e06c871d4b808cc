/**
 * Discovery, and the output of `kubectl get -o wide` for the samples, as comparable lines of text,
 * without descriptions and times.
 */

import { type Ask, collectionOf, type Sample } from './exchange.ts';
import { type Answer, outcomeOf, relative } from './outcome.ts';
import { samples, states } from './tables.ts';

export type View = 'discovery' | 'rows';

export const VIEWS: Readonly<Record<View, (ask: Ask) => Promise<readonly string[]>>> = {
  discovery: discoveryLines,
  rows: rowLines,
};

/** The file of a view's recorded lines. */
export const fileOf = (view: View): URL => new URL(`views/${view}.tsv`, import.meta.url);

const AGGREGATED = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
const TABLE = 'application/json;as=Table;v=v1;g=meta.k8s.io';
/** Custom kinds come and go. */
const isBuiltIn = (group: string): boolean => !group.includes('example.com');

/**
 * Each resource in legacy discovery, in the order of groups and versions, and in aggregated
 * discovery.
 */
async function discoveryLines(ask: Ask): Promise<readonly string[]> {
  const { body: list } = await ask('GET', '/apis');
  const named = list.groups.filter(({ name }: { name: string }) => isBuiltIn(name));
  const versions = named.flatMap((group: { versions: readonly { groupVersion: string }[] }) =>
    group.versions.map(({ groupVersion }) => `/apis/${groupVersion}`),
  );
  const lines: string[] = [];
  for (const path of ['/api/v1', ...versions]) {
    const { body } = await ask('GET', path);
    for (const { storageVersionHash, ...resource } of body.resources) {
      lines.push([path, JSON.stringify(resource)].join('\t'));
    }
  }
  for (const root of ['/api', '/apis']) {
    const { body } = await ask('GET', root, undefined, AGGREGATED);
    for (const { metadata, versions } of body.items) {
      if (!isBuiltIn(metadata.name ?? '')) continue;
      for (const { version, resources } of versions) {
        const place = [root, metadata.name, version].filter(Boolean).join('/');
        for (const resource of resources) {
          lines.push([`aggregated ${place}`, JSON.stringify(resource)].join('\t'));
        }
      }
    }
  }
  return lines;
}

type Column = { name: string; type: string; format: string; priority: number };
type Table = {
  readonly columnDefinitions: readonly Column[];
  readonly rows: readonly [{ readonly cells: readonly unknown[] }];
};

/**
 * The columns of each sample; its cells when it is new, and in each of its states (states.yaml),
 * with the stored status.
 */
async function rowLines(ask: Ask): Promise<readonly string[]> {
  const statuses = states();
  const lines: string[] = [];
  for (const sample of samples()) {
    const { name } = sample.metadata;
    const collection = await collectionOf(ask, sample);
    const fresh = tableOf(await ask('POST', `${collection}?dryRun=All`, sample, TABLE));
    const columns = fresh.columnDefinitions.map((column) =>
      [column.name, column.type, column.format, column.priority].join('|'),
    );
    lines.push(`${name}\t${JSON.stringify(columns)}`, `${name}\t${JSON.stringify(cellsOf(fresh))}`);
    for (const status of statuses[name] ?? []) {
      const { table, outcome } = await inState(ask, { collection, sample, status });
      lines.push([name, JSON.stringify(cellsOf(table)), outcome].join('\t'));
    }
  }
  return lines;
}

/** The sample in a state, in which it is for as long as this takes. */
async function inState(
  ask: Ask,
  { collection, sample, status }: { collection: string; sample: Sample; status: object },
): Promise<{ readonly table: Table; readonly outcome: string }> {
  const path = `${collection}/${sample.metadata.name}`;
  await ask('POST', collection, sample);
  const { body: object } = await ask('GET', path);
  try {
    const sent = { ...object, status };
    const outcome = relative(outcomeOf(sent, await ask('PUT', `${path}/status`, sent)), new Set());
    return { table: tableOf(await ask('GET', path, undefined, TABLE)), outcome };
  } finally {
    const metadata = { ...object['metadata'], resourceVersion: undefined, finalizers: [] };
    await ask('PUT', path, { ...object, metadata });
    await ask('DELETE', `${path}?gracePeriodSeconds=0&propagationPolicy=Background`);
  }
}

function tableOf({ code, body }: Answer): Table {
  if (code >= 300) throw new Error(body.message);
  return body as unknown as Table;
}

/** Columns with a timestamp or an age. */
const OF_TIME = /^(Age|Created At|Last Schedule|Last Seen|First Seen)$/;
/** Values that the server generates. */
const OWN_VALUES: readonly (readonly [RegExp, string])[] = [
  [/\(.* ago\)/, '(a time ago)'],
  [/^\d+y\w*$/, 'years'],
  [/\b10\.96\.\d+\.\d+$/, 'an address'],
  [/:3\d{4}\//g, ':a port/'],
  [/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/, 'a uid'],
];

/** As many cells as there are columns: a client shows no more. */
function cellsOf({ columnDefinitions, rows: [{ cells }] }: Table): readonly unknown[] {
  return columnDefinitions.map(({ name }, index) => {
    const cell = cells[index];
    if (typeof cell !== 'string') return cell;
    if (OF_TIME.test(name)) return cell.replace(/^.*\d.*$/, 'a time');
    return OWN_VALUES.reduce((text, [own, instead]) => text.replace(own, instead), cell);
  });
}

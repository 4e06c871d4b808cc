/** The table "Figures" of README.md, which repeats cells of the page of benchmarks. Pure. */

import { tableOf } from '../../lib/markdown-table.ts';
import { rowsOf, sectionOf, TABLE, withSection } from './sections.ts';

type Headline = {
  readonly words: string;
  readonly section: string;
  /** The beginnings of rows in the section's first table. */
  readonly rows: readonly string[];
  /** Default 1. */
  readonly column?: number;
  /** Its first group is the figure. Default: the cell up to a comma or a parenthesis. */
  readonly figure?: RegExp;
};

const PAGE = 'docs/reference/benchmarks.md';
const FIRST_FIGURE = /^(.*?)(?:, | \(|$)/;
/** The last ratio in a cell. A cell with several comparisons has the one with a release first. */
const LAST_RATIO = /.*\((\d+\.\d+ x)\)/;
const BESIDE_KUBERNETES = { section: 'Three nodes beside Kubernetes', column: 3 };
const BESIDE_ETCD = { section: 'Consensus and store beside etcd', column: 3 };
const VOLUME_RATIO = { section: 'Replicated volumes', column: 2, figure: LAST_RATIO };
const AFTER_POWER_CUT = { section: 'Applications after a power cut', figure: /^(.*) of \d+$/ };
const forBothMachines = (row: string) => [
  `${row}: the leader's machine`,
  `${row}: another machine`,
];

const HEADLINES: readonly Headline[] = [
  {
    words: "One replica answers again after a power cut: of the leader's machine; of another",
    rows: forBothMachines('a Deployment with one replica'),
    ...AFTER_POWER_CUT,
  },
  {
    words: "The same, as a share of Docker Swarm's time",
    section: AFTER_POWER_CUT.section,
    rows: forBothMachines('one replica, beside Swarm'),
  },
  {
    words: 'PostgreSQL on a replicated volume commits again after these power cuts',
    rows: forBothMachines('PostgreSQL on a replicated volume'),
    ...AFTER_POWER_CUT,
  },
  {
    words: 'A client with an open connection reaches another pod after these power cuts',
    rows: forBothMachines('an open connection reaches another pod'),
    ...AFTER_POWER_CUT,
  },
  {
    words:
      'Creates by one client on a fresh cluster, beside Kubernetes: at the leader; at a follower',
    rows: ['one client, fresh cluster, at the leader', 'one client, fresh cluster, at a follower'],
    ...BESIDE_KUBERNETES,
  },
  {
    words: 'The same after 5,000 writes',
    rows: ['one client, after 5,000 writes, at the', 'one client, after 5,000 writes, at a'],
    ...BESIDE_KUBERNETES,
  },
  {
    words: 'Creates with 48 requests in flight on a warm cluster, beside Kubernetes',
    rows: ['48 in flight'],
    ...BESIDE_KUBERNETES,
  },
  {
    words: 'Puts of Raft and store beside etcd, which does more for each: 1 client; 128 clients',
    rows: ['put, 1 client', 'put, 128 clients'],
    ...BESIDE_ETCD,
  },
  {
    words: 'The same on disks whose sync takes 5 ms',
    rows: ['put, syncs of 5 ms, 1 client', 'put, syncs of 5 ms, 128 clients'],
    ...BESIDE_ETCD,
  },
  {
    words: "Pause of writes: the leader's process is killed; its machine loses power",
    section: 'Fail-over: hosts',
    rows: ['pause of writes: SIGKILL', 'pause of writes: power cut'],
  },
  {
    words: 'From creating a pod until it is Ready, on one node that has the image',
    section: 'Pods',
    rows: ['a pod, API call to Ready'],
  },
  {
    words: 'Memory (PSS) of a single idle node with Docker and Unbound; of Skein alone',
    section: 'Memory of a whole node',
    rows: ['PSS of an idle node', 'PSS of Skein'],
  },
  {
    words: "CPU time of one node for an application's life, beside Kubernetes' four servers",
    section: 'Everyday work',
    rows: ['an application, one node'],
    figure: LAST_RATIO,
  },
  {
    words: 'Writes on a replicated volume, beside its disk: sequential; random, of 4 KiB',
    rows: ['sequential write', 'random writes of 4 KiB'],
    ...VOLUME_RATIO,
  },
  {
    words: 'pgbench with 4 clients on a replicated volume, beside a local one',
    rows: ['pgbench, 4 clients'],
    ...VOLUME_RATIO,
  },
];

/**
 * Returns `readme` with the figures of `page`. A section without a table is left out. Throws if a
 * section is missing, or has a table without the figure.
 */
export function withHeadlines(readme: string, page: string): string {
  const rows = HEADLINES.flatMap((headline) => {
    const section = sectionOf(page, headline.section);
    const [table = ''] = TABLE.exec(section) ?? [];
    if (section !== '' && table === '') return [];
    const figures = headline.rows.map((row) => figureOf(table, row, headline));
    const anchor = headline.section.toLowerCase().replace(':', '').replaceAll(' ', '-');
    return [[headline.words, `[${figures.join('; ')}](${PAGE}#${anchor})`]];
  });
  const table = tableOf(['What', 'Result'], rows);
  return withSection(readme, 'Figures', sectionOf(readme, 'Figures').replace(TABLE, table));
}

function figureOf(table: string, row: string, headline: Headline): string {
  const { section, column = 1, figure = FIRST_FIGURE } = headline;
  const cell = rowsOf(table).find(([first]) => first?.startsWith(row))?.[column];
  const [, found] = figure.exec(cell ?? '') ?? [];
  if (found) return found;
  throw new Error(`the section "${section}" has no figure in a row "${row}"; see headlines.ts`);
}

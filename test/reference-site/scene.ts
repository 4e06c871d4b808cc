/** Connects an observer to the site in a lab. */

import { dirname } from 'node:path';
import { numbersOf, processFiguresOf } from '../../scripts/benchmarks/soak/figures.ts';
import type { Report } from '../../src/lab/index.ts';
import type { CronJob } from '../../src/resources/generated/kinds.ts';
import { SKEIN } from '../e2e/support/program.ts';
import { NODES, REPLICAS } from './machines.ts';
import { Api, type Shop } from './observer/books.ts';
import { Observer } from './observer/observer.ts';
import { type Pod, unrestOf } from './observer/pods.ts';
import { Terminal } from './observer/terminal.ts';
import { COUNT_SCRIPT, type Usage } from './observer/usage.ts';
import type { ReactionRow } from './reaction-table.ts';
import type { Site } from './site.ts';

/** All that an event acts on. */
export type Scene = {
  readonly site: Site;
  readonly shop: Shop;
  readonly api: Api;
  readonly terminal: Terminal;
  readonly observer: Observer;
  readonly report: Report;
  /** A row for each lasting fault so far. */
  readonly reactions: ReactionRow[];
};

/** The caller stops the observer. */
export async function observe(site: Site, report: Report): Promise<Scene> {
  const { cluster, localAddress, alertsFile } = site;
  const shop = await site.shop();
  const api = new Api({ kubeconfig: cluster.kubeconfig, hosts: REPLICAS, localAddress });
  const environment = [
    `PATH=${dirname(SKEIN)}:${process.env['PATH']}`,
    'KUBECONFIG=/var/lib/skein/admin.kubeconfig',
  ];
  const terminal = new Terminal({
    alertsFile,
    shell: (host, line) => cluster.tryOnHost(host, ['env', ...environment, 'sh', '-c', line]),
    running: () => site.running(REPLICAS),
  });
  const observer = new Observer({
    books: [...shop.books, api.book('shop')],
    terminal,
    unrest: async () => unrestOf(await api.list<Pod>('/api/v1/pods'), REPLICAS),
    jobs: async () => (await api.list<CronJob>('/apis/batch/v1/cronjobs'))[0]?.status ?? {},
    usage: () => usageOf(site),
    report,
  });
  return { site, shop, api, terminal, observer, report, reactions: [] };
}

async function usageOf(site: Site): Promise<Usage[]> {
  const { cluster } = site;
  const inside: Usage[] = [];
  // One at a time, since a garbage collection pauses its node.
  for (const node of NODES) inside.push(await processFiguresOf(cluster, node));
  return Promise.all(
    NODES.map(async (node, at) => ({
      ...inside[at],
      ...numbersOf(await cluster.onHost(node, ['sh', '-c', COUNT_SCRIPT])),
      'loop devices': await site.countLoopDevices(node),
    })),
  );
}

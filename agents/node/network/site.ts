/** Tracks the host's networks that overlap the cluster's ranges, and warns once about each. */

import { serviceRangesOf } from '../../../src/contracts/cluster-addresses.ts';
import { currentPodCidrs, POD_RANGE_KIND } from '../../common/pod-ranges.ts';
import type { Members } from '../common/members.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { hasOwnCni } from './cni-directory.ts';

export interface Site {
  /** `cause; remedy` for each range that is overlapped. */
  readonly problems: readonly string[];
  /** Reads the host's networks, and resolves with true if the overlaps have changed. */
  refresh(addedRanges: readonly string[]): Promise<boolean>;
  /** True if this line of `ip monitor` may change the overlaps. */
  concerns(line: string): boolean;
}

export type SiteDeps = {
  readonly site: Site;
  readonly siteChanged: () => void;
  /** Records a Warning event of this Node. */
  readonly warn: (reason: string, message: string) => void;
};

export type SiteOptions = { readonly clusterCidrs: readonly string[]; readonly confDir: string };

const KEY = 'all';
/** Changes within this time are read together. */
const BATCH_MS = 100;
/**
 * The host's networks are also polled, because `ip monitor` does not report a change of name
 * servers.
 */
const REREAD_MS = 300_000;

/** Returns the function that takes each line of `ip monitor`, or undefined if some were missed. */
export function followSite(
  deps: SiteDeps & NodeAgentContext & { readonly members: Pick<Members, 'addresses' | 'follow'> },
  { clusterCidrs, confDir }: SiteOptions,
): (line: string | undefined) => void {
  const { site, siteChanged, warn, client, members, nodeName } = deps;
  const serviceRanges = () => serviceRangesOf(members.addresses());
  let read = serviceRanges().slice(0, clusterCidrs.length);
  const nodes = client.informer('Node');
  let warned: readonly string[] = [];
  const warnOfOverlaps = (): void => {
    if (nodes.get({ name: nodeName }) === undefined) return;
    for (const text of site.problems) if (!warned.includes(text)) warn('NetworkOverlap', text);
    warned = site.problems;
  };
  const reads = deps.reconcile({
    name: 'site-networks',
    watches: [],
    timeoutMs: 'none',
    async reconcile() {
      const added = currentPodCidrs(client, clusterCidrs).slice(clusterCidrs.length);
      // With another CNI plugin the added pod ranges are not checked: that plugin routes pods its
      // own way.
      const isOurs = added.length > 0 && !(await hasOwnCni(confDir));
      read = serviceRanges();
      const further = read.slice(clusterCidrs.length);
      if (await site.refresh([...(isOurs ? added : []), ...further])) {
        siteChanged();
        warnOfOverlaps();
      }
      return { kind: 'again', afterMs: REREAD_MS };
    },
  });
  reads.addAfter(KEY, REREAD_MS);
  deps.defer(
    members.follow(() => {
      if (serviceRanges().join() !== read.join()) reads.add(KEY);
    }),
  );
  deps.defer(client.informer(POD_RANGE_KIND).subscribe(() => reads.add(KEY)));
  deps.defer(
    // A node that has just joined has no Node object to attach an event to, so warn when the Node
    // appears.
    nodes.subscribe(({ type, key }) => {
      if (type === 'added' && key.name === nodeName) warnOfOverlaps();
    }),
  );
  return (line) => {
    if (line === undefined || site.concerns(line)) reads.addAfter(KEY, BATCH_MS);
  };
}

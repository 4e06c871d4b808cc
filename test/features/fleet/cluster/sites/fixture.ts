/** A fleet whose only part exchanges one section each way, with the commands of its clusters. */

import type { Test } from 'tap';
import * as v from 'valibot';
import type { Client } from '../../../../../src/client/types.ts';
import type {
  HubContext,
  SiteContext,
} from '../../../../../src/features/fleet/cluster/common/context.ts';
import { hubOf } from '../../../../../src/features/fleet/cluster/common/site-objects.ts';
import { stampLabels } from '../../../../../src/features/fleet/cluster/rollout/watch-sites.ts';
import { membershipCommands } from '../../../../../src/features/fleet/cluster/sites/commands/membership-commands.ts';
import { HUBS } from '../../../../../src/features/fleet/kinds/hub.ts';
import type { MembershipCommands } from '../../../../../src/features/fleet/kinds/membership.ts';
import type { Section } from '../../../../../src/features/fleet/kinds/messages.ts';
import { SITES } from '../../../../../src/features/fleet/kinds/site.ts';
import { markHub } from '../../../../../src/recovery/mark-hub.ts';
import { findCondition } from '../../../../../src/resources/common/conditions.ts';
import type { KubeObject } from '../../../../../src/resources/types.ts';
import { putObject } from '../../../../support/stored-definitions.ts';
import { TestFleet } from '../support.ts';

export const NOTE: Section<string> = {
  name: 'note',
  schema: v.string(),
  fault: (text) => (text === 'fire' ? { reason: 'Fire', message: 'It burns.' } : undefined),
};

const BACKED_UP = [
  { kind: SITES.name, group: 'skein.io', plural: 'sites' },
  { kind: 'Secret', group: '', plural: 'secrets' },
  { kind: HUBS.name, group: 'skein.io', plural: 'hubs' },
] as const;

export async function startFixture(t: Test) {
  let hub: HubContext;
  const sites = new Map<string, SiteContext>();
  const inbox = { values: [] as string[], isFull: false };
  const fleet = await TestFleet.start({
    hubParts: () => [
      stampLabels,
      async (context) => {
        hub = context;
        context.accept(NOTE);
      },
    ],
    siteParts: (_, name) => [
      async (context) => {
        sites.set(name, context);
        context.onAssignment(NOTE, async (value) => {
          if (inbox.isFull) throw new Error('the disk is full');
          inbox.values.push(`${name}: ${value}`);
        });
      },
    ],
  });
  t.teardown(() => fleet.stop());
  return {
    fleet,
    inbox,
    hub: () => hub,
    site: (name: string) => sites.get(name) as SiteContext,
    note: (name: string) => fleet.site<{ note: string }>(name)?.status?.note,
    /** Healthy of the Site at the hub, and of the Hub at a site: `False Offline`. */
    atHub: (name: string) => healthOf(fleet.site(name)),
    atSite: (name: string) => healthOf(hubOf(fleet.cluster(name).client)),
    run: <T>(name: string, call: (commands: MembershipCommands) => Promise<T>, client?: Client) =>
      settle(fleet, call(commandsOf(fleet, name, client))),
  };
}

/**
 * Returns a function that starts a cluster with the fleet's objects as they are now: under another
 * cluster id as `skein restore` does, and under the same one as an image of its disks does.
 */
export function backUp(fleet: TestFleet, name: string) {
  const cluster = fleet.cluster(name);
  const { clusterId: formerId } = fleet.ports(name);
  const puts = BACKED_UP.flatMap((resource) =>
    (cluster.list(resource.kind) as KubeObject[]).map((one) =>
      putObject({ ...one, metadata: { ...one.metadata, resourceVersion: '' } }, resource),
    ),
  );
  const marks = markHub(cluster.store);
  return async (host: string, clusterId: string): Promise<void> => {
    const { store } = await fleet.add(host, clusterId);
    const all = clusterId === formerId ? puts : [...puts, ...marks];
    const operations = [...new Map(all.map((one) => [one.key, one])).values()];
    await store.transact({ checks: [], operations });
  };
}

/** The reasons of the hub's warnings so far. */
export const warningsOf = (fleet: TestFleet) =>
  fleet.hub.list('Event').flatMap(({ type, reason }) => (type === 'Warning' ? [reason] : []));

function healthOf(
  object: Parameters<
    typeof findCondition<{ type: string; status: string; reason: string }>
  >[0] = {},
): string {
  const health = findCondition(object, 'Healthy');
  return `${health?.status} ${health?.reason}`;
}

function commandsOf(fleet: TestFleet, nodeName: string, client?: Client): MembershipCommands {
  const cluster = fleet.cluster(nodeName);
  const node = { nodeName, fleetPort: 7945, ownAddresses: [`${nodeName}:7945`] };
  return membershipCommands({
    ...fleet.ports(nodeName),
    ...node,
    clock: cluster.clock,
    client: client ?? cluster.client,
  });
}

async function settle<T>(fleet: TestFleet, work: Promise<T>): Promise<T> {
  let isSettled = false;
  void Promise.allSettled([work]).then(() => {
    isSettled = true;
  });
  await fleet.until('the command ends', () => isSettled);
  return work;
}

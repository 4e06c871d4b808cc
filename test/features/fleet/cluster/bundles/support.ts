/** A site with the part for Bundles, under a hub whose assignments the test makes by hand. */

import type { Test } from 'tap';
import { createPermissions } from '../../../../../src/api/auth/authorization-modes.ts';
import { LiveKinds } from '../../../../../src/api/custom/live-kinds.ts';
import { createVerbs } from '../../../../../src/api/verbs/index.ts';
import type { Client, KindName } from '../../../../../src/client/types.ts';
import type { ArtifactPorts } from '../../../../../src/features/fleet/cluster/artifacts/ports.ts';
import { runBundlesSite } from '../../../../../src/features/fleet/cluster/bundles/bundles-site.ts';
import type {
  FleetPart,
  HubContext,
  SiteContext,
} from '../../../../../src/features/fleet/cluster/common/context.ts';
import { serveRevisions } from '../../../../../src/features/fleet/cluster/common/revision-fetch.ts';
import type { BundleContent } from '../../../../../src/features/fleet/kinds/bundle-content.ts';
import {
  BUNDLE_REVISIONS,
  type BundleRevision,
  makeRevision,
} from '../../../../../src/features/fleet/kinds/bundle-revision.ts';
import {
  assignmentId,
  BUNDLE_ASSIGNMENTS,
  BUNDLE_REPORTS,
  type BundleAssignment,
  type BundleReport,
  type RevisionAssignment,
} from '../../../../../src/features/fleet/kinds/bundle-sections.ts';
import {
  SITE_BUNDLES,
  type SiteBundle,
} from '../../../../../src/features/fleet/kinds/site-bundle.ts';
import { bundlePorts } from '../../../../../src/features/fleet/wiring/bundle-ports.ts';
import { UPGRADES } from '../../../../../src/features/maintenance/kinds/upgrade.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import { silentLogger as logger } from '../../../../../src/lib/logger.ts';
import type { Random } from '../../../../../src/lib/random.ts';
import { allKinds } from '../../../../../src/resources/registry.ts';
import type { Store } from '../../../../../src/store/types.ts';
import { FakeNodes, node } from '../../../../agents/cluster/support.ts';
import { OF_FEATURES } from '../../../../support/features.ts';
import { LATE_CLASS } from '../../../charts/cluster/objects.ts';
import { noArtifacts } from '../artifacts/support.ts';
import { TestFleet } from '../support.ts';

type SiteOptions = {
  readonly artifacts?: ArtifactPorts;
  readonly canUseVariants?: () => boolean;
  /** Controllers besides those of workloads. */
  readonly controllers?: readonly string[];
};

const DEADLINE_MS = 60_000;

export const map = (name: string, value = 'one'): string =>
  `---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: ${name}}, data: {key: ${value}}}\n`;

/** Pods of the image `broken` never become ready. */
export const workload = (image: string, kind = 'Deployment'): string => `---
apiVersion: apps/v1
kind: ${kind}
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {nodeName: n1, containers: [{name: main, image: ${image}}]}
`;

/** The real part. The hub's account has no rights before `grant`. */
export function bundlesPart(
  { store, clock, random }: { store: Store; clock: Clock; random: Random },
  { artifacts = noArtifacts, canUseVariants = () => true }: SiteOptions = {},
): FleetPart<SiteContext> {
  const permissions = createPermissions(store, ['RBAC']);
  const verbs = createVerbs(
    { store, kinds: allKinds, clock, random, logger, permissions },
    { admission: OF_FEATURES.admission },
  );
  const kinds = new LiveKinds({ store, builtIn: allKinds, logger });
  const bundles = bundlePorts({ verbs, kinds, store, authorizer: permissions.authorizer });
  return (context) => runBundlesSite(context, { bundles, artifacts, canUseVariants });
}

/** Replaces the rights of the account skein-fleet/hub. Default: all. */
export async function grant(client: Client, resources = ['*'], verbs = ['*']): Promise<void> {
  const metadata = { name: 'hub' };
  await client.update('ClusterRole', { metadata, rules: [{ apiGroups: ['*'], resources, verbs }] });
  await client.update('ClusterRoleBinding', {
    metadata,
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'hub' },
    subjects: [{ kind: 'ServiceAccount', namespace: 'skein-fleet', name: 'hub' }],
  });
}

/** The site is `north`. A Bundle is `shop`, in the namespace `shop`, unless a test says otherwise. */
export async function startBundles(t: Test, options: SiteOptions = {}) {
  t.setTimeout(0);
  const assigned = new Map<string, BundleAssignment>();
  const started = Promise.withResolvers<HubContext>();
  const fleet = await TestFleet.start({
    controllers: [
      'deployment',
      'replicaset',
      'statefulset',
      'service-account',
      ...(options.controllers ?? []),
    ],
    definitions: [SITE_BUNDLES.definition(), BUNDLE_REVISIONS.definition(), UPGRADES.definition()],
    siteParts: (cluster) => [bundlesPart(cluster, options)],
    hubParts: (cluster) => [
      async (context) => {
        const revisions = cluster.client.informer(BUNDLE_REVISIONS.name);
        context.accept(BUNDLE_REPORTS);
        serveRevisions(context, (_site, _bundle, digest) => {
          const all = revisions.list() as BundleRevision[];
          const { spec } = all.findLast((one) => one.spec.digest === digest) ?? {};
          return spec && { signature: spec.signature, read: () => spec.content };
        });
        started.resolve(context);
      },
    ],
  });
  t.teardown(() => fleet.stop());
  const north = await fleet.join('north');
  const hub = await started.promise;
  const { client } = north;
  const nodes = new FakeNodes(north);
  nodes.becomesReady = ({ spec }) => spec.containers[0]?.image !== 'broken';
  await nodes.register(node('n1'));
  await client.create('StorageClass', structuredClone(LATE_CLASS));
  await grant(client);
  let sequence = 2e14;
  const world = {
    fleet,
    north,
    client,
    nodes,
    hub,
    assign<T extends BundleAssignment>(assignment: T): T {
      assigned.set(assignment.name, assignment);
      hub.assign('north', BUNDLE_ASSIGNMENTS, [...assigned.values()]);
      return assignment;
    },
    async publish(
      source: string | BundleContent,
      more: Partial<RevisionAssignment> = {},
    ): Promise<RevisionAssignment> {
      const { name = 'shop' } = more;
      const content = {
        namespace: 'shop',
        ...(typeof source === 'string' ? { files: [{ name: 'all.yaml', text: source }] } : source),
      };
      const made = await makeRevision({ bundle: name, content, settings: { sequence } }, (text) =>
        hub.sign(text),
      );
      await fleet.hub.client.create(BUNDLE_REVISIONS.name, made as never);
      return world.again({
        name,
        revision: made.metadata.name,
        digest: made.spec.digest,
        deadlineSeconds: 90,
        ...more,
      });
    },
    /** Assigns it with the next sequence. */
    again: (assignment: Omit<RevisionAssignment, 'sequence'>): RevisionAssignment =>
      world.assign({ ...assignment, sequence: ++sequence }),
    remove: (name = 'shop'): BundleAssignment =>
      world.assign({ name, sequence: ++sequence, removed: true }),
    /** As the hub has it. */
    report: (name = 'shop') =>
      fleet.site('north')?.status?.bundles?.find((one) => one.name === name),
    stored: (name = 'shop') =>
      client.informer(SITE_BUNDLES.name).get({ name }) as SiteBundle | undefined,
    /** The deadline is in real time, which an import or a parser's thread takes. */
    async until(condition: () => unknown): Promise<void> {
      const endMs = performance.now() + DEADLINE_MS;
      await fleet.until('', () => condition() || performance.now() > endMs, Infinity);
      if (performance.now() <= endMs) return;
      throw new Error(`not in time: ${condition}: ${JSON.stringify(world.stored()?.status)}`);
    },
    /** Waits until the hub has this state or reason for the current assignment. */
    async reaches(word: string, name = 'shop'): Promise<BundleReport | undefined> {
      const id = assignmentId(assigned.get(name) as BundleAssignment);
      await world.until(() => {
        const report = world.report(name);
        return report?.assignment === id && [report.state, report.reason].includes(word);
      });
      return world.report(name);
    },
    patch: (kind: KindName, name: string, body: object) =>
      client.patch(kind, { namespace: 'shop', name }, { type: 'merge', body }),
    /** The value of each `map`, by name. */
    maps: () =>
      Object.fromEntries(
        north
          .list('ConfigMap', 'shop')
          .flatMap(({ metadata, data }) => (data?.['key'] ? [[metadata.name, data['key']]] : [])),
      ),
    images: () => north.list('Pod').map(({ spec }) => spec.containers[0]?.image),
    secrets: () => north.list('Secret').filter(({ type }) => type === 'skein.io/bundle'),
  };
  return world;
}

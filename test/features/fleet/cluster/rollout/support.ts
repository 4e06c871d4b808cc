/** A hub that rolls out the Bundle `shop`, and sites that really apply it. */

import type { Test } from 'tap';
import type { SiteContext } from '../../../../../src/features/fleet/cluster/common/context.ts';
import { runRolloutHub } from '../../../../../src/features/fleet/cluster/rollout/rollout-hub.ts';
import { BUNDLES, type Bundle } from '../../../../../src/features/fleet/kinds/bundle.ts';
import {
  BUNDLE_REVISIONS,
  type BundleRevision,
} from '../../../../../src/features/fleet/kinds/bundle-revision.ts';
import { SITES } from '../../../../../src/features/fleet/kinds/site.ts';
import { SITE_BUNDLES } from '../../../../../src/features/fleet/kinds/site-bundle.ts';
import { objectNamesOf } from '../../../../../src/features/fleet/submission/bundle-preview.ts';
import { CONFIRM_REMOVAL } from '../../../../../src/resources/common/removal.ts';
import { FakeNodes, node } from '../../../../agents/cluster/support.ts';
import { noArtifacts } from '../artifacts/support.ts';
import { bundlesPart, grant, workload } from '../bundles/support.ts';
import { TestFleet } from '../support.ts';

export const SHOP = { name: 'shop' };

/** Each site has the label `region` with its name. The Deployment's image is the value `image`. */
export async function startRollouts(t: Test, names: readonly string[]) {
  t.setTimeout(0);
  const contexts = new Map<string, SiteContext>();
  const fleet = await TestFleet.start({
    controllers: ['deployment', 'replicaset'],
    definitions: [BUNDLES.definition(), BUNDLE_REVISIONS.definition(), SITE_BUNDLES.definition()],
    hubParts: () => [
      (context) => runRolloutHub(context, { artifacts: noArtifacts, rollout: { objectNamesOf } }),
    ],
    siteParts: (cluster, name) => [
      bundlesPart(cluster),
      async (context) => void contexts.set(name, context),
    ],
  });
  t.teardown(() => fleet.stop());
  /** The sites that have ever had a pod of the image `broken`. */
  const harmed = new Set<string>();
  for (const name of names) {
    const site = await fleet.join(name, { labels: { region: name } });
    const nodes = new FakeNodes(site);
    nodes.becomesReady = ({ spec }) => {
      const isBroken = spec.containers[0]?.image === 'broken';
      if (isBroken) harmed.add(name);
      return !isBroken;
    };
    await nodes.register(node('n1'));
    await grant(site.client);
  }
  const { client } = fleet.hub;
  const bundle = () => client.informer(BUNDLES.name).get(SHOP) as Bundle | undefined;
  const deployments = () => names.map((name) => fleet.cluster(name).list('Deployment')[0]?.spec);
  const until = (condition: () => unknown): Promise<void> =>
    fleet.until(String(condition), condition, 400_000).catch((error: Error) => {
      throw new Error(`${error.message}: ${JSON.stringify(bundle()?.status)}`);
    });
  return {
    fleet,
    client,
    contexts,
    harmed,
    bundle,
    until,
    create(more: object = {}, metadata = SHOP) {
      const content = { files: [{ name: 'web.yaml', text: workload(`"\${fleet.values.image}"`) }] };
      const rollout = { soakSeconds: 5, deadlineSeconds: 20 };
      const spec = { content, selector: {}, values: { image: 'v1' }, rollout, ...more };
      return client.create(BUNDLES.name, {
        apiVersion: 'skein.io/v1',
        kind: 'Bundle',
        metadata: { ...metadata },
        spec,
      } as never);
    },
    change: (spec: object) => client.patch(BUNDLES.name, SHOP, { type: 'merge', body: { spec } }),
    confirm: (words: string) =>
      client.patch(BUNDLES.name, SHOP, {
        type: 'merge',
        body: { metadata: { annotations: { [CONFIRM_REMOVAL]: words } } },
      }),
    label: (name: string, region: string) =>
      client.patch(
        SITES.name,
        { name },
        { type: 'merge', body: { metadata: { labels: { region } } } },
      ),
    /** Waits for this reason of Healthy and these ready sites, and returns the message. */
    async reaches(reason: string, progress: string): Promise<string | undefined> {
      await until(() => {
        const { metadata, status } = bundle() ?? {};
        return (
          status?.observedGeneration === metadata?.generation &&
          status?.conditions?.[0]?.reason === reason &&
          status.progress === progress
        );
      });
      return bundle()?.status?.conditions?.[0]?.message;
    },
    images: () =>
      deployments()
        .map((spec) => spec?.template.spec?.containers[0]?.image ?? '-')
        .join(' '),
    replicas: () =>
      deployments()
        .map((spec) => spec?.replicas)
        .join(' '),
    revisions: () => fleet.hub.list(BUNDLE_REVISIONS.name) as BundleRevision[],
  };
}

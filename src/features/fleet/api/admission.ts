/**
 * Admission plugins that refuse writes whose effect on a fleet the user probably did not intend.
 */

import { isWorker } from '../../../../agents/common/node-role.ts';
import { barrier, objectsOf } from '../../../api/admission/look-up.ts';
import { type AdmissionPlugin, refuse, writing } from '../../../api/admission/types.ts';
import { skeinVersionOf } from '../../../api/discovery/version.ts';
import { OVERLAYS_LEVEL } from '../../../consensus/versions.ts';
import { HUB_KEY_SECRET } from '../../../membership/hub-key.ts';
import { sameJson } from '../../../resources/common/equality.ts';
import type { Node } from '../../../resources/generated/kinds.ts';
import { resourcePrefix } from '../../../store/keys.ts';
import { isBefore06, laterFieldsOf, SITE_KEY_SECRET } from '../kinds/names.ts';

const GROUP = 'skein.io';
/** By the plural of a kind: what would happen if all its objects were lost, and the remedy. */
const LOSSES = {
  bundles: 'every site would remove its workloads; first delete the Bundles',
  sites: 'every site would have to join again; first delete the Sites',
  hubs: 'this site would lose its hub; first run "skein fleet leave"',
};
/** The Secrets with the hub's and the site's key, each with the kind that is useless without it. */
const KEYS = [
  { ...HUB_KEY_SECRET, plural: 'sites' },
  { ...SITE_KEY_SECRET, plural: 'hubs' },
] as const;

/**
 * Refuses to delete a CRD of the fleet while objects of its kind exist. `kubectl delete crd --all`
 * is meant to clean up one cluster, but at a hub it would affect every site.
 */
const definitions: AdmissionPlugin = {
  name: 'FleetDefinitions',
  handles: writing('apiextensions.k8s.io', 'CustomResourceDefinition', 'delete'),
  async validate(request) {
    for (const [plural, loss] of Object.entries(LOSSES)) {
      if (request.object.metadata.name !== `${plural}.${GROUP}`) continue;
      await barrier(request);
      if (request.verbs.store.count(resourcePrefix(GROUP, plural)) > 0) refuse(request, loss);
    }
  },
};

const keys: AdmissionPlugin = {
  name: 'FleetKeys',
  handles: writing('', 'Secret', 'delete'),
  async validate(request) {
    const { metadata } = request.object;
    for (const { namespace, name, plural } of KEYS) {
      if (metadata.namespace !== namespace || metadata.name !== name) continue;
      await barrier(request);
      if (request.verbs.store.count(resourcePrefix(GROUP, plural)) > 0)
        refuse(request, LOSSES[plural]);
    }
  },
};

const orphans: AdmissionPlugin = {
  name: 'BundleOrphans',
  handles: writing(GROUP, 'Bundle', 'delete'),
  validate(request) {
    const { propagation, object } = request;
    if (propagation ? propagation !== 'Orphan' : !object.metadata.finalizers?.includes('orphan'))
      return;
    refuse(
      request,
      `its objects cannot be orphaned, since sites remove a deleted Bundle; keep it, or first run "skein fleet hold ${object.metadata.name}" at the sites that are to keep them`,
    );
  },
};

const laterFields: AdmissionPlugin = {
  name: 'BundleLevel',
  handles: writing(GROUP, 'Bundle', 'create', 'update'),
  validate(request) {
    const [field] = laterFieldsOf((request.object as { spec?: object }).spec ?? {});
    if (field && request.verbs.settings.featureLevel() < OVERLAYS_LEVEL)
      refuse(
        request,
        `spec.${field} needs feature level ${OVERLAYS_LEVEL}: upgrade every node of the hub to release 0.5`,
      );
  },
};

/** Release 0.6 has no feature level of its own, so this looks at the nodes that may lead. */
const selectors: AdmissionPlugin = {
  name: 'BundleSelectors',
  handles: writing(GROUP, 'Bundle', 'create', 'update'),
  validate(request) {
    type Dependent = { spec?: { dependsOnSelectors?: readonly unknown[] } } | undefined;
    const [given, stored] = [request.object, request.old].map(
      (bundle) => (bundle as Dependent)?.spec?.dependsOnSelectors,
    );
    if (!given?.length || sameJson(given, stored)) return;
    for (const { object } of objectsOf(request.verbs, { group: '', plural: 'nodes' })) {
      const node = object as Node;
      const version = skeinVersionOf(node.status?.nodeInfo?.kubeletVersion ?? '');
      if (!isWorker(node) && isBefore06(version))
        refuse(
          request,
          `a leader of release ${version} would ignore the selectors of dependsOn (spec.dependsOnSelectors); first upgrade the node ${node.metadata.name}`,
        );
    }
  },
};

/** The fleet's admission plugins. They are always enabled. */
export const FLEET_PLUGINS = [definitions, keys, orphans, laterFields, selectors];

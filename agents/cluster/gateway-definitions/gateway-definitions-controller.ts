/** Installs the definitions of the Gateway API and the GatewayClass `skein`, unless they exist. */

import { isAlreadyExists } from '../../../src/client/errors.ts';
import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, InformerEvent, KindMap, KindName } from '../../../src/client/types.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { isEstablished } from '../../../src/resources/apiextensions/names.ts';
import { PREINSTALLED_LABEL } from '../../../src/resources/apiextensions/preinstalled.ts';
import { API_SERVER } from '../../common/identity.ts';
import type { CustomResourceDefinition } from '../../common/kinds.ts';
import {
  type ClassState,
  isPendingClass,
  isPreinstalledClass,
} from '../../common/routing/gateway/class-state.ts';
import { GATEWAY_GROUP, GATEWAY_KINDS } from '../../common/routing/gateway/kinds.ts';
import { CLASS_NAME, GATEWAY_CONTROLLER } from '../../common/routing/ingress-services.ts';
import { untilIngressEnabled } from '../../common/routing/needed.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import type { GatewayKind } from './definitions/index.ts';

export type GatewayDefinitionsOptions = {
  /** False while a member may run a release that cannot serve the definitions. Default: true. */
  readonly mayInstall?: () => boolean;
};

/** Counts the changes of `definitions/`: a leader replaces only those of a lower revision. */
export const REVISION = 1;

const NAME = 'gateway-definitions';
const KIND = 'CustomResourceDefinition';
/** Follows the revision in the label until the controller has given up its fields. */
const OWNED = '-owned';
/** The feature level has no event. */
const LEVEL_RECHECK_MS = 5_000;
/** `kubectl delete` hangs if it misses the absence, and a user may want to create their own. */
const RESTORE_DELAY_MS = 5_000;

const KINDS_BY_NAME = new Map<string, GatewayKind>(
  Object.entries(GATEWAY_KINDS).map(([kind, name]) => [name, kind as GatewayKind]),
);

/** Creates the controller. Its keys are the names of the definitions, and that of the class. */
export function createGatewayDefinitionsController(
  deps: ControllerDeps,
  { mayInstall = () => true }: GatewayDefinitionsOptions = {},
) {
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, async (context) => {
    const { client, clock } = context;
    await untilIngressEnabled(client, context.signal);
    const outlines = client.definitionOutlines();
    const classes = client.informer(GATEWAY_KINDS.GatewayClass);
    const restoreAtMs = new Map<string, number>();
    const reconciler = runReconciler({
      ...context,
      name: NAME,
      concurrency: 1,
      watches: [],
      reconcile: async (key, signal) => {
        if (!mayInstall()) return { kind: 'again', afterMs: LEVEL_RECHECK_MS };
        for (const informer of [outlines, classes]) await informer.whenSynced(signal);
        const afterMs = (restoreAtMs.get(key) ?? 0) - clock.monotonicMs();
        if (afterMs > 0) return { kind: 'again', afterMs };
        const kind = KINDS_BY_NAME.get(key);
        await (kind === undefined ? ensureClass(context) : ensureDefinition(client, kind));
        return { kind: 'done' };
      },
    });
    const onEvent = ({ type, key: { name } }: InformerEvent<unknown>) => {
      if (type === 'deleted') restoreAtMs.set(name, clock.monotonicMs() + RESTORE_DELAY_MS);
      reconciler.add(name);
    };
    const stopClasses = classes.subscribe((event) => {
      if (event.key.name === CLASS_NAME) onEvent(event);
    });
    const stopOutlines = outlines.subscribe((event) => {
      if (KINDS_BY_NAME.has(event.key.name)) onEvent(event);
      if (event.key.name === GATEWAY_KINDS.GatewayClass) reconciler.add(CLASS_NAME);
    });
    for (const name of KINDS_BY_NAME.keys()) reconciler.add(name);
    await reconciler.stopped.finally(stopClasses).finally(stopOutlines);
  });
}

/** Takes one step; its write queues the key for the next. */
async function ensureDefinition(client: Client, kind: GatewayKind): Promise<void> {
  const name = GATEWAY_KINDS[kind];
  const outline = client.definitionOutlines().get({ name });
  if (outline === undefined) return createUnlessPresent(client, KIND, await loadDefinition(kind));
  const { labels, deletionTimestamp, resourceVersion } = outline.metadata;
  const label = labels?.[PREINSTALLED_LABEL];
  if (label === undefined || deletionTimestamp !== undefined) return;
  const revision = Number.parseInt(label, 10);
  if (revision < REVISION) {
    const { metadata, spec } = await loadDefinition(kind);
    const body = { metadata: { ...metadata, resourceVersion }, spec };
    await client.patch(KIND, { name }, { type: 'merge', body });
  } else if (label.endsWith(OWNED)) {
    const metadata = { resourceVersion, ...withoutOwnership(revision) };
    await client.patch(KIND, { name }, { type: 'merge', body: { metadata } });
  }
}

async function loadDefinition(kind: GatewayKind): Promise<CustomResourceDefinition> {
  const definition = (await import('./definitions/index.ts')).definitionOf(kind);
  const labels = { ...definition.metadata.labels, [PREINSTALLED_LABEL]: `${REVISION}${OWNED}` };
  return { ...definition, metadata: { ...definition.metadata, labels } };
}

/**
 * Metadata in which only the label has an owner, so that nobody's server-side apply conflicts. One
 * entry must stay: without any, the first apply ascribes all fields to `before-first-apply`.
 */
function withoutOwnership(revision: number) {
  const entry = {
    manager: `skein-${NAME}`,
    operation: 'Update',
    apiVersion: 'apiextensions.k8s.io/v1',
    fieldsType: 'FieldsV1',
    fieldsV1: { 'f:metadata': { 'f:labels': { [`f:${PREINSTALLED_LABEL}`]: {} } } },
  };
  return { labels: { [PREINSTALLED_LABEL]: String(revision) }, managedFields: [entry] };
}

/** Takes one step, as `ensureDefinition` does. */
async function ensureClass({ client, clock }: ControllerContext): Promise<void> {
  const kind = GATEWAY_KINDS.GatewayClass;
  const outline = client.definitionOutlines().get({ name: kind });
  if (outline === undefined || !isEstablished(outline)) return;
  if (outline.metadata.deletionTimestamp !== undefined) return;
  const present = client.informer(kind).get({ name: CLASS_NAME }) as ClassState | undefined;
  if (present === undefined) {
    // A user's definition may be of a release that stores another version than ours.
    const version = outline.spec.versions.find(({ storage }) => storage)?.name;
    const gatewayClass: unknown = {
      apiVersion: `${GATEWAY_GROUP}/${version}`,
      kind: 'GatewayClass',
      metadata: { name: CLASS_NAME, labels: { [PREINSTALLED_LABEL]: String(REVISION) } },
      spec: { controllerName: GATEWAY_CONTROLLER, description: "Skein's built-in proxy" },
    };
    await createUnlessPresent(client, kind, gatewayClass as KindMap[KindName]);
  } else if (isPreinstalledClass(present) && isPendingClass(present)) {
    // The ingress controller would write the same, but only after loading all of its code.
    const { SUPPORTED_FEATURES } = await import('../../common/routing/gateway/classes.ts');
    const accepted = { type: 'Accepted', status: 'True', reason: 'Accepted', message: '' };
    const lastTransitionTime = isoSeconds(clock.nowMs());
    const status: unknown = {
      conditions: [{ ...accepted, observedGeneration: 1, lastTransitionTime }],
      supportedFeatures: SUPPORTED_FEATURES.map((name) => ({ name })),
    };
    await client.updateStatus(kind, { ...present, status } as KindMap[KindName]);
  }
}

async function createUnlessPresent<K extends KindName>(
  client: Client,
  kind: K,
  object: KindMap[K],
): Promise<void> {
  await client.create(kind, object).catch((error: unknown) => {
    if (!isAlreadyExists(error)) throw error;
  });
}

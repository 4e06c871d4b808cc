/** Reads the Gateways of our classes, each with the ListenerSets that name it. */

import { isIP } from 'node:net';
import { keyOf } from '../../../../src/client/keys.ts';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { canonicalIp } from '../../../../src/lib/ip.ts';
import {
  validateAnnotations,
  validateLabels,
} from '../../../../src/resources/common/metadata-validation.ts';
import { SHARED_INGRESS_SERVICE } from '../ingress-services.ts';
import type { IngressService } from '../translation.ts';
import type { Classes } from './classes.ts';
import { fieldOf, itemsOf, Problem, type Stored } from './conditions.ts';
import { GATEWAY_TLS, GatewayTls } from './gateway-tls.ts';
import { GATEWAY_GROUP } from './kinds.ts';
import { type Listener, NAMESPACES, namespaceFilter, readListener } from './listeners.ts';
import type { Objects } from './objects.ts';
import {
  anything,
  listOf,
  oneOf,
  REFERENCE,
  read,
  type Shaped,
  struct,
  text,
  textMap,
} from './shapes.ts';

/** An object with listeners, to which routes attach. */
export type Parent = {
  readonly kind: 'Gateway' | 'ListenerSet';
  readonly object: Stored;
  readonly listeners: readonly Listener[];
  /** Makes Accepted false, whatever the listeners are. */
  readonly refused: Problem | undefined;
};

export type Gateway = Parent & {
  /** Empty if the stored spec is invalid. */
  readonly spec: Partial<Spec>;
  readonly tls: GatewayTls;
  /** The oldest first, refused ones included. */
  readonly sets: Parent[];
  /** Set by `chooseIngressServices`, unless the Gateway is refused. */
  ingressService?: IngressService;
};

const LISTENERS_MAX = 64;
const GATEWAY = struct(
  { gatewayClassName: text, listeners: listOf(anything, LISTENERS_MAX) },
  {
    addresses: listOf(struct({}, { type: text, value: text }), 16),
    infrastructure: struct({}, { labels: textMap, annotations: textMap, parametersRef: anything }),
    allowedListeners: struct({}, { namespaces: NAMESPACES }),
    defaultScope: oneOf('None'),
    tls: GATEWAY_TLS,
  },
);
type Spec = Shaped<typeof GATEWAY>;
const LISTENER_SET = struct(
  { parentRef: REFERENCE, listeners: listOf(anything, LISTENERS_MAX) },
  {},
);

/**
 * Returns the Gateways, the oldest first. A Gateway that is being deleted is left out, and with it
 * its ingress Service.
 */
export function* readGateways(objects: Objects, classes: Classes): Steps<Gateway[]> {
  const gateways = new Map<string, Gateway>();
  for (const { kind, object } of yield* objects.oldestFirst('Gateway')) {
    const className = fieldOf(object.spec, 'gatewayClassName');
    if (!classes.has(className) || object.metadata.deletionTimestamp) continue;
    const checked = read(GATEWAY, object.spec, 'spec');
    const spec: Partial<Spec> = checked instanceof Problem ? {} : checked;
    const ofClass = classes.get(className) && `GatewayClass ${className} is not accepted.`;
    const ofSpec = checked instanceof Problem ? checked.as('Invalid') : whyRefused(checked);
    const refused = ofClass ? new Problem('InvalidParameters', ofClass) : ofSpec;
    const tls = new GatewayTls(objects, spec.tls ?? {}, object.metadata.namespace ?? '');
    const listeners = yield* readListeners(objects, { kind, object }, tls);
    gateways.set(keyOfParent({ kind, object }), {
      kind,
      object,
      spec,
      tls,
      listeners,
      refused,
      sets: [],
    });
  }
  if (gateways.size === 0) return [];
  for (const { kind, object } of yield* objects.oldestFirst('ListenerSet')) {
    const gateway = gateways.get(parentKeyOf(object, fieldOf(object.spec, 'parentRef')));
    if (gateway === undefined) continue;
    const refused = whySetRefused(objects, object, gateway);
    const listeners = refused ? [] : yield* readListeners(objects, { kind, object }, gateway.tls);
    gateway.sets.push({ kind, object, listeners, refused });
    yield;
  }
  return [...gateways.values()];
}

/** The Gateway and its ListenerSets, in the order of precedence. */
export const parentsOf = (gateway: Gateway): readonly Parent[] => [gateway, ...gateway.sets];

/** True if the Gateway has no address of its own. */
export const isSharing = ({ ingressService }: Gateway): boolean =>
  ingressService === SHARED_INGRESS_SERVICE;

/** Equals the `parentKeyOf` of references to the parent. */
export function keyOfParent({ kind, object }: Pick<Parent, 'kind' | 'object'>): string {
  return parentKeyOf(object, { kind, name: object.metadata.name });
}

/** The key of the parent that an object's reference names, whatever else the reference holds. */
export function parentKeyOf({ metadata }: Stored, ref: unknown): string {
  return JSON.stringify([
    fieldOf(ref, 'group') ?? GATEWAY_GROUP,
    fieldOf(ref, 'kind') ?? 'Gateway',
    fieldOf(ref, 'namespace') ?? metadata.namespace,
    fieldOf(ref, 'name'),
  ]);
}

/** The values in `spec.addresses`, in canonical form. */
export function wantedAddresses({ spec }: Gateway): string[] {
  return (spec.addresses ?? []).flatMap(({ value }) => (value ? [canonicalIp(value)] : []));
}

function* readListeners(
  objects: Objects,
  { kind, object }: Pick<Parent, 'kind' | 'object'>,
  tls: GatewayTls,
): Steps<Listener[]> {
  const owner = { kind, namespace: object.metadata.namespace ?? '' };
  const stored = itemsOf(object.spec, 'listeners').slice(0, LISTENERS_MAX);
  const listeners: Listener[] = [];
  for (const [index, one] of stored.entries()) {
    const field = `spec.listeners[${index}]`;
    listeners.push(tls.applyTo(yield* readListener(objects, one, { owner, field })));
    yield;
  }
  return listeners;
}

function whyRefused({ addresses = [], infrastructure = {} }: Spec): Problem | undefined {
  const index = addresses.findIndex(
    ({ type = 'IPAddress', value }) => type !== 'IPAddress' || (value && isIP(value) === 0),
  );
  if (index >= 0) {
    const message = `spec.addresses[${index}] must be of type IPAddress, with an IP address or no value.`;
    return new Problem('UnsupportedAddress', message);
  }
  if (infrastructure.parametersRef !== undefined) {
    const message = 'spec.infrastructure.parametersRef is not supported: remove it.';
    return new Problem('InvalidParameters', message);
  }
  const [error] = [
    ...validateLabels(infrastructure.labels, 'spec.infrastructure.labels'),
    ...validateAnnotations(infrastructure.annotations, 'spec.infrastructure.annotations'),
  ];
  return error && new Problem('Invalid', `${error.field}: ${error.detail}.`);
}

function whySetRefused(objects: Objects, set: Stored, gateway: Gateway): Problem | undefined {
  const parent = `Gateway ${keyOf(gateway.object)}`;
  if (gateway.refused) return new Problem('ParentNotAccepted', `${parent} is not accepted.`);
  const choice = gateway.spec.allowedListeners?.namespaces ?? {};
  const admits = namespaceFilter(objects, choice, gateway.object.metadata.namespace ?? '');
  if (!admits(set.metadata.namespace ?? ''))
    return new Problem('NotAllowed', `spec.allowedListeners of ${parent} omits this namespace.`);
  const spec = read(LISTENER_SET, set.spec, 'spec');
  return spec instanceof Problem ? spec.as('Invalid') : undefined;
}

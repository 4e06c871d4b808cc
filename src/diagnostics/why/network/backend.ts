/** Follows a reference to a Service, as Ingresses, routes, webhooks and APIServices make it. */

import { isManaged } from '../../../../agents/cluster/common/endpoint-pods.ts';
import type { ObjectKey } from '../../../client/types.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { didYouMean } from '../../../lib/near-miss.ts';
import { kubectl, kubectlIn } from '../common/commands.ts';
import { causedBy, diagnose, type Finding, isFault } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { lookUp, mayReadAll, readableNames } from '../common/lookups.ts';
import { listOf, refOf, titleOf } from '../common/refs.ts';
import { evaluateEndpoints } from './endpoints.ts';
import { NO_MATCH_REASON } from './selector.ts';

export type Backend = {
  readonly namespace: string;
  readonly name: string;
  /** A number, or the name of a port of the Service. */
  readonly port: number | string | undefined;
};

/** Reasons of a Service that has no error, and yet no endpoint. */
const NOT_YET = ['PodsStarting', 'NoPods', NO_MATCH_REASON, 'NoEndpoints'];

/**
 * Explains why nothing answers at a backend. The cause begins with `effect`. The severity is `ok`
 * while the backend's pods are new. Undefined if nothing is known to be wrong.
 */
export function* evaluateBackend(
  backend: Backend,
  effect: string,
  world: World,
): Steps<Finding | undefined> {
  const { namespace, name, port } = backend;
  const service = lookUp(world, 'Service', backend);
  if (service === 'hidden') return undefined;
  if (service === 'missing') {
    const names = yield* readableNames(world, 'Service', namespace);
    const command = kubectlIn(namespace, 'get', 'services');
    return {
      severity: 'error',
      reason: 'ServiceNotFound',
      cause: `${effect}: Service ${namespace}/${name} does not exist${didYouMean(name, names)}`,
      remedies: [{ text: 'Create the Service, or name one that exists', command }],
    };
  }
  const { ports = [], type } = service.spec;
  const hasPort = ports.some((one) => one.port === port || one.name === port);
  if (port !== undefined && !hasPort && type !== 'ExternalName') {
    const known = ports.map((one) => (one.name ? `${one.port} (${one.name})` : `${one.port}`));
    return {
      severity: 'error',
      reason: 'ServicePortNotFound',
      cause: `${effect}: ${titleOf(service)} has no port ${port}, only ${listOf(known) || 'none'}`,
      remedies: [
        {
          text: 'Name a port of the Service, or add this one to it',
          command: kubectl('edit', refOf(service)),
        },
      ],
    };
  }
  const finding = yield* evaluateEndpoints(service, world);
  // A Service may be scaled to zero on purpose, but it gets a warning if something sends requests
  // to it.
  if (finding.reason === 'ScaledToZero')
    return { ...finding, severity: 'warning', cause: `${effect}: ${finding.cause}` };
  const isEmpty = NOT_YET.includes(finding.reason);
  if (!isFault(finding) && !isEmpty) return undefined;
  const severity = isEmpty && finding.severity === 'warning' ? 'error' : finding.severity;
  return { ...causedBy(diagnose(service, finding), effect), severity };
}

/** True if the user may not read enough for `evaluateBackend` to tell whether something answers. */
export function isBackendHidden(key: ObjectKey, world: World): boolean {
  const service = lookUp(world, 'Service', key);
  if (typeof service === 'string') return service === 'hidden';
  if (service.spec.type === 'ExternalName') return false;
  return !mayReadAll(world, isManaged(service) ? 'Pod' : 'EndpointSlice', key.namespace);
}

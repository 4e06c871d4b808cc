/** The conditions of a site's Hub object. Pure. */

import { findCondition } from '../../../../../resources/common/conditions.ts';
import type { Hub } from '../../../kinds/hub.ts';
import type { Fault } from '../../../kinds/messages.ts';
import { CONNECTED } from '../../../kinds/names.ts';
import { OFFLINE_TOLERANCE_SECONDS } from '../../../kinds/site.ts';
import type { Verdict } from '../conditions.ts';
import { SECTION_REMEDY } from '../wire/protocol.ts';
import { JOIN_SECRET } from './site-identity.ts';
import type { SessionState } from './site-session.ts';

type HubFacts = {
  readonly state: SessionState;
  readonly monotonicMs: number;
  readonly reportProblem: string | undefined;
  readonly hasAccount: boolean;
  readonly hasForeignToken: boolean;
};

const SECRET = `the Secret ${JOIN_SECRET.namespace}/${JOIN_SECRET.name}`;
/**
 * How long the site must be offline before its conditions say so. A change of leader on either side
 * takes less time, and so causes no write.
 */
const GRACE_MS = 20_000;

export const NO_TOKEN: Fault = {
  reason: 'NoToken',
  message: `This cluster has not joined; run "skein fleet join", or put the output of "skein fleet token" into the key "token" of ${SECRET}.`,
};

/**
 * Without a `verdict` in the result, the conditions stay as they are. `againMs` is the delay after
 * which the result changes without any event.
 */
export function decideHubStatus(
  hub: Hub,
  facts: HubFacts,
): { readonly verdict?: Verdict; readonly againMs?: number } {
  const { state } = facts;
  if (state.kind === 'refused') return { verdict: { offline: state, fault: state } };
  const fault = faultOf(hub, facts);
  if (state.kind === 'connected') return { verdict: { offline: undefined, fault } };
  const offlineMs = facts.monotonicMs - state.sinceMs;
  if (offlineMs < GRACE_MS) return { againMs: GRACE_MS - offlineMs };
  const before = findCondition(hub, CONNECTED);
  const message = `The hub cannot be reached (${state.why}); check this site's network, and spec.addresses of the Hub object.`;
  // The first cause is kept, since one that varies from dial to dial would be written each time.
  // A change at the proxy is written, because it tells the operator that a fix has had an effect.
  const isKnown =
    before?.reason === 'Unreachable' &&
    before.observedGeneration === hub.metadata.generation &&
    proxyFindingIn(before.message) === proxyFindingIn(message);
  const offline = { reason: 'Unreachable', message: (isKnown && before.message) || message };
  const health = findCondition(hub, 'Healthy');
  const wasOverdue = health?.status === 'False' && health.reason === offline.reason;
  const againMs = OFFLINE_TOLERANCE_SECONDS * 1000 - offlineMs;
  if (againMs <= 0 || wasOverdue || hub.status?.hubKey === undefined)
    return { verdict: { offline, fault: offline } };
  return { verdict: { offline, fault }, againMs };
}

/** Leaves out a quoted reason, which may have a new time or reference number in each answer. */
const proxyFindingIn = (message = ''): string | undefined => /the proxy [^;(]*/.exec(message)?.[0];

function faultOf({ spec }: Hub, facts: HubFacts): Fault | undefined {
  if (facts.hasForeignToken) {
    const message = `The token in ${SECRET} is of another hub; delete it, or run "skein fleet leave" to change hubs.`;
    return { reason: 'ForeignToken', message };
  }
  if (!facts.hasAccount) {
    const { namespace, name } = spec.serviceAccount;
    const message = `The ServiceAccount ${namespace}/${name} does not exist; create it, and bind the roles that the hub shall have.`;
    return { reason: 'NoServiceAccount', message };
  }
  if (facts.reportProblem === undefined) return undefined;
  return {
    reason: 'ReportRefused',
    message: `The hub does not store the report ${facts.reportProblem}; ${SECTION_REMEDY}.`,
  };
}

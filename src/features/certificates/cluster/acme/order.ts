/** Advances the ACME order of one certificate (RFC 8555, 7.4). Every step is safe to repeat. */

import 'reflect-metadata';
import acme from 'acme-client';
import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import type { IngressService } from '../../../../../agents/common/routing/translation.ts';
import { sinceMs } from '../../../../../agents/common/times.ts';
import { sameStatus } from '../../../../../agents/common/writes.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import type { KeyPair } from '../../../../lib/x509.ts';
import type {
  ChallengeRecord,
  OrderInFlight,
  TlsCertificate,
} from '../../kinds/tls-certificate.ts';
import { afterFault, Fault, pauseOf } from '../common/faults.ts';
import { type AcmeSetup, zoneOf } from '../common/issuer-setup.ts';
import { RECHECK_MS, type Tracked, trackIssuer } from '../common/tracked.ts';
import { namesToOrder } from '../decide-certificate.ts';
import { spendBudget } from './budget.ts';
import { changeRecords } from './dns-records.ts';
import { createOrderKey, orderKeyOf } from './order-key.ts';
import { checkProxies } from './proxy-check.ts';
import { describeProblem, type Problem, type Session, withSession } from './session.ts';

export type OrderContext = ControllerContext & {
  readonly setup: AcmeSetup;
  readonly certificate: Tracked<TlsCertificate>;
  /** The ingress Service of a host, if that has port 80. */
  readonly httpServiceOf: (host: string) => IngressService | undefined;
};

type Step = OrderContext & { readonly session: Session; readonly inFlight: OrderInFlight };

const POLL_MS_MIN = 2_000;
/** Polls become rarer as an order ages. */
const POLL_SHARE_OF_AGE = 0.2;
const ORDER_MS_MAX = 24 * 3_600_000;
/**
 * An order is dropped at this age in any case. Unlike `ORDER_MS_MAX`, this also covers an order
 * that cannot be read, or whose certificate cannot be fetched or stored.
 */
const ORDER_KEPT_MS_MAX = 7 * ORDER_MS_MAX;
const COMMON_NAME_CHARACTERS_MAX = 64;

/**
 * Resolves with the certificate, or with undefined after saving in `status.pause` when to continue.
 * Rejects with a Fault.
 */
export function advanceOrder(context: OrderContext): Promise<KeyPair | undefined> {
  return withSession(context.setup, context, async (session) => {
    const limited = { ...context, signal: session.signal };
    const inFlight = context.certificate.status.order;
    return inFlight
      ? await resume({ ...limited, session, inFlight })
      : await place(limited, session);
  });
}

async function place(context: OrderContext, session: Session): Promise<undefined> {
  const { certificate, clock, random } = context;
  for (const host of certificate.status.http01?.hosts ?? []) await checkHost(context, host);
  await createOrderKey(context.client, certificate.object);
  if (!certificate.status.isCounted) await chargeBudget(context);
  // Save a pause before placing the order. Otherwise a leader that is deposed, or cannot write the
  // status, would place order after order without recording any.
  const placing = new Fault('Ordering', 'An order is being placed');
  await certificate.save({
    ...afterFault(certificate.status, placing, { nowMs: clock.nowMs(), random }),
    isCounted: true,
  });
  const identifiers = namesToOrder(certificate.object.spec.hosts).map((value) => ({
    type: 'dns',
    value,
  }));
  const { url } = await session.client.createOrder({ identifiers });
  // The pause also gives a new host's address the time to reach DNS.
  return await wait(
    { ...context, session, inFlight: { url, startedAt: isoSeconds(clock.nowMs()) } },
    'The order is placed',
  );
}

async function chargeBudget(context: OrderContext): Promise<void> {
  const {
    metadata: { namespace = '' },
    spec,
  } = context.certificate.object;
  const issuer = trackIssuer(context, spec.issuer);
  const weekly = context.setup.spec.weeklyCertificatesPerNamespace;
  const { budgets, waitMs } = spendBudget(issuer?.status.budgets ?? {}, namespace, {
    weekly,
    nowMs: context.clock.nowMs(),
  });
  await issuer?.save({ budgets });
  if (waitMs === 0) return;
  const remedy = `wait until ${isoSeconds(context.clock.nowMs() + waitMs)}, or raise weeklyCertificatesPerNamespace of the issuer`;
  throw new Fault(
    'BudgetSpent',
    `The namespace has asked for its ${weekly} new certificates a week; ${remedy}`,
    { retryAfterMs: Math.min(waitMs, RECHECK_MS) },
  );
}

async function resume(step: Step): Promise<KeyPair | undefined> {
  const {
    certificate,
    inFlight,
    session: { client },
  } = step;
  const hosts = namesToOrder(certificate.object.spec.hosts);
  const keyPem = orderKeyOf(step.client, certificate.object);
  if (keyPem === undefined)
    throw failure(
      "The Secret with the order's key was deleted or changed; wait for the next order, and do not change that Secret",
    );
  if (ageMsOf(step) > ORDER_KEPT_MS_MAX)
    throw failure('The order is a week old; wait for the next order');
  let order = await client.getOrder({ url: inFlight.url } as acme.Order);
  if (!sameStatus(order.identifiers.map(({ value }) => value).sort(), hosts.toSorted()))
    throw failure('The order is for other hosts; wait for the next order');
  if (order.status === 'ready') {
    const commonName = hosts.find((host) => host.length <= COMMON_NAME_CHARACTERS_MAX);
    const [, request] = await acme.crypto.createCsr(
      { ...(commonName && { commonName }), altNames: [...hosts] },
      keyPem,
    );
    order = await client.finalizeOrder(order, request);
  }
  if (order.status === 'valid')
    return { certificatePem: await client.getCertificate(order), keyPem };
  if (ageMsOf(step) > ORDER_MS_MAX)
    throw failure('The order was not completed within a day; wait for the next order');
  if (order.status === 'processing') return await wait(step, 'The server is signing');
  const authorizations = await client.getAuthorizations(order);
  const failed = authorizations.find(({ status }) => status === 'invalid');
  if (failed) throw validationFault(step.setup, failed);
  if (order.status !== 'pending')
    throw failure(
      `The order has ended (${describeProblem(order.error ?? {})}); wait for the next order`,
    );
  return await prove(
    step,
    authorizations.filter(({ status }) => status === 'pending'),
  );
}

/**
 * Asks the ACME server to validate the challenges, once the proxies and DNS can answer them all.
 */
async function prove(
  step: Step,
  authorizations: readonly acme.Authorization[],
): Promise<undefined> {
  const {
    certificate,
    inFlight,
    setup,
    session: { client },
  } = step;
  const open = authorizations
    .map((one) => challengeOf(setup, one))
    .filter(({ challenge }) => challenge.status === 'pending');
  const records: ChallengeRecord[] = [];
  for (const { host, challenge } of open) {
    if (challenge.type === 'http-01') await checkHost(step, host);
    else records.push({ host, value: await client.getChallengeKeyAuthorization(challenge) });
  }
  if (records.length > 0 && !inFlight.isPublished) {
    await certificate.save({ order: { ...inFlight, records } });
    await changeRecords(step, 'add', records);
    const published = { ...step, inFlight: { ...inFlight, records, isPublished: true } };
    return await wait(
      published,
      'The TXT records are reaching the secondary servers',
      (setup.spec.dns01?.propagationSeconds ?? 0) * 1000,
    );
  }
  for (const { challenge } of open) await client.completeChallenge(challenge);
  return await wait(step, 'The server is validating the hosts');
}

function challengeOf(
  setup: AcmeSetup,
  { identifier: { value: host }, challenges }: acme.Authorization,
) {
  const type = zoneOf(setup, host) ? 'dns-01' : 'http-01';
  const challenge = challenges.find((one) => one.type === type);
  if (challenge) return { host, challenge };
  throw failure(
    `The server offers no ${type} challenge for ${host}; change the zones of the issuer's dns01`,
  );
}

function validationFault(
  setup: AcmeSetup,
  { identifier: { value: host }, challenges }: acme.Authorization,
): Fault {
  const problem = challenges.find(({ error }) => error)?.error as Problem | undefined;
  const remedy = zoneOf(setup, host)
    ? "check that the zone is the one that the server sees, and the issuer's propagationSeconds"
    : 'check that its DNS records lead to the cluster, and that port 80 is open to the server';
  return new Fault(
    'ValidationFailed',
    `The ACME server could not validate ${host} (${describeProblem(problem)}); ${remedy}`,
    { endsOrder: true },
  );
}

async function wait(step: Step, message: string, leastMs = 0): Promise<undefined> {
  const { certificate, clock, inFlight, session } = step;
  const pollMs = Math.min(RECHECK_MS, ageMsOf(step) * POLL_SHARE_OF_AGE);
  const lengthMs = Math.max(POLL_MS_MIN, pollMs, leastMs, session.retryAfterMs);
  await certificate.save({
    order: inFlight,
    errors: undefined,
    pause: pauseOf({ reason: 'Ordering', message }, clock.nowMs(), lengthMs),
  });
  return undefined;
}

const checkHost = (context: OrderContext, host: string): Promise<void> =>
  checkProxies(context, context.httpServiceOf(host), {
    host,
    thumbprint: context.setup.thumbprint,
    isUrgent: isUrgent(context),
  });

/** True once more than half of the time between `renewAt` and the expiry has passed. */
function isUrgent({ certificate, clock }: OrderContext): boolean {
  const { renewAt = '', notAfter = '' } = certificate.status;
  return clock.nowMs() > (Date.parse(renewAt) + Date.parse(notAfter)) / 2;
}

const ageMsOf = ({ certificate, clock, inFlight }: Step): number =>
  clock.nowMs() - sinceMs(certificate.object, inFlight.startedAt, clock.nowMs());

const failure = (message: string): Fault => new Fault('OrderFailed', message, { endsOrder: true });

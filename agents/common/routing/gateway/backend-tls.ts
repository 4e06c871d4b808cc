/** BackendTLSPolicies: the TLS towards a port of a Service, and the policies' statuses. */

import { configMapTexts, decodeBase64Text } from '../../../../src/lib/decode-text.ts';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { Service } from '../../kinds.ts';
import type { BackendTls } from '../model.ts';
import { authoritiesOf } from '../references.ts';
import { fieldOf, holds, itemsOf, mergeEntries, Problem, type Stored } from './conditions.ts';
import { preciseHostname } from './hostnames.ts';
import { GATEWAY_GROUP } from './kinds.ts';
import type { Objects, Referrer } from './objects.ts';
import { listOf, oneOf, type Reference, read, struct, text } from './shapes.ts';

export type Policy = {
  readonly object: Stored;
  /** A problem makes Accepted false, and its backends unreachable. */
  readonly tls: BackendTls | Problem;
  readonly unresolved?: Problem | undefined;
  /** True if an older policy has one of its targets. */
  isConflicted: boolean;
  /** The Gateways whose routes lead to its targets. */
  readonly ancestors: Set<Stored>;
};

const TARGETS_MAX = 16;
const LOCAL_REF = struct({ kind: text, name: text }, { group: text });
const POLICY = struct(
  {
    targetRefs: listOf(
      struct({ kind: oneOf('Service'), name: text }, { group: oneOf(''), sectionName: text }),
      TARGETS_MAX,
    ),
    validation: struct(
      { hostname: preciseHostname },
      {
        caCertificateRefs: listOf(LOCAL_REF, 8),
        wellKnownCACertificates: oneOf('System'),
        subjectAltNames: listOf(struct({ type: text }, { hostname: text, uri: text }), 5),
      },
    ),
  },
  { options: struct({}, {}) },
);
const CONFLICTED = new Problem(
  'Conflicted',
  'An older BackendTLSPolicy has the same target, and applies to it. Delete one of them.',
);

/** The BackendTLSPolicies of one translation. */
export class Policies {
  readonly #objects: Objects;
  readonly #all: Policy[] = [];
  /** By `targetKey`, the oldest first. */
  readonly #byTarget = new Map<string, Policy[]>();

  constructor(objects: Objects) {
    this.#objects = objects;
  }

  /**
   * Reads all policies. An invalid policy still applies to its targets: their traffic must fail
   * rather than flow unencrypted.
   */
  *read(): Steps<void> {
    for (const { object } of yield* this.#objects.oldestFirst('BackendTLSPolicy')) {
      const ancestors = new Set<Stored>();
      const policy = { object, ...readTls(this.#objects, object), isConflicted: false, ancestors };
      this.#all.push(policy);
      for (const key of targetKeysOf(object)) {
        const rivals = this.#byTarget.get(key) ?? [];
        policy.isConflicted ||= rivals.length > 0;
        rivals.push(policy);
        this.#byTarget.set(key, rivals);
      }
      yield;
    }
  }

  /**
   * Returns the policies that target a port. The first one applies: the oldest policy that names
   * the port, or else the oldest that targets the whole Service.
   */
  of({ metadata: { namespace, name } }: Service, portName: string | undefined): readonly Policy[] {
    if (this.#all.length === 0) return [];
    const ofService = this.#byTarget.get(targetKey(namespace, name, undefined)) ?? [];
    if (!portName) return ofService;
    return [...(this.#byTarget.get(targetKey(namespace, name, portName)) ?? []), ...ofService];
  }

  /** Call after the routes are attached, since attaching them finds each policy's ancestors. */
  *setStatuses(): Steps<void> {
    for (const { object, tls, unresolved, isConflicted, ancestors } of this.#all) {
      const refused = tls instanceof Problem ? tls : undefined;
      const conditions = [
        holds('Accepted', isConflicted ? CONFLICTED : refused),
        holds('ResolvedRefs', unresolved),
      ];
      const entries = [...ancestors].map(({ metadata: { namespace, name } }) => ({
        ref: { group: GATEWAY_GROUP, kind: 'Gateway', namespace, name },
        conditions,
      }));
      const status = mergeEntries(object, 'ancestors', entries);
      this.#objects.setStatus('BackendTLSPolicy', object, status);
      yield;
    }
  }
}

const targetKey = (...parts: unknown[]): string => JSON.stringify(parts);

function targetKeysOf({ metadata, spec }: Stored): Set<string> {
  // The first version of BackendTLSPolicy had a single `targetRef`.
  const refs = [...itemsOf(spec, 'targetRefs'), fieldOf(spec, 'targetRef')];
  return new Set(
    refs
      .filter((ref) => fieldOf(ref, 'kind') === 'Service' && !fieldOf(ref, 'group'))
      .map((ref) =>
        targetKey(metadata.namespace, fieldOf(ref, 'name'), fieldOf(ref, 'sectionName')),
      ),
  );
}

function readTls(objects: Objects, object: Stored): Pick<Policy, 'tls' | 'unresolved'> {
  const invalid = (message: string) => ({ tls: new Problem('Invalid', message) });
  const spec = read(POLICY, object.spec, 'spec');
  if (spec instanceof Problem) return invalid(spec.message);
  const { hostname: serverName, caCertificateRefs = [], subjectAltNames = [] } = spec.validation;
  // A backend's certificate has to match any one of `subjectAltNames`. HAProxy can verify only the
  // name that it sends as SNI, so that name must be in the list.
  const isListed = subjectAltNames.some(
    ({ type, hostname }) => type === 'Hostname' && hostname === serverName,
  );
  if (subjectAltNames.length > 0 && !isListed)
    return invalid(
      'spec.validation.subjectAltNames must include the hostname: only that is verified.',
    );
  const isSystem = spec.validation.wellKnownCACertificates !== undefined;
  if (isSystem === caCertificateRefs.length > 0)
    return invalid('spec.validation needs either caCertificateRefs or wellKnownCACertificates.');
  if (isSystem) return { tls: { serverName, authorities: 'system' } };
  const owner = { kind: 'BackendTLSPolicy', namespace: object.metadata.namespace ?? '' } as const;
  const bundles = caCertificateRefs.map((ref) =>
    readBundle(objects, ref, { owner, kindReason: 'InvalidKind' }),
  );
  const unresolved = bundles.find((bundle) => bundle instanceof Problem);
  const pems = bundles.filter((bundle) => typeof bundle === 'string');
  if (unresolved && pems.length === 0)
    return { tls: unresolved.as('NoValidCACertificate'), unresolved };
  return { tls: { serverName, authorities: { pem: pems.join('') } }, unresolved };
}

/**
 * Returns the PEM bundle that an item of `caCertificateRefs` names. `kindReason` is the problem's
 * reason if the item names neither a ConfigMap nor a Secret.
 */
export function readBundle(
  objects: Objects,
  ref: Reference,
  { owner, kindReason }: { readonly owner: Referrer; readonly kindReason: string },
): string | Problem {
  const { group, kind, namespace = owner.namespace, name } = ref;
  if (group || (kind !== 'ConfigMap' && kind !== 'Secret'))
    return new Problem(kindReason, 'caCertificateRefs may name only ConfigMaps and Secrets.');
  const forbidden = objects.whyNotPermitted(owner, { kind, namespace, name });
  if (forbidden !== undefined) return forbidden;
  const invalid = (why: string) =>
    new Problem('InvalidCACertificateRef', `${kind} ${namespace}/${name} ${why}.`);
  const holder = objects.view.get(kind, { namespace, name });
  if (holder === undefined) return invalid('does not exist');
  const stored = (kind === 'Secret' ? holder.data : configMapTexts(holder))?.['ca.crt'];
  if (stored === undefined) return invalid('has no key ca.crt');
  const bundle = authoritiesOf(kind === 'Secret' ? decodeBase64Text(stored) : stored);
  return 'problem' in bundle ? invalid(`has a ca.crt that ${bundle.problem}`) : bundle.pem;
}

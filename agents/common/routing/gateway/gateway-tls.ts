/** A Gateway's `spec.tls`: the certificates that it asks of clients, and the one that it shows backends. */

import type { Backend, Certificate, Filter, Rule, Target } from '../model.ts';
import { clientTrustOf } from '../references.ts';
import { readBundle } from './backend-tls.ts';
import { Problem } from './conditions.ts';
import { type Listener, readCertificate } from './listeners.ts';
import type { Objects } from './objects.ts';
import {
  listOf,
  oneOf,
  portNumber,
  REFERENCE,
  type Shaped,
  struct,
  unsupported,
} from './shapes.ts';

const VALIDATION = struct(
  { caCertificateRefs: listOf(REFERENCE, 16) },
  { mode: oneOf('AllowValidOnly', 'AllowInsecureFallback') },
);
const FRONTEND = struct({}, { validation: VALIDATION });
export const GATEWAY_TLS = struct(
  {},
  {
    backend: struct({}, { clientCertificateRef: REFERENCE }),
    frontend: struct(
      {},
      { default: FRONTEND, perPort: listOf(struct({ port: portNumber, tls: FRONTEND }, {}), 64) },
    ),
  },
);
type Spec = Shaped<typeof GATEWAY_TLS>;
type Validation = Shaped<typeof VALIDATION>;
type Outcome = Pick<Listener, 'clientTrust' | 'refused' | 'unresolved'>;

const ONLY_HTTPS = unsupported(
  "Client certificates are validated only for HTTPS, so this listener is closed. Give its port an empty entry in the Gateway's spec.tls.frontend.perPort, or pass TLS through.",
);
const INSECURE = new Problem(
  'ConfigurationChanged',
  'spec.tls.frontend has the mode AllowInsecureFallback: clients without a valid certificate are served.',
);

/** Reads each reference once, for the listeners of a Gateway and of its ListenerSets. */
export class GatewayTls {
  /** Undefined without `clientCertificateRef`. */
  readonly backendCertificate: Certificate | Problem | undefined;
  readonly #objects: Objects;
  readonly #spec: Spec;
  readonly #referrer: { readonly kind: 'Gateway'; readonly namespace: string };
  readonly #outcomes = new Map<Validation, Outcome>();

  constructor(objects: Objects, spec: Spec, namespace: string) {
    this.#objects = objects;
    this.#spec = spec;
    this.#referrer = { kind: 'Gateway', namespace };
    const ref = spec.backend?.clientCertificateRef;
    const place = {
      field: 'spec.tls.backend.clientCertificateRef',
      reason: 'InvalidClientCertificateRef',
    };
    this.backendCertificate =
      ref && readCertificate(objects, ref, { ...place, owner: this.#referrer });
  }

  /** Raises the condition InsecureFrontendValidationMode. */
  get insecurity(): Problem | undefined {
    const { default: ofAll, perPort = [] } = this.#spec.frontend ?? {};
    const all = [ofAll, ...perPort.map(({ tls }) => tls)];
    return all.some((one) => one?.validation?.mode === 'AllowInsecureFallback')
      ? INSECURE
      : undefined;
  }

  /**
   * Returns the listener with the TLS settings that apply to it. The returned listener is refused
   * if those settings cannot be met.
   */
  applyTo(given: Listener): Listener {
    const { backendCertificate } = this;
    const listener = backendCertificate ? { ...given, backendCertificate } : given;
    const { default: ofAll, perPort } = this.#spec.frontend ?? {};
    const { validation } = perPort?.find(({ port }) => port === listener.port)?.tls ?? ofAll ?? {};
    if (validation === undefined) return listener;
    if (listener.mode === 'terminate') return { ...listener, refused: ONLY_HTTPS };
    if (listener.mode !== 'https') return listener;
    const outcome = this.#outcomes.get(validation) ?? this.#read(validation);
    this.#outcomes.set(validation, outcome);
    return { ...listener, ...outcome, unresolved: listener.unresolved ?? outcome.unresolved };
  }

  #read({ caCertificateRefs, mode }: Validation): Outcome {
    const bundles = caCertificateRefs.map((ref) =>
      readBundle(this.#objects, ref, {
        owner: this.#referrer,
        kindReason: 'InvalidCACertificateKind',
      }),
    );
    const unresolved = bundles.find((bundle) => bundle instanceof Problem);
    const pem = bundles.filter((bundle) => typeof bundle === 'string').join('');
    const failsHandshake = mode !== 'AllowInsecureFallback';
    if (pem !== '') return { clientTrust: clientTrustOf({ pem, failsHandshake }), unresolved };
    const message = unresolved?.message ?? 'spec.tls.frontend needs caCertificateRefs.';
    return { refused: new Problem('NoValidCACertificate', message), unresolved };
  }
}

/**
 * A route's rule as this listener serves it. The rule checks the client too, since a request for its
 * host can arrive over a connection to another server name.
 */
export function ruleAt(listener: Listener, rule: Rule): Rule {
  const { clientTrust, backendCertificate } = listener;
  if (clientTrust === undefined && backendCertificate === undefined) return rule;
  const { action } = rule;
  const filters = filtersWith(backendCertificate, rule.filters);
  if (clientTrust !== undefined) {
    const admits = clientTrust.failsHandshake ? 'verified' : 'all';
    filters.unshift({
      type: 'client-certificate',
      trust: clientTrust.id,
      admits,
      passesCertificate: true,
    });
  }
  if (action.type !== 'forward') return { ...rule, filters };
  return { ...rule, filters, action: { ...action, targets: targetsAt(listener, action.targets) } };
}

/** A route's targets as this listener reaches them. */
export function targetsAt(
  { backendCertificate }: Listener,
  targets: readonly Target[],
): readonly Target[] {
  if (backendCertificate === undefined) return targets;
  return targets.map(({ backend: given, filters, ...rest }) => {
    const backend = given && backendWith(backendCertificate, given);
    return {
      ...rest,
      ...(backend && { backend }),
      ...(filters && { filters: filtersWith(backendCertificate, filters) }),
    };
  });
}

function filtersWith(
  certificate: Listener['backendCertificate'],
  filters: readonly Filter[],
): Filter[] {
  return filters.flatMap((filter): Filter[] => {
    if (filter.type !== 'mirror' || certificate === undefined) return [filter];
    const backend = backendWith(certificate, filter.backend);
    return backend === undefined ? [] : [{ ...filter, backend }];
  });
}

function backendWith(certificate: Certificate | Problem, backend: Backend): Backend | undefined {
  if (backend.tls === undefined) return backend;
  return certificate instanceof Problem
    ? undefined
    : { ...backend, tls: { ...backend.tls, certificate } };
}

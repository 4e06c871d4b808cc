/** Resolves the backend references of one route, and keeps what its status has to say of them. */

import { keyOf } from '../../../../src/client/keys.ts';
import type { Service } from '../../kinds.ts';
import { backendOf, type Destination, followExternalNames } from '../external-names.ts';
import type { Backend } from '../model.ts';
import type { Policies, Policy } from './backend-tls.ts';
import { Problem } from './conditions.ts';
import type { Objects, Referrer } from './objects.ts';
import { integer, portNumber, REFERENCE_FIELDS, type Shaped, struct, text } from './shapes.ts';

/** The optional fields of a backend reference, with and without a weight. */
const BACKEND_FIELDS = { ...REFERENCE_FIELDS, port: portNumber };
export const WEIGHTED_FIELDS = { ...BACKEND_FIELDS, weight: integer(0, 1_000_000) };
export const BACKEND_REF = struct({ name: text }, BACKEND_FIELDS);

type BackendRef = Shaped<typeof BACKEND_REF>;
type Found = {
  readonly service: Service;
  /** An ExternalName need not list its ports. */
  readonly port: NonNullable<Service['spec']['ports']>[number] | undefined;
  readonly backend: Backend;
};

/** Values of a Service port's `appProtocol`, in lower case. */
const HTTP2 = new Set(['kubernetes.io/h2c', 'h2c', 'http2', 'grpc']);
const ENCRYPTED = new Set(['kubernetes.io/wss', 'wss', 'https', 'grpcs']);

export class Backends {
  /** The first reference that failed; makes ResolvedRefs false. */
  unresolved: Problem | undefined;
  /** The policies that target the route's backends. */
  readonly policies = new Set<Policy>();
  readonly #objects: Objects;
  readonly #policies: Policies;
  readonly #route: Referrer;

  constructor(objects: Objects, policies: Policies, route: Referrer) {
    this.#objects = objects;
    this.#policies = policies;
    this.#route = route;
  }

  /** The backend of requests; undefined if it cannot be used. */
  forRequests(ref: BackendRef): Backend | undefined {
    const found = this.#find(ref);
    const backend = found && this.#withTls(found);
    if (found === undefined || backend === undefined) return undefined;
    const appProtocol = found.port?.appProtocol?.toLowerCase() ?? '';
    if (ENCRYPTED.has(appProtocol) && backend.tls === undefined) {
      const message = `${describe(backend)} has the appProtocol ${appProtocol}. Create a BackendTLSPolicy for it.`;
      return this.fail(new Problem('UnsupportedProtocol', message));
    }
    const isHttp2 = this.#route.kind === 'GRPCRoute' || HTTP2.has(appProtocol);
    return isHttp2 ? { ...backend, protocol: 'h2' } : backend;
  }

  /** Resolves a backend for connections that are forwarded unchanged. */
  forStreams(ref: BackendRef): Backend | undefined {
    return this.#find(ref)?.backend;
  }

  /** Resolves a backend for connections whose TLS the listener terminates. */
  forTerminatedStreams(ref: BackendRef): Backend | undefined {
    const found = this.#find(ref);
    return found && this.#withTls(found);
  }

  /** Records a reference that failed. */
  fail(problem: Problem): undefined {
    this.unresolved ??= problem;
    return undefined;
  }

  #find(ref: BackendRef): Found | undefined {
    const { group, kind = 'Service', namespace = this.#route.namespace, name } = ref;
    if (group || kind !== 'Service')
      return this.fail(new Problem('InvalidKind', `Backend ${name} must be a Service.`));
    const forbidden = this.#objects.whyNotPermitted(this.#route, { kind, namespace, name });
    if (forbidden !== undefined) return this.fail(forbidden);
    const fail = (reason: string, why: string) =>
      this.fail(new Problem(reason, `Service ${namespace}/${name} ${why}.`));
    const service = this.#objects.view.get('Service', { namespace, name });
    if (service === undefined) return fail('BackendNotFound', 'does not exist');
    if (ref.port === undefined) return fail('BackendNotFound', 'is named without a port');
    const found = followExternalNames(this.#objects.view, { service, port: ref.port }, (target) =>
      this.#objects.whyNotPermitted(this.#route, { kind, ...target }),
    );
    if (found instanceof Problem) return this.fail(found);
    if ('problem' in found)
      return this.fail(new Problem('BackendNotFound', `Backend ${name}: ${found.problem}.`));
    return this.#findPort(found);
  }

  #findPort({ service, port: wanted, outside }: Destination): Found | undefined {
    const fail = (reason: string, why: string) =>
      this.fail(new Problem(reason, `Service ${keyOf(service)} ${why}.`));
    const transport = this.#route.kind === 'UDPRoute' ? 'UDP' : 'TCP';
    // UDP does not pass through the proxy, and only the proxy resolves external names.
    if (outside !== undefined && transport === 'UDP')
      return fail(
        'InvalidKind',
        'is of type ExternalName. Give a UDPRoute one with EndpointSlices',
      );
    const port = service.spec.ports?.find(
      ({ port, protocol = 'TCP' }) => port === wanted && protocol === transport,
    );
    const backend = outside ?? (port && backendOf(service, port.port));
    if (backend === undefined) return fail('BackendNotFound', `has no ${transport} port ${wanted}`);
    return { service, port, backend };
  }

  #withTls({ service, port, backend }: Found): Backend | undefined {
    const policies = this.#policies.of(service, port?.name);
    for (const policy of policies) this.policies.add(policy);
    const tls = policies[0]?.tls;
    if (tls === undefined) return backend;
    // An invalid policy reports its problem in its own status. The route's references are valid, so
    // its ResolvedRefs stays true.
    return tls instanceof Problem ? undefined : { ...backend, tls };
  }
}

const describe = ({ namespace, service, port }: Backend): string =>
  `Port ${port} of Service ${namespace}/${service}`;

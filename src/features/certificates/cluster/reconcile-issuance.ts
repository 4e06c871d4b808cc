/** Watches the requests of Ingresses and Gateways, the issuers and the Secrets. */

import type { ControllerContext } from '../../../../agents/cluster/common/controller.ts';
import { GATEWAY_KINDS } from '../../../../agents/common/routing/gateway/kinds.ts';
import { CHALLENGE_PORT } from '../../../../agents/common/routing/issuance/names.ts';
import type { SecretRequest } from '../../../../agents/common/routing/issuance/secret-requests.ts';
import type { IngressService } from '../../../../agents/common/routing/translation.ts';
import { Translator } from '../../../../agents/common/routing/translator.ts';
import { formatKey, keyOf, parseKey } from '../../../client/keys.ts';
import {
  OWN_KEY,
  type Reconciler,
  type ReconcilerWatch,
  runReconciler,
} from '../../../client/reconciler.ts';
import type { KindName, ReconcileResult } from '../../../client/types.ts';
import { sleep } from '../../../lib/async.ts';
import { CERTIFICATE_ISSUERS } from '../kinds/certificate-issuer.ts';
import { TLS_CERTIFICATES } from '../kinds/tls-certificate.ts';
import { watchCertManager } from './cert-manager.ts';
import { SECRETS_NAMESPACE, secretNamesOf } from './common/issuer-setup.ts';
import type { Demand } from './fill-secret.ts';
import { reconcileCertificate } from './reconcile-certificate.ts';
import { reconcileIssuer } from './reconcile-issuer.ts';

const TRANSLATE = 'translate';
/** The pause after each routing translation, so that further changes are handled in one batch. */
const PAUSE_MS = 500;
/** These informers must sync first, or certificates would look unwanted or missing. */
const DECISIVE_KINDS: readonly KindName[] = [
  'Ingress',
  'IngressClass',
  'Secret',
  CERTIFICATE_ISSUERS.name,
  TLS_CERTIFICATES.name,
  ...Object.values(GATEWAY_KINDS),
];

/** Reconciles until the context's signal fires. */
export async function reconcileIssuance(context: ControllerContext): Promise<void> {
  for (const kind of DECISIVE_KINDS)
    await context.client.informer(kind).whenIndexed(context.signal);
  await new Issuance(context).run();
}

class Issuance {
  readonly #context: ControllerContext;
  /** By the key of the Secret. Undefined before the first translation. */
  #requests: ReadonlyMap<string, readonly SecretRequest[]> | undefined;
  /** The ingress Services that serve HTTP on port 80, by key. */
  #httpServices: ReadonlyMap<string, IngressService> = new Map();

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  /**
   * Runs three separate reconcilers, so that a stalled ACME server cannot delay the translation.
   */
  async run(): Promise<void> {
    const context = this.#context;
    const issuers = runReconciler({
      ...context,
      name: 'certificate-issuers',
      watches: [
        { kind: CERTIFICATE_ISSUERS.name, keys: OWN_KEY },
        this.#watchIssuerSecrets((names) => names),
      ],
      reconcile: (name, signal) => reconcileIssuer({ ...context, signal }, name),
    });
    const certificates = runReconciler({
      ...context,
      name: 'tls-certificates',
      watches: this.#certificateWatches(),
      reconcile: async (key, signal) =>
        this.#requests
          ? await reconcileCertificate({ ...context, signal }, parseKey(key), this.#demandOf(key))
          : { kind: 'done' },
    });
    const translator = new Translator(context.client, context.clock, () =>
      translations.add(TRANSLATE),
    );
    const translations: Reconciler = runReconciler({
      ...context,
      name: 'tls-certificate-requests',
      watches: [],
      reconcile: () => this.#translate(translator, certificates),
    });
    translations.add(TRANSLATE);
    await Promise.all([issuers.stopped, certificates.stopped, translations.stopped]).finally(() =>
      translator.close(),
    );
  }

  #certificateWatches(): ReconcilerWatch[] {
    const all = () => [...(this.#requests?.keys() ?? [])];
    return [
      { kind: TLS_CERTIFICATES.name, since: 'now', keys: OWN_KEY },
      { kind: CERTIFICATE_ISSUERS.name, since: 'now', keys: all },
      {
        kind: 'Secret',
        since: 'now',
        filter: ({ key }) => this.#requests?.has(formatKey(key)) ?? false,
        keys: OWN_KEY,
      },
      this.#watchIssuerSecrets(all),
      ...watchCertManager(this.#context.client, all),
    ];
  }

  /** `keysOf` gets the names of the issuers that read the Secret. */
  #watchIssuerSecrets(keysOf: (issuers: string[]) => string[]): ReconcilerWatch {
    const readersOf = (name: string) =>
      this.#context.client
        .informer(CERTIFICATE_ISSUERS.name)
        .list()
        .filter((one) => secretNamesOf(one).includes(name))
        .map(keyOf);
    return {
      kind: 'Secret',
      since: 'now',
      filter: ({ key }) => key.namespace === SECRETS_NAMESPACE && readersOf(key.name).length > 0,
      keys: ({ metadata }) => keysOf(readersOf(metadata.name)),
    };
  }

  async #translate(translator: Translator, certificates: Reconciler): Promise<ReconcileResult> {
    const { client, clock, signal } = this.#context;
    const { secretRequests, sockets, ingressServices } = await translator.translate();
    const withHttp = new Set(
      sockets
        .filter(({ port, protocol }) => port === CHALLENGE_PORT && protocol === 'HTTP')
        .map((one) => one.ingressService),
    );
    this.#httpServices = new Map(
      ingressServices
        .filter((one) => withHttp.has(formatKey(one)))
        .map((one) => [formatKey(one), one]),
    );
    const before = this.#requests;
    this.#requests = Map.groupBy(secretRequests, ({ secret }) => formatKey(secret));
    for (const [key, requests] of this.#requests)
      if (versionOf(requests) !== versionOf(before?.get(key))) certificates.add(key);
    for (const key of client.informer(TLS_CERTIFICATES.name).keys().map(formatKey))
      if (!this.#requests.has(key)) certificates.add(key);
    await sleep(PAUSE_MS, clock, signal);
    return { kind: 'done' };
  }

  #demandOf(key: string): Demand {
    const requests = this.#requests?.get(key) ?? [];
    const httpServiceOf = (host: string) =>
      requests
        .filter(({ hosts }) => hosts.some(({ name }) => name === host))
        .map((one) => this.#httpServices.get(one.ingressService))
        .find(Boolean);
    return { requests, httpServiceOf };
  }
}

const versionOf = (requests: readonly SecretRequest[] = []): string =>
  JSON.stringify(requests.map(({ object, hosts }) => [object.metadata.resourceVersion, hosts]));

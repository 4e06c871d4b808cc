/** A whole API server for tests: real HTTPS on loopback, real verbs on a local store, and kubectl if asked for. */

import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { Agent, request as httpsRequest } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Test } from 'tap';
import { Aggregator } from '../../../src/api/aggregation/aggregator.ts';
import type { AuditLog } from '../../../src/api/audit/audit-log.ts';
import {
  type Authenticator,
  type AuthenticatorComponents,
  type AuthenticatorOptions,
  createAuthenticator,
  type TokenLookup,
} from '../../../src/api/auth/authenticator.ts';
import { createPermissions, type Permissions } from '../../../src/api/auth/authorization-modes.ts';
import type { Authorizer } from '../../../src/api/auth/authorizer.ts';
import { DEFAULT_ISSUER } from '../../../src/api/auth/default-issuer.ts';
import { kubeconfigText } from '../../../src/api/auth/kubeconfig.ts';
import { createLiveObjects } from '../../../src/api/auth/live-objects.ts';
import {
  createAuthority,
  issueClient,
  issueServing,
  type KeyPair,
} from '../../../src/api/auth/pki.ts';
import {
  createServiceAccountTokens,
  createTokenKey,
  type ServiceAccountTokens,
} from '../../../src/api/auth/service-account-tokens.ts';
import { bootstrapTokens } from '../../../src/api/auth/static-tokens.ts';
import { replicatedTokenKeys, type TokenKeys } from '../../../src/api/auth/token-keys.ts';
import { ConsoleGate } from '../../../src/api/console/gate.ts';
import type { ConsoleComponents } from '../../../src/api/console/types.ts';
import { LiveKinds } from '../../../src/api/custom/live-kinds.ts';
import { OutlineReader } from '../../../src/api/custom/outline.ts';
import { unknownPath } from '../../../src/api/http/errors.ts';
import type { HealthCheck } from '../../../src/api/http/health.ts';
import type { VerbsOptions } from '../../../src/api/objects/context.ts';
import type { ServePath } from '../../../src/api/server/diagnostic-routes.ts';
import {
  type ApiServer,
  type ApiServerComponents,
  type ApiServerOptions,
  createApiServer,
} from '../../../src/api/server/server.ts';
import type { StreamsFor } from '../../../src/api/streams/endpoints.ts';
import type { ApiVerbs } from '../../../src/api/types.ts';
import { usageKinds } from '../../../src/api/usage/kinds.ts';
import { createVerbs } from '../../../src/api/verbs/index.ts';
import type { NodeInternals } from '../../../src/contracts/node-details.ts';
import type { NodeLeaseReaders } from '../../../src/contracts/node-leases.ts';
import { SITES_DOMAIN } from '../../../src/contracts/site-access.ts';
import type { ClusterUsage } from '../../../src/contracts/usage.ts';
import { mountApiRoutes } from '../../../src/diagnostics/routes/mount.ts';
import type { RouteSources } from '../../../src/diagnostics/types.ts';
import { type Clock, systemClock } from '../../../src/lib/clock.ts';
import { type Logger, silentLogger } from '../../../src/lib/logger.ts';
import { Registry } from '../../../src/lib/metrics.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import type { Store } from '../../../src/store/types.ts';
import { putDefaultPolicy } from '../../support/default-policy.ts';
import { OF_FEATURES } from '../../support/features.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { until } from '../../support/until.ts';
import { type Http2Client, http2Client } from './http2-client.ts';

const KUBECTL_DEADLINE_MS = 30_000;

export type HarnessOptions = Partial<Omit<ApiServerOptions, 'tls' | 'port'>> & {
  /** Of the HTTP server, for its deadlines. Default: the system's. */
  readonly clock?: Clock;
  /** Of the HTTP server. Default: a silent one. */
  readonly logger?: Logger;
  /** As --service-account-issuer. */
  readonly issuers?: readonly string[];
  readonly streamsFor?: StreamsFor;
  readonly health?: readonly HealthCheck[];
  /** The usage that metrics.k8s.io serves. Default: the group is not served. */
  readonly usage?: ClusterUsage;
  readonly internals?: NodeInternals;
  readonly diagnostics?: Partial<RouteSources>;
  /** A feature's routes, by their whole path. */
  readonly paths?: Readonly<Record<string, ServePath>>;
  readonly leads?: () => boolean;
  readonly listsRemovedVersions?: () => boolean;
  readonly leaseReaders?: NodeLeaseReaders;
  readonly openSite?: ApiServerComponents['openSite'];
  readonly audit?: AuditLog;
  readonly verbs?: VerbsOptions;
  /** Further kinds of bearer tokens. */
  readonly lookups?: readonly TokenLookup[];
  /** What a node makes of its settings. Default: that of a node without any. */
  readonly access?: (store: Store, authorityPems: readonly string[]) => Promise<Access>;
  readonly console?: Partial<ConsoleComponents> | false;
  /** Share its store and keys, as another node of its cluster. */
  readonly beside?: Harness;
  /** Stands between the server and the real verbs. */
  readonly wrap?: (verbs: ApiVerbs) => ApiVerbs;
};

type Access = Pick<AuthenticatorComponents, 'lookups' | 'verifiers' | 'proxy'> &
  Pick<ConsoleComponents, 'openId'> &
  Pick<AuthenticatorOptions, 'isAnonymousAt'> & {
    readonly permissions: Permissions;
    readonly admission: VerbsOptions;
    readonly proxyPems: readonly string[];
  };

export type Answer = {
  readonly code: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
  // biome-ignore lint/suspicious/noExplicitAny: tests look into arbitrary answers
  readonly body: any;
};

export type Ask = {
  readonly method?: string;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string | string[]>>;
  /** Default: the administrator's certificate. */
  readonly as?: KeyPair | 'nobody';
};

export type Harness = Pick<ApiServer, 'acceptPlain' | 'shed'> & {
  readonly port: number;
  readonly url: string;
  readonly store: Store;
  readonly verbs: ApiVerbs;
  readonly authority: KeyPair;
  readonly serving: KeyPair;
  readonly aggregator: Aggregator;
  readonly authenticator: Authenticator;
  readonly authorizer: Authorizer;
  readonly admin: KeyPair;
  readonly tokens: ServiceAccountTokens;
  readonly keys: TokenKeys;
  readonly metrics: Registry;
  /** Starts a request; resolves when its head is in, for streams. */
  open(path: string, ask?: Ask): Promise<import('node:http').IncomingMessage>;
  ask(path: string, ask?: Ask): Promise<Answer>;
  /** Runs kubectl as the administrator. */
  kubectl(args: readonly string[], more?: KubectlOptions): Promise<KubectlResult>;
  user(name: string, groups?: readonly string[]): Promise<KeyPair>;
  /** POSTs an object; fails unless it is created. */
  create(path: string, body: object): Promise<Answer>;
  /** Makes a namespace with its default service account, as the controllers do. */
  createNamespace(name?: string): Promise<void>;
  close(): Promise<void>;
  /** For running kubectl by hand. */
  readonly kubectlBase: readonly string[];
  readonly kubectlEnv: Readonly<Record<string, string>>;
  /** Waits for a condition; fails if it hangs. */
  until(condition: () => boolean | Promise<boolean>): Promise<void>;
};

export type KubectlOptions = {
  readonly stdin?: string | Buffer;
  readonly env?: Readonly<Record<string, string>>;
};
export type KubectlResult = {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
};

/** Shared by the servers of a process: issuing them costs more than most tests. */
let certificates: ReturnType<typeof issueCertificates> | undefined;

async function issueCertificates(): Promise<Record<'authority' | 'admin' | 'serving', KeyPair>> {
  const authority = await createAuthority();
  const admin = await issueClient(authority, { name: 'admin', groups: ['system:masters'] });
  const serving = await issueServing(authority, {
    nodeName: 'test',
    addresses: [`*.${SITES_DOMAIN}`],
  });
  return { authority, admin, serving };
}

/** Starts a server that ends with the test. */
export async function startServer(t: Test, options: HarnessOptions = {}): Promise<Harness> {
  const {
    streamsFor = () => undefined,
    health = [],
    leads = () => true,
    listsRemovedVersions,
    leaseReaders,
    wrap,
    lookups = [],
    access: accessOf,
    console: ofConsole,
    beside,
    verbs: verbsOptions,
    usage,
    internals,
    diagnostics,
    paths = {},
    openSite,
    audit,
    clock = systemClock,
    logger = silentLogger,
    issuers = [DEFAULT_ISSUER],
    ...rest
  } = options;
  const store = beside?.store ?? createLocalStore();
  const generations = [{ tokenKeyPem: await createTokenKey() }];
  const keys = beside?.keys ?? replicatedTokenKeys(store, () => generations);
  certificates ??= issueCertificates();
  const { authority, admin, serving } = await certificates;
  const authorityPems = [authority.certificatePem];
  const tokens = createServiceAccountTokens(
    { clock: systemClock, live: createLiveObjects(store, systemClock) },
    { keys, issuers },
  );
  const access = await accessOf?.(store, authorityPems);
  const permissions = access?.permissions ?? createPermissions(store, ['Node', 'RBAC']);
  const metrics = new Registry();
  const base = createVerbs(
    {
      store,
      kinds: allKinds,
      clock: systemClock,
      random: seededRandom(1),
      logger: silentLogger,
      tokens,
      permissions,
      metrics,
    },
    {
      mountServiceAccountTokens: true,
      admission: OF_FEATURES.admission,
      ...access?.admission,
      ...verbsOptions,
    },
  );
  if (beside === undefined) await putDefaultPolicy(store);
  const verbs = wrap === undefined ? base : wrap(base);
  const gate =
    ofConsole === false
      ? undefined
      : new ConsoleGate({
          store,
          keys,
          clock: systemClock,
          servers: () => [],
          authenticator: () => authenticator,
          openId: access?.openId,
          ...ofConsole,
        });
  const authenticator: Authenticator = createAuthenticator(
    {
      clock: systemClock,
      metrics,
      serviceAccounts: tokens,
      ...access,
      lookups: [
        ...(access?.lookups ?? [bootstrapTokens(store, systemClock)]),
        ...lookups,
        ...(gate ? [gate.lookup] : []),
      ],
    },
    { authorityPems: () => authorityPems, isAnonymousAt: access?.isAnonymousAt },
  );
  const builtIn = [...allKinds, ...(usage === undefined ? [] : usageKinds({ usage, store }))];
  const aggregator = new Aggregator({
    store,
    authorities: () => [authority],
    kinds: allKinds,
    clock: systemClock,
    random: seededRandom(1),
    logger: silentLogger,
  });
  const routes = mountApiRoutes({
    answers: () => Promise.reject(unknownPath()),
    handlers: {},
    ...diagnostics,
  });
  const server = createApiServer(
    {
      console: gate,
      stateResources: OF_FEATURES.stateResources,
      aggregator,
      verbs,
      kinds: new LiveKinds({
        store,
        builtIn,
        outlines: new OutlineReader(store, systemClock),
        logger: silentLogger,
      }),
      store,
      authenticator,
      issuer: tokens.issuer,
      authorizer: permissions.authorizer,
      streamsFor,
      ...(usage === undefined ? {} : { usage }),
      ...(internals === undefined ? {} : { internals }),
      diagnostics: {
        ...routes,
        servePath: (parts, exchange) => (paths[exchange.path] ?? routes.servePath)(parts, exchange),
      },
      health,
      leads,
      listsRemovedVersions,
      leaseReaders,
      audit,
      openSite,
      logger,
      metrics,
      clock,
    },
    {
      host: '127.0.0.1',
      port: 0,
      skeinVersion: '0.1.0',
      ...rest,
      tls: { ...serving, authorityPems: [...authorityPems, ...(access?.proxyPems ?? [])] },
    },
  );
  await server.listen();
  const agents = new Map<KeyPair | 'nobody', Agent>();
  const directory = await mkdtemp(join(tmpdir(), 'skein-api-'));
  t.teardown(async () => {
    for (const agent of agents.values()) agent.destroy();
    for (const { session } of clients.values()) session.destroy();
    await server.close(0);
    aggregator.close();
    await rm(directory, { recursive: true, force: true });
  });
  const { port } = server.address;
  const url = `https://127.0.0.1:${port}`;

  function agentOf(as: KeyPair | 'nobody'): Agent {
    let agent = agents.get(as);
    if (agent === undefined) {
      const identity = as === 'nobody' ? {} : { cert: as.certificatePem, key: as.keyPem };
      agent = new Agent({ keepAlive: true, ca: authority.certificatePem, ...identity });
      agents.set(as, agent);
    }
    return agent;
  }

  // Set by http2.slow.test.ts, which repeats tests over HTTP/2.
  const isHttp2 = process.env['SKEIN_TEST_HTTP'] === '2';
  const clients = new Map<KeyPair | 'nobody', Http2Client>();
  function clientOf(as: KeyPair | 'nobody'): Http2Client {
    let client = clients.get(as);
    if (client === undefined || client.session.closed) {
      const identity = as === 'nobody' ? {} : { cert: as.certificatePem, key: as.keyPem };
      client = http2Client(url, { ca: authority.certificatePem, ...identity });
      clients.set(as, client);
    }
    return client;
  }

  function open(path: string, ask: Ask = {}) {
    const { method = 'GET', body, as = admin } = ask;
    const bytes = body === undefined ? undefined : encode(body);
    const ofBody =
      bytes === undefined
        ? {}
        : { 'content-type': 'application/json', 'content-length': String(bytes.length) };
    const headers = { ...ofBody, ...lowerCase(ask.headers ?? {}) };
    if (isHttp2) return clientOf(as).open({ method, path, headers, body: bytes });
    return new Promise<import('node:http').IncomingMessage>((resolve, reject) => {
      const outgoing = httpsRequest(`${url}${path}`, { method, agent: agentOf(as), headers });
      outgoing.on('error', reject);
      outgoing.on('response', resolve);
      outgoing.end(bytes);
    });
  }

  async function ask(path: string, options: Ask = {}): Promise<Answer> {
    const response = await open(path, options);
    const chunks: Buffer[] = [];
    for await (const chunk of response) chunks.push(chunk as Buffer);
    const text = Buffer.concat(chunks).toString();
    const isJson = response.headers['content-type']?.startsWith('application/json') ?? false;
    const body: unknown = isJson && text !== '' ? JSON.parse(text) : undefined;
    return { code: response.statusCode ?? 0, headers: response.headers, text, body };
  }

  async function create(path: string, body: object): Promise<Answer> {
    const answer = await ask(path, { method: 'POST', body });
    if (answer.code !== 201) throw new Error(`POST ${path}: ${answer.code} ${answer.text}`);
    return answer;
  }

  async function createNamespace(name = 'default'): Promise<void> {
    await create('/api/v1/namespaces', { metadata: { name } });
    await create(`/api/v1/namespaces/${name}/serviceaccounts`, { metadata: { name: 'default' } });
  }

  const kubeconfig = join(directory, 'kubeconfig');
  await writeFile(
    kubeconfig,
    kubeconfigText({ server: url, authorityPem: authority.certificatePem, credentials: admin }),
  );

  const kubectlBase = ['--kubeconfig', kubeconfig];
  const kubectlEnv = { HOME: directory, PATH: process.env['PATH'] ?? '' };

  function kubectl(args: readonly string[], more: KubectlOptions = {}): Promise<KubectlResult> {
    return new Promise((resolve, reject) => {
      const env = { ...kubectlEnv, ...more.env };
      const child = execFile(
        'kubectl',
        [...kubectlBase, ...args],
        { env, timeout: KUBECTL_DEADLINE_MS, maxBuffer: 64 * 1024 * 1024 },
        (error, stdout, stderr) => {
          if (error !== null && typeof error.code !== 'number') reject(error);
          else resolve({ code: Number(error?.code ?? 0), stdout, stderr });
        },
      );
      child.stdin?.on('error', () => undefined);
      child.stdin?.end(more.stdin);
    });
  }

  const user = (name: string, groups: readonly string[] = []) =>
    issueClient(authority, { name, groups });
  return {
    port,
    url,
    store,
    verbs,
    authority,
    serving,
    aggregator,
    authenticator,
    authorizer: permissions.authorizer,
    admin,
    tokens,
    keys,
    metrics,
    open,
    ask,
    kubectl,
    user,
    create,
    createNamespace,
    acceptPlain: server.acceptPlain,
    shed: server.shed,
    close: () => server.close(1000),
    kubectlBase,
    kubectlEnv,
    until,
  };
}

function encode(body: unknown): Buffer {
  if (Buffer.isBuffer(body)) return body;
  return Buffer.from(typeof body === 'string' ? body : JSON.stringify(body));
}

function lowerCase(headers: NonNullable<Ask['headers']>): Record<string, string | string[]> {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]),
  );
}

/**
 * Slots are HAProxy's backends. They cannot be created at run time, so the configuration has spare
 * ones. A slot is never reused for another backend of the model. A request that has looked up a
 * slot's name therefore cannot reach another tenant through it, however long the request takes.
 */

import { type Backend, RETRY_STATUSES } from '../../../common/routing/model.ts';
import { authoritiesFileOf, clientCertificateFileOf, digest } from './names.ts';

type Mode = 'http' | 'tcp';

export type Slot = {
  readonly name: string;
  /** The settings that only a reload can change, as lines of the configuration. */
  readonly profile: string;
  /** Absent in a spare slot. */
  readonly owner?: Owner;
  /** `ip:port` of the endpoints that get new requests. */
  readonly addresses: readonly string[];
};

type Owner = Pick<Backend, 'namespace' | 'service' | 'port'> & {
  readonly key: string;
  readonly serverOptions: string;
  /** The files that `serverOptions` names. */
  readonly authorities?: string;
  readonly certificate?: string;
};

type Placement = Required<Pick<Slot, 'profile' | 'owner'>>;

const CONNECT_TIMEOUT_MS = 1000;
/** Each new profile costs a reload, so a timeout is rounded up to one of these. */
const CONNECT_TIMEOUTS_MS = [1000, 2000, 3000, 5000, 10_000, 15_000, 30_000, 60_000];
const CONNECT_TIMEOUT_MS_MAX = 120_000;
const RETRIES = 3;
const RETRIES_MAX = 10;
/** The least number of spare slots after a reload: for the default profiles, and for any other. */
const SPARES_MIN = new Map([
  [profileOf({}, 'http'), 64],
  [profileOf({}, 'tcp'), 16],
]);
const OTHER_SPARES_MIN = 4;

/** True if a profile has fewer spares than an eighth of its other slots. */
export function lacksSpares(slots: readonly Slot[]): boolean {
  return [...Map.groupBy(slots, ({ profile }) => profile).values()].some((all) => {
    const spares = all.filter(({ owner }) => owner === undefined).length;
    return spares < (all.length - spares) / 8;
  });
}

/** Assigns slots during one compilation. */
export class SlotPool {
  /** The backends that were asked for, by the name of their slot. */
  readonly used = new Map<string, Backend>();
  /** How many of the `used` backends had no slot yet. */
  added = 0;
  readonly #slots: Map<string, Slot>;
  readonly #byKey = new Map<string, Slot>();
  readonly #spares: Map<string, Slot[]>;
  #lastNumber = 0;

  constructor(slots: readonly Slot[]) {
    this.#slots = new Map(slots.map((slot) => [slot.name, slot]));
    const spares = slots.filter(({ owner }) => owner === undefined).reverse();
    this.#spares = Map.groupBy(spares, ({ profile }) => profile);
    for (const slot of slots) {
      if (slot.owner) this.#byKey.set(slot.owner.key, slot);
      this.#lastNumber = Math.max(this.#lastNumber, Number(slot.name.slice(1)));
    }
  }

  /** All slots. There are more than the constructor got if the spares did not suffice. */
  get slots(): Slot[] {
    return [...this.#slots.values()];
  }

  /** Returns the name of the backend's slot, which is a spare or a new one at the first call. */
  slotOf(backend: Backend, mode: Mode): string {
    const { profile, owner } = placementOf(backend, mode);
    let slot = this.#byKey.get(owner.key);
    if (slot === undefined) {
      slot = { ...(this.#spares.get(profile)?.pop() ?? this.#create(profile)), owner };
      this.#slots.set(slot.name, slot);
      this.#byKey.set(owner.key, slot);
      this.added++;
    }
    this.used.set(slot.name, backend);
    return slot.name;
  }

  /** For a reload: drops the slots that are unused and empty, and adds spares. */
  renew(): void {
    for (const { name, addresses } of this.slots) {
      if (!this.used.has(name) && addresses.length === 0) this.#slots.delete(name);
    }
    const byProfile = Map.groupBy(this.slots, ({ profile }) => profile);
    for (const profile of new Set([...SPARES_MIN.keys(), ...byProfile.keys()])) {
      const half = (byProfile.get(profile)?.length ?? 0) / 2;
      const count = Math.max(SPARES_MIN.get(profile) ?? OTHER_SPARES_MIN, half);
      for (let made = 0; made < count; made++) this.#create(profile);
    }
  }

  #create(profile: string): Slot {
    const slot = { name: `b${++this.#lastNumber}`, profile, addresses: [] };
    this.#slots.set(slot.name, slot);
    return slot;
  }
}

/** The name and the arguments of a slot's server, for the configuration and for `add server`. */
export function serverOf({ owner }: Slot, address: string): { name: string; settings: string } {
  // Failed connects mark a server down, and checks bring it back. With a port of their own,
  // checks use neither TLS nor the PROXY protocol.
  const port = address.slice(address.lastIndexOf(':') + 1);
  const check = `check port ${port} inter 1h fastinter 1s downinter 1s rise 1 fall 3`;
  const observe = 'observe layer4 error-limit 3 on-error mark-down';
  return {
    name: `s${digest(address).slice(0, 16)}`,
    settings: `${address} ${check} ${observe}${owner?.serverOptions ?? ''}`,
  };
}

function profileOf(backend: Partial<Backend>, mode: Mode): string {
  const { balance, connectTimeoutMs = CONNECT_TIMEOUT_MS, retry } = backend;
  const timeoutMs = CONNECT_TIMEOUTS_MS.find((ms) => ms >= connectTimeoutMs);
  const lines = [
    `mode ${mode}`,
    `balance ${balance === 'least-connections' ? 'leastconn' : 'roundrobin'}`,
    `timeout connect ${timeoutMs ?? CONNECT_TIMEOUT_MS_MAX}`,
    `retries ${Math.min(retry?.attempts ?? RETRIES, RETRIES_MAX)}`,
  ];
  if (mode === 'http') {
    const statuses = RETRY_STATUSES.filter((status) => retry?.statuses.includes(status));
    const causes = [...statuses, ...(retry?.onTimeout ? ['response-timeout'] : [])];
    lines.push(['retry-on conn-failure empty-response', ...causes].join(' '));
  }
  return lines.join('\n');
}

const placements = {
  http: new WeakMap<Backend, Placement>(),
  tcp: new WeakMap<Backend, Placement>(),
};

function placementOf(backend: Backend, mode: Mode): Placement {
  const known = placements[mode].get(backend);
  if (known !== undefined) return known;
  const profile = profileOf(backend, mode);
  const placement = { profile, owner: ownerOf(backend, mode, profile) };
  placements[mode].set(backend, placement);
  return placement;
}

function ownerOf(backend: Backend, mode: Mode, profile: string): Owner {
  const { namespace, service, port, tls, external } = backend;
  const isH2 = mode === 'http' && backend.protocol === 'h2';
  const trusted = tls?.authorities;
  const file = typeof trusted === 'object' ? authoritiesFileOf(trusted.pem) : undefined;
  const certificate = tls?.certificate && clientCertificateFileOf(tls.certificate.pem);
  const serverOptions = [
    backend.proxyProtocol && ' send-proxy-v2',
    isH2 && ' proto h2',
    tls && ` ssl verify ${trusted ? `required ca-file ${file ?? '@system-ca'}` : 'none'}`,
    certificate && ` crt ${certificate}`,
    tls?.version && ` ssl-min-ver ${tls.version} ssl-max-ver ${tls.version}`,
    tls && isH2 && ' alpn h2',
    tls?.serverName !== undefined && ' sni var(txn.sni)',
  ]
    .filter(Boolean)
    .join('');
  // A resumed TLS session is not verified again, so server names do not share a slot.
  const facts = [namespace, service, port, tls?.serverName, profile, serverOptions];
  // The key includes the external name. A slot keeps its endpoints until DNS answers, and those
  // must not be the endpoints of a different name.
  const key = digest(JSON.stringify(external ? [...facts, external] : facts));
  const files = { ...(file && { authorities: file }), ...(certificate && { certificate }) };
  return { namespace, service, port, key, serverOptions, ...files };
}

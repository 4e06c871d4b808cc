/** The interface between the ingress agent and its proxy. */

import type { Backend, Socket } from '../../common/routing/model.ts';
import type { IngressService } from '../../common/routing/translation.ts';

export type Listener = Pick<
  IngressService,
  'proxyProtocolFrom' | 'forwardedHeadersFrom' | 'keepsUnderscores'
> & {
  readonly socket: Exclude<Socket, { protocol: 'UDP' }>;
  /** The port to listen on; unique. */
  readonly port: number;
};

/** A lasting refusal is reported again after this time, and when its object changes. */
export const REFUSAL_REPEAT_MS = 300_000;

/** A canonical IP address of either family. */
export type Endpoint = { readonly ip: string; readonly port: number };

export type ProxyState = {
  /** Every listener listens on all of these. They may not be on a device yet. */
  readonly addresses: readonly string[];
  /** The same array as in the last sync if only endpoints have changed. */
  readonly listeners: readonly Listener[];
  /**
   * The endpoints for new requests; any other endpoints of the backend are drained. Preferably
   * returns the same array while they are unchanged. Undefined if they are not known yet: the
   * backend then keeps the endpoints that it has.
   */
  endpointsOf(backend: Backend): readonly Endpoint[] | undefined;
};

export type SyncResult = {
  /** The ports on which the proxy listens. */
  readonly ports: readonly number[];
  /** The parts that were left out, such as a certificate or a port that is in use. */
  readonly refused: readonly {
    /** A `Rule.source`, `Secret/<namespace>/<name>` or `Service/<namespace>/<name>`. */
    readonly source: string;
    readonly message: string;
  }[];
};

/** Calls must not overlap. */
export interface IngressProxy {
  /** True if a proxy runs, also one that an earlier process started. */
  readonly isRunning: boolean;
  /** The id of the user that the proxy runs and connects as. Known after the first sync. */
  readonly uid: number | undefined;
  /** Starts or adopts the proxy. If it rejects, the proxy serves on; the next call repairs. */
  sync(state: ProxyState): Promise<SyncResult>;
  /** Prometheus text; empty before the first sync. May overlap with other calls. */
  metrics(): Promise<string>;
  /** Stops the proxy and removes its files. Idempotent. */
  remove(): Promise<void>;
}

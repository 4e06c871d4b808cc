/** The inputs and results of the code for pod certificates. */

import type { Client } from '../../../../../src/client/types.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import type { EventRecorder } from '../../common/events.ts';

/** What the pod agent gives its `VolumeManager` for pod certificates. */
export type CertificateHost = {
  readonly client: Client;
  readonly events: EventRecorder;
  readonly clock: Clock;
  readonly nodeName: string;
  /** Makes a pod skip its mount backoff, or refresh its volumes. */
  readonly wake: (podUid: string) => void;
  /** Fires when the agent stops. */
  readonly signal: AbortSignal;
};

/** A private key (PKCS #8) with its certificate chain, as PEM. */
export type Credential = {
  readonly keyPem: string;
  readonly chainPem: string;
  readonly refreshAtMs: number;
  readonly expiresAtMs: number;
};

/** The credentials of a projected volume, by the index of their source. */
export type Credentials = ReadonlyMap<number, Credential>;

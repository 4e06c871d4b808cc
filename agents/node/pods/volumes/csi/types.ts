/** The inputs of the CSI volume code. */

import type { Client } from '../../../../../src/client/types.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import type { Logger } from '../../../../../src/lib/logger.ts';
import type { PersistentVolume, Pod, Volume } from '../../../../common/kinds.ts';
import type { EventRecorder } from '../../common/events.ts';
import type { UserFiles } from '../file-work.ts';
import type { TokenManager } from '../tokens.ts';

/** The part of `CsiDeps` that the pod agent gives its `VolumeManager`. */
export type CsiHost = {
  readonly client: Client;
  readonly events: EventRecorder;
  readonly clock: Clock;
  readonly nodeName: string;
  readonly kubeletDir: string;
  /** Makes a pod skip its mount backoff. */
  readonly wake: (podUid: string) => void;
  /** Fires when the agent stops. */
  readonly signal: AbortSignal;
};

export type CsiDeps = CsiHost & {
  readonly tokens: TokenManager;
  readonly files: UserFiles;
  readonly log: Logger;
  /** The agent's directory. */
  readonly root: string;
};

/** A pod's use of a CSI volume: through a claim, or inline. */
export type CsiUse = { readonly pod: Pod; readonly readOnly: boolean } & (
  | { readonly persistent: PersistentVolume }
  | { readonly inline: Volume }
);

/** What the chaos agent needs of the rest of the node. */

import type { WatchRunningPods } from '../../../../agents/node/common/running-pods.ts';
import type { FaultKind } from '../kinds/injection.ts';
import type { Injector, InjectorContext } from './injector.ts';

export type ChaosPorts = {
  /** Resolves when the informers show every write that was committed before the call. */
  readonly readBarrier: (options: { readonly deadlineMs: number }) => Promise<void>;
  readonly watchPods: WatchRunningPods;
  /** On the disk that a NodeChaos slows or fills. */
  readonly dataDirectory: string;
  readonly members: InjectorContext['members'];
  /** Names all sandboxes whose pods count as not Ready, and are not probed. */
  readonly holdDown: (sandboxIds: ReadonlySet<string>) => void;
  /** Default: the table in injectors.ts. */
  readonly injectorOf?: (kind: FaultKind) => Promise<Injector>;
};

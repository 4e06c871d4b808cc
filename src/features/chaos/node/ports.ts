/** What the chaos agent needs of the rest of the node. */

import type { WatchRunningPods } from '../../../../agents/node/common/running-pods.ts';
import type { FaultKind } from '../kinds/injection.ts';
import type { Injector, InjectorContext } from './injector.ts';

export type ChaosPorts = {
  /** Resolves when the informers show every write that was committed before the call. */
  readonly readBarrier: (options: { readonly deadlineMs: number }) => Promise<void>;
  readonly watchPods: WatchRunningPods;
  /** Skein's data directory. A NodeChaos slows or fills the disk that holds it. */
  readonly dataDirectory: string;
  readonly runtime: InjectorContext['runtime'];
  readonly members: InjectorContext['members'];
  /**
   * Sets the complete list of sandboxes whose pods must be reported as not Ready and not be probed.
   */
  readonly holdDown: (sandboxIds: ReadonlySet<string>) => void;
  /** Default: the table in injectors.ts. */
  readonly injectorOf?: (kind: FaultKind) => Promise<Injector>;
};

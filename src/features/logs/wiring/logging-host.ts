/** What keeping and searching use of their node. */

import type { ContainerLogs, LogKeeper } from '../../../../agents/node/common/container-logs.ts';
import type { NodeConfig } from '../../../extension/host.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Mesh } from '../../../mesh/types.ts';
import type { StoreReader } from '../../../store/types.ts';

type Setting = 'keptLogsMib' | 'keptLogsHours' | 'containerLogMaxFiles' | 'diskReserveMib';

export type LoggingHost = {
  readonly core: { readonly mesh: Mesh; readonly store: StoreReader };
  readonly config: Pick<NodeConfig, Setting | 'nodeName'>;
  readonly paths: { readonly pods: string };
  readonly pods: { readonly logs: ContainerLogs };
  readonly shared: { readonly clock: Clock };
};

/** The part of the keeper that is loaded at its first use. */
export type Keeping = Pick<LogKeeper, 'keep' | 'giveUpWhile'>;

export type NodeFiles = {
  /** The symlink to the kept logs, and the file that was made when the node began to keep them. */
  readonly link: string;
  readonly begunPath: string;
  readonly isKeeping: boolean;
};

/** Runs the keeper in its agent. */

import type { NodeAgentContext } from '../../../../agents/node/common/node-agent.ts';
import { Keeper } from '../keep/keeper.ts';
import { namespaceUidOf } from '../keep/namespace-uid.ts';
import { recordOf } from '../keep/run-record.ts';
import type { Keeping, LoggingHost, NodeFiles } from './logging-host.ts';

const MIB = 1024 ** 2;
const HOUR_MS = 3_600_000;
/** The runtime needs a moment to remove the container. */
const PACK_DELAY_MS = 1_000;
/** While any log is kept, the age limit and the free space are checked this often. */
const CHECK_MS = 30_000;
/** The exit code that is recorded for a container that was still running when it was removed. */
const KILLED = 137;

/** Starts the upkeep, which has no timer while nothing is kept. */
export function runKeeper(
  { config, core }: LoggingHost,
  { link, isKeeping }: NodeFiles,
  context: NodeAgentContext,
): Keeping {
  const keeper = new Keeper(context, {
    link,
    nodeName: config.nodeName,
    bytesMax: isKeeping ? config.keptLogsMib * MIB : 0,
    ageMsMax: isKeeping ? config.keptLogsHours * HOUR_MS : 0,
    reserveBytes: config.diskReserveMib * MIB,
    filesMax: config.containerLogMaxFiles,
  });
  const upkeep = context.reconcile({
    name: 'kept-logs',
    watches: [],
    timeoutMs: 'none',
    async reconcile(_key, signal) {
      const state = await keeper.upkeep(signal);
      if (state === 'empty') return { kind: 'done' };
      return { kind: 'again', afterMs: state === 'busy' ? 0 : CHECK_MS };
    },
  });
  upkeep.add('files');
  return {
    async keep(run) {
      const { ended = { atMs: context.clock.nowMs(), exitCode: KILLED }, logPath } = run;
      await keeper
        .keep({ ...recordOf(run, namespaceUidOf(core.store, run)), ended }, logPath)
        .finally(() => upkeep.addAfter('files', PACK_DELAY_MS));
    },
    giveUpWhile: keeper.giveUpWhile,
  };
}

/**
 * Stops all chaos in the cluster: ends the faults of every node that answers, and pauses the
 * objects that would start new ones.
 */

import { identityOf } from '../../../../agents/common/identity.ts';
import { isNotFound } from '../../../client/errors.ts';
import type { Client } from '../../../client/types.ts';
import { withDeadline } from '../../../lib/async.ts';
import type { Clock } from '../../../lib/clock.ts';
import { hasCode, messageOf } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { ABORT_ANNOTATION } from '../kinds/game-day.ts';
import {
  CHAOS_ACCOUNT,
  CHAOS_KINDS,
  isCarriedOut,
  isPaused,
  PAUSE_ANNOTATION,
  PAUSED_KINDS,
} from '../kinds/kinds.ts';
import { isFinished } from '../kinds/status.ts';
import type { ChaosStopReport, EndedFault, StoppedObject } from '../protocol/chaos-stop.ts';

export type StopComponents = {
  readonly nodes: () => readonly { readonly node: string; readonly peer: string }[];
  /** Ends the faults of a node, and resolves with those faults. */
  readonly endFaultsOf: (peer: string) => Promise<readonly EndedFault[]>;
  readonly client: Client;
  readonly clock: Clock;
  readonly log: Logger;
};

type Sweep = Pick<ChaosStopReport, 'ended' | 'unreached'>;

const PAUSE = { [PAUSE_ANNOTATION]: 'true' };
/**
 * A GameDay is aborted instead of paused, because `skein chaos run` would wait for a paused one
 * forever.
 */
const ABORT = { [ABORT_ANNOTATION]: 'skein chaos stop was run' };
const NODES_AT_ONCE = 128;
/** Long enough for an election, after a fault that had cost the quorum. */
const WRITE_DEADLINE_MS = 8000;

/** Never rejects: the report says what was not done. */
export async function stopChaos(components: StopComponents): Promise<ChaosStopReport> {
  const [first, pausing] = await Promise.all([sweep(components), pauseAll(components)]);
  // A fault that has just ended may have cost the quorum or cut off nodes, and a new fault may have
  // begun meanwhile. So retry a failed pause, and go over all nodes a second time.
  const isRetried = pausing.notPaused !== undefined && first.ended.length > 0;
  const last = isRetried ? await pauseAll(components) : { ...pausing, paused: [] };
  const second = await sweep(components);
  const latest = new Map([...first.ended, ...second.ended].map((one) => [keyOf(one), one]));
  const report = {
    ...last,
    ended: [...latest.values()],
    unreached: second.unreached,
    paused: [...pausing.paused, ...last.paused],
  };
  const { ended, unreached, paused, notPaused } = report;
  const counts = { ended: ended.length, unreached: unreached.length, paused: paused.length };
  components.log.info({ ...counts, notPaused }, 'all chaos was told to stop');
  return report;
}

const keyOf = ({ node, experiment }: EndedFault): string => JSON.stringify([node, experiment]);

async function sweep({ nodes, endFaultsOf }: StopComponents): Promise<Sweep> {
  const ended: EndedFault[] = [];
  const unreached: Sweep['unreached'][number][] = [];
  const waiting = nodes().values();
  const work = async () => {
    for (const { node, peer } of waiting) {
      try {
        const answer = await endFaultsOf(peer);
        ended.push(...answer.map((one) => ({ ...one, node })));
      } catch (error) {
        // remote-failed means that the node does not serve this request, and so has no faults: it
        // runs an older release, or is one of the lab's simulated (hollow) workers.
        if (!hasCode(error, 'remote-failed')) unreached.push({ node, why: messageOf(error) });
      }
    }
  };
  await Promise.all(Array.from({ length: NODES_AT_ONCE }, work));
  return { ended, unreached: unreached.sort((a, b) => a.node.localeCompare(b.node)) };
}

async function pauseAll({ client: unrestricted, clock }: StopComponents) {
  const { user, groups } = identityOf(CHAOS_ACCOUNT);
  const client = unrestricted.as(user, groups).named('skein-chaos-stop');
  const limited = <T>(call: () => Promise<T>) =>
    withDeadline(call, { deadlineMs: WRITE_DEADLINE_MS, clock, what: 'the wait for a quorum' });
  const definitionNamed = (name: string) => client.definitionOutlines().get({ name });
  const paused: StoppedObject[] = [];
  const alreadyPaused: StoppedObject[] = [];
  let notPaused: string | undefined;
  try {
    for (const kind of PAUSED_KINDS.filter((one) => isCarriedOut(one, definitionNamed))) {
      const definition = CHAOS_KINDS[kind];
      const body = { metadata: { annotations: kind === 'GameDay' ? ABORT : PAUSE } };
      const { items } = await limited(() => client.list(definition));
      const pause = async (object: KubeObject) => {
        const { namespace, name = '' } = object.metadata;
        const key = { ...(namespace !== undefined && { namespace }), name };
        if (isStopped(object)) {
          alreadyPaused.push({ kind, ...key });
          return;
        }
        try {
          await limited(() => client.patch(definition, key, { type: 'merge', body }));
          paused.push({ kind, ...key });
        } catch (error) {
          // If a webhook refuses the patch of one object, the others must still be paused.
          if (!isNotFound(error)) notPaused ??= `${kind} ${name}: ${messageOf(error)}`;
        }
      };
      const unfinished = (items as readonly KubeObject[]).filter((one) => !isFinished(one));
      await Promise.all(unfinished.map(pause));
    }
  } catch (error) {
    notPaused = messageOf(error);
  }
  return { paused, alreadyPaused, ...(notPaused !== undefined && { notPaused }) };
}

const isStopped = (object: KubeObject): boolean =>
  object.kind === 'GameDay'
    ? object.metadata.annotations?.[ABORT_ANNOTATION] !== undefined
    : isPaused(object);

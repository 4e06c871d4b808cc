/** One run of a GameDay: created under a unique name, followed to its verdict, and deleted. */

import { randomBytes } from 'node:crypto';
import { type ApiClient, isRefusal, withPasteableAdvice } from '../../../../cli/api/client.ts';
import { pasteableKubectl } from '../../../../cli/output.ts';
import { hasCode, messageOf, SkeinError } from '../../../../lib/errors.ts';
import { chaosDurationMs } from '../../kinds/duration.ts';
import { ABORT_ANNOTATION, type GameDay } from '../../kinds/game-day.ts';
import { progressLines } from './progress.ts';

export type RunComponents = {
  readonly api: ApiClient;
  /** Fires when the user wants the run to end. */
  readonly interruption: AbortSignal;
  monotonicMs(): number;
  sleep(delayMs: number): Promise<void>;
  progress(line: string): void;
};

export type RunEnd = {
  /** The GameDay as it was last read. */
  readonly gameDay: GameDay;
  /** Why there is no verdict. */
  readonly problem?: string;
};

/** The console uses this label to find the other kept runs of the same file or workload. */
const RUN_OF_LABEL = 'skein.io/run-of';
const POLL_MS = 1000;
/** How long to wait for the controller's first status, and for its verdict after an abort. */
const CONTROLLER_MS = 60_000;
/**
 * How long the API may be unreachable, in addition to the duration of the longest fault, which may
 * itself be the cause.
 */
const SILENCE_MS = 120_000;
/** Leaves room for the suffixes of the run and of its experiments. */
const NAME_LENGTH_MAX = 40;

/** Rejects with an ApiError if the API would not create the GameDay. */
export async function dryRun(api: ApiClient, gameDay: GameDay): Promise<void> {
  const path = `${collectionOf(gameDay)}?dryRun=All&fieldValidation=Strict`;
  await api.create(path, withOwnName(gameDay)).catch((error: unknown) => {
    // Admission's error message may contain the kubectl command with which a namespace opts in.
    if (isRefusal(error, 'Forbidden')) throw withPasteableAdvice(error);
    if (!isRefusal(error, 'NotFound') || error.message.startsWith('namespaces ')) throw error;
    const problem = 'the cluster has no kind GameDay; it comes with feature level 4 (skein status)';
    throw new SkeinError('version-unsupported', problem, { cause: error });
  });
}

/** Creates the GameDay and follows it. Rejects only with the API's refusal to create it. */
export async function runGameDay(components: RunComponents, manifest: GameDay): Promise<RunEnd> {
  const gameDay = withOwnName(manifest);
  const { namespace, name } = gameDay.metadata;
  try {
    await components.api.create(`${collectionOf(gameDay)}?fieldValidation=Strict`, gameDay);
  } catch (error) {
    // If the response was lost, the GameDay may exist anyway. The first read will show that.
    if (!isRefusal(error, 'AlreadyExists') && !hasCode(error, 'peer-unreachable')) throw error;
  }
  components.progress(`Started GameDay ${namespace}/${name}. Ctrl-C ends it and its faults.`);
  return follow(components, gameDay);
}

/** Deletes the GameDay, which ends its fault if one is left. Says how to do that if it fails. */
export async function removeGameDay(
  { api, progress }: Pick<RunComponents, 'api' | 'progress'>,
  gameDay: GameDay,
): Promise<void> {
  const { namespace, name } = gameDay.metadata;
  await api.delete(pathOf(gameDay)).catch((error: unknown) => {
    if (isRefusal(error, 'NotFound')) return;
    progress(`The GameDay was not deleted: ${messageOf(error)}`);
    progress(pasteableKubectl(`Delete it with: kubectl -n ${namespace} delete gameday ${name}`));
  });
}

async function follow(components: RunComponents, created: GameDay): Promise<RunEnd> {
  const { api, interruption, monotonicMs, sleep, progress } = components;
  const startedAtMs = monotonicMs();
  let gameDay = created;
  let silentSinceMs: number | undefined;
  let abortedAtMs: number | undefined;
  for (; ; await sleep(POLL_MS)) {
    try {
      if (interruption.aborted && abortedAtMs === undefined) {
        await abort(api, gameDay);
        abortedAtMs = monotonicMs();
      }
      const seen = await api.get<GameDay>(pathOf(gameDay));
      for (const line of progressLines(gameDay.status, seen.status)) progress(line);
      gameDay = seen;
      silentSinceMs = undefined;
    } catch (error) {
      if (isRefusal(error, 'NotFound')) {
        const orLost = gameDay === created ? ', or never created' : '';
        return { gameDay, problem: `the GameDay was deleted${orLost}` };
      }
      if (!hasCode(error, 'peer-unreachable')) return { gameDay, problem: messageOf(error) };
      if (silentSinceMs === undefined) progress(`Waiting, since ${error.message}`);
      silentSinceMs ??= monotonicMs();
      if (monotonicMs() - silentSinceMs < longestFaultMs(gameDay) + SILENCE_MS) continue;
      return { gameDay, problem: error.message };
    }
    if (gameDay.status?.phase === 'Finished') return { gameDay };
    const waitsSinceMs = abortedAtMs ?? (gameDay.status ? Infinity : startedAtMs);
    if (monotonicMs() - waitsSinceMs > CONTROLLER_MS) {
      const silence = `the chaos controller has not answered for ${CONTROLLER_MS / 1000} s`;
      return { gameDay, problem: `${silence}; see skein why` };
    }
  }
}

/**
 * Aborts by annotation, which keeps the status for the report. A user who may not patch the GameDay
 * may still be allowed to delete it.
 */
async function abort(api: ApiClient, gameDay: GameDay): Promise<void> {
  const annotations = { [ABORT_ANNOTATION]: 'skein chaos was interrupted' };
  await api.patch(pathOf(gameDay), { metadata: { annotations } }).catch((error: unknown) => {
    if (!isRefusal(error, 'Forbidden')) throw error;
    return api.delete(pathOf(gameDay));
  });
}

/** The name is chosen here, not by `generateName`, so that a repeated request starts no second run. */
function withOwnName(gameDay: GameDay): GameDay {
  const prefix = gameDay.metadata.name.slice(0, NAME_LENGTH_MAX).replace(/[-.]+$/, '');
  const name = `${prefix}-${randomBytes(3).toString('hex')}`;
  const labels = { [RUN_OF_LABEL]: prefix, ...gameDay.metadata.labels };
  return { ...gameDay, metadata: { ...gameDay.metadata, name, labels } };
}

function longestFaultMs({ spec }: GameDay): number {
  return Math.max(...spec.faults.map(({ spec }) => chaosDurationMs(`${spec['duration']}`) ?? 0));
}

function collectionOf({ metadata }: GameDay): string {
  return `/apis/skein.io/v1/namespaces/${encodeURIComponent(metadata.namespace ?? '')}/gamedays`;
}

const pathOf = (gameDay: GameDay): string => `${collectionOf(gameDay)}/${gameDay.metadata.name}`;

/**
 * Starts the thread of mesh and consensus (consensus-worker.ts), and provides both to this thread.
 */

import { MessageChannel } from 'node:worker_threads';
import type { LocalMachine } from '../consensus/relay/machine-server.ts';
import {
  type StartedConsensus,
  startRelayedConsensus,
} from '../consensus/relay/relayed-consensus.ts';
import { releaseMemory } from '../host/release-memory.ts';
import { systemClock as clock } from '../lib/clock.ts';
import { messageOf, SkeinError, toSkeinError } from '../lib/errors.ts';
import { createBeatTable } from '../lib/event-loop/loop-beats.ts';
import { ThreadCalls } from '../lib/event-loop/thread-calls.ts';
import { threadPort } from '../lib/event-loop/thread-port.ts';
import { startWorker } from '../lib/event-loop/worker-thread.ts';
import type { Family } from '../lib/instruments.ts';
import type { Logger, LogLevel } from '../lib/logger.ts';
import type { Sightings } from '../membership/integrity/refused-peers.ts';
import { type MeshSelf, RelayedMesh } from '../mesh/relay/relayed-mesh.ts';
import type { ConsensusStart, MeshStart, Places, WorkerData } from './consensus-worker.ts';

export type ConsensusThreadOptions = {
  readonly log: Logger;
  /** Settings of the thread's own logger: a logger cannot be passed to it. */
  readonly logLevel: LogLevel;
  readonly logBindings?: object;
};

export interface ConsensusThread {
  /**
   * Resolves with the reason when the thread has failed or ended unexpectedly. The process must end
   * then.
   */
  readonly failed: Promise<unknown>;
  /** The table by which the event loops of both threads watch each other. */
  readonly beats: SharedArrayBuffer;
  startMesh(settings: MeshStart): Promise<RelayedMesh>;
  /**
   * Joins the Raft group; the mesh must be running. Rejects with data-damaged if the log is
   * corrupt.
   */
  startConsensus(
    mesh: RelayedMesh,
    stateMachine: LocalMachine,
    settings: ConsensusStart & { readonly isLevelHeld?: () => boolean },
  ): Promise<StartedConsensus>;
  /**
   * Calls `listener` whenever the peers that the consensus thread refuses change, and at once if
   * there are any.
   */
  followSightings(listener: (sightings: Sightings) => void): void;
  /** Updates the members' zones, and which of them may lead. */
  tellPlaces(places: Places): void;
  /**
   * Says whether this node knows of a reason why it should not lead. That takes effect before any
   * verdict on its Node, which a broken leader may be unable to commit.
   */
  tellOwnUnfitness(isUnfit: boolean): void;
  /** Updates the keys for witnesses; see `WitnessKeys`. */
  tellWitnessKeys(keys: readonly Uint8Array[]): void;
  /** Reads the consensus thread's metrics. */
  metrics(): Promise<readonly Family[]>;
  /** Shrinks the heaps of both threads. Never rejects. */
  releaseHeaps(): Promise<void>;
  /** Stops the thread; consensus and mesh must be stopped, or not started. */
  stop(): Promise<void>;
}

/**
 * Starts the thread. It loads its code in parallel with this one: the earlier it is started, the
 * sooner a node is up.
 */
export function startConsensusThread(options: ConsensusThreadOptions): ConsensusThread {
  const { log, logLevel, logBindings = {} } = options;
  const { port1, port2 } = new MessageChannel();
  const beats = createBeatTable();
  const data: WorkerData = { port: port2, beats, log: { level: logLevel, bindings: logBindings } };
  const calls = new ThreadCalls(threadPort(port1), (error, method) => {
    log.error({ method, error }, 'a message of the consensus thread could not be handled');
  });
  const failed = Promise.withResolvers<unknown>();
  const onFailure = (error: unknown) => {
    // Pending calls, above all that of the start, reject with the reason.
    calls.end(new SkeinError('remote-failed', `the consensus thread failed: ${messageOf(error)}`));
    failed.resolve(error);
  };
  const worker = startWorker(
    new URL('./consensus-worker.ts', import.meta.url),
    { name: 'consensus', workerData: data, transferList: [port2] },
    { onFailure },
  );
  calls.listen('fatal', ([code, message, retryable]) => {
    const text = String(message);
    failed.resolve(
      typeof code === 'string' ? toSkeinError(code, text, retryable === true) : new Error(text),
    );
  });
  return {
    failed: failed.promise,
    beats,
    startMesh: async (settings) => {
      const self = (await calls.call('start.mesh', [settings])) as MeshSelf;
      return new RelayedMesh(calls, log, self);
    },
    startConsensus: (mesh, stateMachine, { isLevelHeld = () => false, ...settings }) => {
      calls.serve('level.held', isLevelHeld);
      const onError = (error: unknown) => log.error({ error }, 'a leadership listener threw');
      return startRelayedConsensus({ nodeId: mesh.self, calls, stateMachine, clock, onError }, () =>
        calls.call('start.consensus', [settings]),
      );
    },
    followSightings: collectSightings(calls),
    tellPlaces: (places) => calls.tell('places', places),
    tellOwnUnfitness: (isUnfit) => calls.tell('own-unfitness', isUnfit),
    tellWitnessKeys: (keys) => calls.tell('witness-keys', keys),
    metrics: async () => (await calls.call('metrics', [])) as Family[],
    releaseHeaps: () => {
      calls.tell('memory.release');
      return releaseMemory({ clock, log });
    },
    stop: async () => {
      calls.end();
      await worker.stop();
    },
  };
}

/**
 * Collects the refused peers from the start of the thread, because peers connect before the store
 * exists, and so before there is a listener.
 */
function collectSightings(calls: ThreadCalls): ConsensusThread['followSightings'] {
  const olderCopies = new Map<string, number>();
  let diverged: readonly string[] = [];
  let listener: ((sightings: Sightings) => void) | undefined;
  const tell = () => listener?.({ olderCopies: [...olderCopies], diverged });
  calls.listen('mesh.older-copy', ([peer, start]) => {
    olderCopies.set(peer as string, start as number);
    tell();
  });
  calls.listen('diverged', ([peers]) => {
    diverged = peers as readonly string[];
    tell();
  });
  return (given) => {
    listener = given;
    if (olderCopies.size + diverged.length > 0) tell();
  };
}

/**
 * Follows the directory of manifests and says which static pods this node is to run. A file that makes no sense is reported by name
 * and holds up no other.
 */

import type { FSWatcher } from 'node:fs';
import type { ActorContext, Behaviour } from '../../../../src/actors/types.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { isoSeconds } from '../../../cluster/common/times.ts';
import type { EventRecorder } from '../common/events.ts';
import type { Pod } from '../kinds.ts';
import { type ManifestFile, readManifests, watchManifests } from './directory.ts';
import { nameKey } from './identity.ts';
import { readManifest } from './manifest.ts';

export type StaticMessage =
  | { readonly kind: 'look' }
  | { readonly kind: 'looked'; readonly files: readonly ManifestFile[] }
  | { readonly kind: 'unreadable'; readonly message: string };

export type StaticDeps = {
  readonly path: string;
  readonly nodeName: string;
  readonly events: EventRecorder;
  /** Told after every look; undefined while the directory cannot be read, which ends no pod. */
  readonly tell: (pods: readonly Pod[] | undefined) => void;
};

/** Editors write a file in several steps: what happens within this time is one change. */
const GATHER_MS = 100;
/** The safety net under the watch. */
const LOOK_MS = 20_000;

/** The behaviour of the actor. */
export function staticPodsBehaviour(deps: StaticDeps): Behaviour<StaticMessage, StaticPods> {
  return {
    mailbox: { capacity: 16, onFull: ({ kind }) => ({ coalesce: kind }) },
    init(context) {
      context.self.tell({ kind: 'look' });
      return new StaticPods(deps, context);
    },
    receive(pods, message) {
      pods.handle(message);
      return pods;
    },
    dispose: (pods) => pods.dispose(),
  };
}

/** What was made of a file: the pod it last made, and what is wrong with it now. */
type Known = {
  readonly text: string | undefined;
  readonly pod: Pod | undefined;
  readonly problem?: string;
};

class StaticPods {
  readonly #deps: StaticDeps;
  readonly #context: ActorContext<StaticMessage>;
  /** By path. */
  #known = new Map<string, Known>();
  /** What was complained about already, by path. */
  #problems = new Map<string, string>();
  #watcher: FSWatcher | undefined;

  constructor(deps: StaticDeps, context: ActorContext<StaticMessage>) {
    this.#deps = deps;
    this.#context = context;
  }

  dispose(): void {
    this.#watcher?.close();
  }

  handle(message: StaticMessage): void {
    switch (message.kind) {
      case 'look':
        this.#look();
        break;
      case 'looked':
        this.#deps.tell(this.#podsOf(message.files));
        break;
      case 'unreadable':
        this.#complain(new Map([[this.#deps.path, message.message]]));
        this.#deps.tell(undefined);
        break;
    }
  }

  #look(): void {
    const { path } = this.#deps;
    // Watched anew each time, before it is read: the directory may be another one by now.
    this.#watcher?.close();
    this.#watcher = watchManifests(path, () => {
      this.#context.startTimer('look', GATHER_MS, { kind: 'look' });
    });
    this.#context.startTimer('look', LOOK_MS, { kind: 'look' });
    this.#context.pipe(
      () => readManifests(path),
      (files) => ({ kind: 'looked', files }),
      (error) => ({ kind: 'unreadable', message: messageOf(error) }),
    );
  }

  #podsOf(files: readonly ManifestFile[]): readonly Pod[] {
    const known = new Map<string, Known>();
    const problems = new Map<string, string>();
    const pods = new Map<string, Pod>();
    for (const file of files) {
      const { path } = file;
      const read = this.#read(file, this.#known.get(path));
      known.set(path, read);
      const { pod, problem } = read;
      if (problem !== undefined) problems.set(path, problem);
      if (pod === undefined) continue;
      const key = nameKey(pod);
      if (pods.has(key)) problems.set(path, `another file has a pod of the same name, ${key}`);
      else pods.set(key, pod);
    }
    this.#known = known;
    this.#complain(problems);
    return [...pods.values()];
  }

  /** A file that is being edited, or was spoilt, leaves the pod it made as it is. */
  #read(file: ManifestFile, before: Known | undefined): Known {
    const old = before?.pod;
    if ('problem' in file) return { text: undefined, pod: old, problem: file.problem };
    const { path, text } = file;
    if (before?.text === text) return before;
    const seenAt = isoSeconds(this.#context.clock.nowMs());
    const read = readManifest(text, { path, nodeName: this.#deps.nodeName, seenAt });
    if (read.kind === 'invalid') return { text, pod: old, problem: read.message };
    // The time of the first look is kept while the pod stays the same.
    return { text, pod: old?.metadata.uid === read.pod.metadata.uid ? old : read.pod };
  }

  /** Says once what is wrong with each file. */
  #complain(problems: Map<string, string>): void {
    const { nodeName, events } = this.#deps;
    for (const [path, problem] of problems) {
      if (this.#problems.get(path) === problem) continue;
      const message = `Can't process manifest file ${path}: ${problem}`;
      this.#context.log.warn({ path, problem }, 'a manifest of a static pod is not used');
      const subject = {
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name: nodeName, uid: nodeName },
      };
      events.record(subject, { type: 'Warning', reason: 'FailedValidation', message });
    }
    this.#problems = problems;
  }
}

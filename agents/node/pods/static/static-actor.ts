/**
 * The kubelet's file source: watches the manifests and reports the desired static pods. An invalid
 * file is reported and does not affect the others.
 */

import type { FSWatcher } from 'node:fs';
import type { ActorContext, Behaviour } from '../../../../src/actors/types.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { EventRecorder } from '../common/events.ts';
import { nameKey } from '../common/static-pods.ts';
import { type ManifestFile, readManifests, watchManifests } from './directory.ts';
import { readManifest } from './manifest.ts';

export type StaticMessage =
  | { readonly kind: 'scan' }
  | { readonly kind: 'scanned'; readonly files: readonly ManifestFile[] }
  | { readonly kind: 'unreadable'; readonly message: string };

export type StaticDeps = {
  readonly path: string;
  readonly nodeName: string;
  readonly events: EventRecorder;
  /** Called after every scan; with undefined if the directory is unreadable, which stops no pod. */
  readonly tell: (pods: readonly Pod[] | undefined) => void;
};

/** Editors write a file in several steps. */
const DEBOUNCE_MS = 100;
/** The kubelet's fileCheckFrequency, in case the watch misses a change. */
const SCAN_PERIOD_MS = 20_000;

export function staticPodsBehaviour(deps: StaticDeps): Behaviour<StaticMessage, StaticPods> {
  return {
    mailbox: { capacity: 16, onFull: ({ kind }) => ({ coalesce: kind }) },
    init(context) {
      context.self.tell({ kind: 'scan' });
      return new StaticPods(deps, context);
    },
    receive(pods, message) {
      pods.handle(message);
      return pods;
    },
    dispose: (pods) => pods.dispose(),
  };
}

/** A file's last valid pod and its current error. */
type CachedManifest = {
  readonly text: string | undefined;
  readonly pod: Pod | undefined;
  readonly problem?: string;
};

class StaticPods {
  readonly #deps: StaticDeps;
  readonly #context: ActorContext<StaticMessage>;
  /** By path. */
  #known = new Map<string, CachedManifest>();
  /** The errors already reported, by path. */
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
      case 'scan':
        this.#scan();
        break;
      case 'scanned':
        this.#deps.tell(this.#podsOf(message.files));
        break;
      case 'unreadable':
        this.#reportProblems(new Map([[this.#deps.path, message.message]]));
        this.#deps.tell(undefined);
        break;
    }
  }

  #scan(): void {
    const { path } = this.#deps;
    // The watch is renewed before each read: the directory may have been replaced.
    this.#watcher?.close();
    this.#watcher = watchManifests(path, () => {
      this.#context.startTimer('scan', DEBOUNCE_MS, { kind: 'scan' });
    });
    this.#context.startTimer('scan', SCAN_PERIOD_MS, { kind: 'scan' });
    this.#context.pipe(
      () => readManifests(path),
      (files) => ({ kind: 'scanned', files }),
      (error) => ({ kind: 'unreadable', message: messageOf(error) }),
    );
  }

  #podsOf(files: readonly ManifestFile[]): readonly Pod[] {
    const known = new Map<string, CachedManifest>();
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
    this.#reportProblems(problems);
    return [...pods.values()];
  }

  /** An invalid file keeps its last valid pod running. */
  #read(file: ManifestFile, before: CachedManifest | undefined): CachedManifest {
    const old = before?.pod;
    if ('problem' in file) return { text: undefined, pod: old, problem: file.problem };
    const { path, text } = file;
    if (before?.text === text) return before;
    const seenAt = isoSeconds(this.#context.clock.nowMs());
    const read = readManifest(text, { path, nodeName: this.#deps.nodeName, seenAt });
    if (read.kind === 'invalid') return { text, pod: old, problem: read.message };
    const { fieldWarnings: warnings } = read;
    if (warnings.length > 0)
      this.#context.log.warn({ path, warnings }, 'static pod manifest has warnings');
    // kubernetes.io/config.seen is kept while the uid is unchanged.
    const pod = old?.metadata.uid === read.pod.metadata.uid ? old : read.pod;
    return {
      text,
      pod,
      ...(read.warning && { problem: `${read.warning}; the pod runs without that` }),
    };
  }

  /** Reports each error once, in the log and as a Node event. */
  #reportProblems(problems: Map<string, string>): void {
    const { nodeName, events } = this.#deps;
    for (const [path, problem] of problems) {
      if (this.#problems.get(path) === problem) continue;
      const message = `Can't process manifest file ${path}: ${problem}`;
      this.#context.log.warn({ path, problem }, 'invalid static pod manifest');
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

/** The form of a release note in `skein upgrade --check`. */

import type { KubeObject } from '../../../../resources/types.ts';
import type { Cluster, ListName } from './cluster.ts';

/** A pure function of the cluster, with the lists that have to be read for it. */
export type Question<Answer> = {
  readonly lists: readonly ListName[];
  readonly ask: (cluster: Cluster<ListName>) => Answer;
};

export type Note = {
  /** The name in the marker `<!-- check: <id> -->` of docs/operate/release-notes.md. */
  readonly id: string;
  /** The anchor of the heading under which that page has the note. */
  readonly section: string;
  /** For a note that the cluster's objects decide. */
  readonly check?: {
    /** Is also printed without any objects, if those could not be read. */
    readonly change: string;
    /** Names the objects or machines to which the note applies. */
    readonly find: Question<readonly string[]>;
    readonly action: string;
  };
  /** For a note, or the part of a note, that the cluster's objects do not decide. */
  readonly byHand?: {
    readonly reason: keyof typeof REASONS;
    readonly text: string;
    /** False if the cluster does not use what the note is about. Default: always true. */
    readonly when?: Question<boolean>;
  };
};

/** Why the command cannot decide a note. */
export const REASONS = {
  machines: 'the API does not show the settings and files of the machines',
  clients: 'the cluster does not know your scripts and programs',
  sources: 'this command does not read your manifests and charts',
  plans: 'it depends on what you intend',
  unchecked: 'this command has no check for it',
} as const;

/** The type of `ask` allows it to use only the lists that are named. */
export function reading<const Name extends ListName, Answer>(
  lists: readonly Name[],
  ask: (cluster: Cluster<NoInfer<Name>>) => Answer,
): Question<Answer> {
  return { lists, ask };
}

/** Asks whether the cluster has an object in any of the lists. */
export function hasAny(...lists: readonly ListName[]): Question<boolean> {
  return { lists, ask: (cluster) => lists.some((name) => cluster[name].length > 0) };
}

/** Returns a text such as `Deployment shop/web (detail)`. */
export function nameOf({ kind, metadata }: KubeObject, detail?: string): string {
  const name = metadata.namespace ? `${metadata.namespace}/${metadata.name}` : metadata.name;
  return detail === undefined ? `${kind} ${name}` : `${kind} ${name} (${detail})`;
}

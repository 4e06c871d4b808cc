/** What a feature adds to the console: the export `views` of its console/views.ts. */

import type { ComponentType } from 'preact';
import type { KubeObject, ObjectRef } from './api/types.ts';
import type { IconName } from './ui/icon.tsx';

/** A page that is neither the table of a kind nor the page of an object. */
export type PageEntry = {
  /** The page's name in the URL. */
  readonly name: string;
  readonly View: ComponentType;
  /** Present for the pages that the navigation and the palette offer. */
  readonly link?: { readonly label: string; readonly icon: IconName };
  /** A hook that says whether to offer the page to this user. Default: always. */
  useIsOffered?(): boolean;
};

/** A section that a feature adds to the Summary tab of some objects. */
export type SummaryPart = {
  /** Whether to show the section for this object. `kind` includes the group: `Site.skein.io`. */
  isFor(kind: string, object: KubeObject): boolean;
  /** Above or below the facts and labels. */
  readonly place: 'above' | 'below';
  readonly View: ComponentType<{ readonly object: KubeObject }>;
};

/**
 * A tab that a feature adds to the page of some objects. It is shown even if the object does not
 * exist.
 */
export type TabEntry = {
  /** The tab's name in the URL. */
  readonly id: string;
  readonly label: string;
  /** Whether objects of this kind get the tab. `kind` includes the group: `Job.batch`. */
  isFor(kind: string): boolean;
  readonly View: ComponentType<{ readonly subject: ObjectRef }>;
};

export type FeatureViews = {
  readonly pages: readonly PageEntry[];
  readonly summaries: readonly SummaryPart[];
  /** Default none. */
  readonly tabs?: readonly TabEntry[];
};

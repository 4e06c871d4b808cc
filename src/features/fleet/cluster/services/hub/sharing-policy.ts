/** Which sites export and import the Services of a namespace, by its annotations at the hub. Pure. */

import { matchesSelector, parseLabelSelector } from '../../../../../resources/common/labels.ts';
import type { Labels } from '../../../kinds/messages.ts';

export type SharingPolicy = {
  mayExport(site: Labels): boolean;
  mayImport(site: Labels): boolean;
  /** A message for each malformed annotation. Such an annotation selects no site. */
  readonly problems: readonly string[];
};

/**
 * Selects the sites that may export from the namespace. The default is `none`, because a stolen
 * site could otherwise export any Service name and receive its traffic.
 */
export const EXPORTING_SITES = 'skein.io/exporting-sites';
/** Selects the sites that may import from the namespace. The default is `all`. */
export const IMPORTING_SITES = 'skein.io/importing-sites';

/** Each annotation is `all`, `none` or a label selector of Sites. */
export function sharingPolicyOf(annotations: Labels = {}): SharingPolicy {
  const problems: string[] = [];
  const read = (annotation: string, fallback: string): ((site: Labels) => boolean) => {
    const text = (annotations[annotation] ?? fallback).trim();
    if (text === 'all' || text === 'none') return () => text === 'all';
    const parsed = parseLabelSelector(text);
    if (parsed.kind === 'ok' && text !== '')
      return (site) => matchesSelector(parsed.selector, site);
    const why = parsed.kind === 'ok' ? 'it is empty' : parsed.message;
    problems.push(
      `${annotation} selects no site: ${why}. Set it to all, none or a label selector such as region=north.`,
    );
    return () => false;
  };
  return {
    mayExport: read(EXPORTING_SITES, 'none'),
    mayImport: read(IMPORTING_SITES, 'all'),
    problems,
  };
}

/** What a site is told of an export that the policy does not admit. */
export function refusalIn(namespace: string): string {
  return `The hub does not let this site export from this namespace, so only this site sees the name. At the hub, create the namespace if need be and run "kubectl annotate namespace ${namespace} --overwrite ${EXPORTING_SITES}=all", or give a selector of Sites in place of "all".`;
}

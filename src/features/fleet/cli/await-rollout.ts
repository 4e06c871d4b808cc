/** `--wait`: prints the progress of a roll-out until every site that can take part has done so. */

import { setTimeout as delay } from 'node:timers/promises';
import { escapeControls, say, sayAside } from '../../../cli/output.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import { REMOVAL_HELD } from '../../../resources/common/removal.ts';
import { WITNESS_NOT_UPGRADED } from '../../maintenance/index.ts';
import {
  type Bundle,
  type BundleStatus,
  SITE_COUNTS,
  type SiteCounts,
  sourceOf,
} from '../kinds/bundle.ts';
import { revisionName } from '../kinds/bundle-revision.ts';
import type { BundleApi } from './bundle-api.ts';
import { messageOfCondition } from './describe-status.ts';
import type { WaitFlags } from './rollout-flags.ts';

const POLL_MS = 1000;
const TIMEOUT_SECONDS = 3600;
/** A hub writes a Bundle's status at once. A cluster that has not after this long is no hub. */
const ANSWER_MS = 60_000;
/**
 * Confirming a removal does not raise the Bundle's generation, so a status that looks current may
 * still show the hold that was just confirmed. A hold is ignored for this long after the start.
 */
const CONFIRMATION_MS = 10_000;

/** Rejects if the roll-out or a site fails, if it is paused, held or replaced, and after the timeout. */
export async function awaitRollout(
  api: BundleApi,
  written: Bundle,
  { timeout = TIMEOUT_SECONDS }: WaitFlags,
): Promise<void> {
  const revisionOf = ({ spec }: Bundle) => revisionName(sourceOf(api.name, spec));
  const revision = revisionOf(written);
  const startMs = performance.now();
  let shown = '';
  const show = (line: string): void => {
    if (line !== shown) sayAside(escapeControls(line));
    shown = line;
  };
  do {
    await delay(POLL_MS);
    const bundle = await api.find().catch((error: Error) => error);
    if (bundle instanceof Error) {
      show(`still waiting: ${messageOf(bundle)}`);
      continue;
    }
    if (bundle === undefined || revisionOf(bundle) !== revision)
      throw failure(`somebody has deleted Bundle ${api.name}, or given it another revision`);
    const { status, metadata } = bundle;
    if (status === undefined && performance.now() - startMs > ANSWER_MS)
      throw failure('this cluster is no hub; "skein fleet token" makes it one');
    if (status === undefined || status.observedGeneration !== metadata.generation) continue;
    const isHeld = status.conditions?.[0]?.reason === REMOVAL_HELD;
    if (isHeld && performance.now() - startMs < CONFIRMATION_MS) continue;
    if (hasSucceeded(status)) {
      if (bundle.spec.content.packages?.length) await warnOfWitnesses(api);
      return say(`${revision}: ${describeCounts(status)}`);
    }
    show(
      `${status.waveProgress ? `wave ${status.waveProgress}` : 'all sites'}: ${describeCounts(status)} (${status.conditions?.[0]?.reason})`,
    );
  } while (performance.now() - startMs < timeout * 1000);
  throw new SkeinError(
    'deadline-exceeded',
    `the roll-out goes on after ${timeout} s; see "skein fleet status bundle/${api.name}"`,
  );
}

/**
 * Warns about each site whose upgrade did not include a witness node. Never rejects, because the
 * roll-out has already succeeded.
 */
async function warnOfWitnesses(api: BundleApi): Promise<void> {
  const warn = (text: string) => sayAside(escapeControls(`warning: ${text}`));
  const sites = await api.sites().catch((error: unknown) => {
    warn(`it is unknown whether a site has left its witness out: ${messageOf(error)}`);
    return [];
  });
  for (const { metadata, status } of sites) {
    const report = status?.bundles?.find(({ name }) => name === api.name);
    if (report?.reason === WITNESS_NOT_UPGRADED)
      warn(`site ${metadata.name} has left a witness out: ${report.message}`);
  }
}

/** Returns false while the roll-out is in progress. Throws if it has failed or cannot continue. */
function hasSucceeded({ phase, sites, conditions: [healthy] = [] }: BundleStatus): boolean {
  if (healthy === undefined) return false;
  const { status, reason } = healthy;
  const isOver = phase !== 'Progressing' && !sites?.updating;
  if (
    ['InvalidSpec', 'NoSites', 'Paused', 'Failed', REMOVAL_HELD].includes(reason) ||
    (isOver && status === 'False')
  )
    throw failure(messageOfCondition(healthy));
  return isOver && Boolean(sites?.ready);
}

function describeCounts({ sites, progress }: BundleStatus): string {
  const others = (Object.keys(SITE_COUNTS.entries) as (keyof SiteCounts)[]).filter(
    (name) => name !== 'selected' && name !== 'ready' && sites?.[name],
  );
  return [`${progress} sites ready`, ...others.map((name) => `${sites?.[name]} ${name}`)].join(
    ', ',
  );
}

/** Escapes control characters, because the text may come from a site. */
const failure = (text: string): SkeinError => new SkeinError('remote-failed', escapeControls(text));

/** Applies the folders of a commit to this cluster, with the code that applies a Bundle at a site. */

import type { Located } from '../../../../../agents/common/manifests/applications.ts';
import type { DeployOptions } from '../../../../../agents/common/manifests/deployment.ts';
import {
  inApplyOrder,
  type ManifestObject,
  OBJECTS_MAX,
} from '../../../../../agents/common/manifests/documents.ts';
import { withUnread } from '../../../../../agents/common/manifests/read/review.ts';
import { isTransient } from '../../../../client/errors.ts';
import type { Trouble } from '../../../../extension/releases/health.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { applyTrouble, partsBySite, ReleaseObjects, render } from '../../../fleet/index.ts';
import type { Folder } from '../folder-store.ts';
import type { Delivered, Delivery, DeliveryComponents, Rehearsal } from './delivery.ts';
import { REPOSITORIES_PREFIX } from './dependencies.ts';

/**
 * The site that this cluster counts as, for placeholders and overlays. Rancher Fleet also calls its
 * own cluster `local`.
 */
const SITE = { name: 'local', labels: {} };
/** The size limit of all rendered objects as JSON, which the leader keeps in memory. */
const RENDERED_CHARACTERS_MAX = 16 * 1024 * 1024;
const CORRECT = 'push a corrected commit';
/** Remedies by reason. They replace the remedies of the site's code, which refer to a hub. */
const REMEDIES: Readonly<Record<string, string>> = {
  Forbidden: 'allow it, or push a corrected commit',
  ApplyFailed: CORRECT,
  NotApplicable: CORRECT,
  ObjectFailed: CORRECT,
};

/** Returns the trouble if a folder cannot be rendered. Rejects if the parser is busy. */
export async function objectDelivery(
  components: DeliveryComponents,
  folders: readonly Folder[],
): Promise<Delivery | Trouble> {
  const invalid = (message: string): Trouble => ({ reason: 'Invalid', message, remedy: CORRECT });
  const objects: Located[] = [];
  const namespaces = new Set<string>();
  const warnings: string[] = [];
  for (const folder of folders) {
    try {
      const rendered = await renderFolder(components, folder);
      for (const object of withUnread(rendered.objects, folder.warnings))
        objects.push({ ...object, folder: folder.path });
      warnings.push(...folder.warnings);
      if (rendered.objects.length === 0)
        warnings.push(
          `${folder.path} is not applied, since an overlay skips the site ${SITE.name}`,
        );
      if (rendered.namespace !== undefined) namespaces.add(rendered.namespace);
    } catch (error) {
      if (isTransient(error)) throw error;
      return invalid(`${folder.path}: ${messageOf(error)}`);
    }
    const size = objects.reduce((sum, { json }) => sum + json.length, 0);
    if (objects.length > OBJECTS_MAX || size > RENDERED_CHARACTERS_MAX)
      return invalid(`it has more than ${OBJECTS_MAX} objects or ${RENDERED_CHARACTERS_MAX} bytes`);
  }
  if (objects.length === 0) return invalid(`every folder skips the site ${SITE.name}`);
  const release = new ReleaseObjects(
    { ...components, ...components.grant },
    { objects: inApplyOrder(objects), flaw: undefined },
    [...namespaces],
  );
  return new ObjectDelivery(release, `${REPOSITORIES_PREFIX}${components.owner.name}`, warnings);
}

async function renderFolder(
  { grant: { objectApi, isAdministrator }, timeBudget }: DeliveryComponents,
  { name, spec }: Folder,
): Promise<{
  readonly objects: readonly ManifestObject[];
  readonly namespace?: string | undefined;
}> {
  const { overlay, values, content } = partsBySite(spec)(SITE);
  if (overlay?.skip) return { objects: [] };
  const release = {
    replicas: spec.divide?.workloads ?? [],
    deadlineSeconds: spec.rollout.deadlineSeconds,
    keepFailed: spec.rollout.onFailure === 'Stop',
  };
  const source = {
    bundle: name,
    release,
    content,
    inputs: { site: SITE, values },
    isAdministrator,
  };
  const { objects, flaw } = await render(source, objectApi, timeBudget);
  if (flaw !== undefined) throw new Error(flaw);
  return { objects, namespace: content.namespace };
}

class ObjectDelivery implements Delivery {
  /** Old pods may need their ConfigMaps until the new ones serve. */
  readonly prunesAtOnce = false;
  readonly verb = 'patch';
  readonly #release: ReleaseObjects;
  /**
   * The key of the GitRepository itself. It is left out of the health check, or a repository whose
   * commit contains it would wait for itself.
   */
  readonly #ownKey: string;
  readonly #warnings: readonly string[];
  #count = 0;
  #wasReady = false;

  constructor(release: ReleaseObjects, ownKey: string, warnings: readonly string[]) {
    this.#warnings = warnings;
    this.#release = release;
    this.#ownKey = ownKey;
  }

  get warnings(): readonly string[] {
    return [...this.#warnings, ...this.#release.warnings];
  }

  byKey(): Promise<Map<string, ManifestObject>> {
    return this.#release.byKey();
  }

  concerns(key: string): boolean {
    return this.#release.concerns(key);
  }

  describe(): string {
    return this.#count === 1 ? 'its object is ready' : `all ${this.#count} objects are ready`;
  }

  async rehearse(removed: readonly string[], signal: AbortSignal): Promise<Rehearsal> {
    return { trouble: reworded(await this.#release.rehearse(removed, signal)) };
  }

  /** Runs failed Jobs and charts again, since the new commit may have fixed the cause. */
  async prepare(before: readonly string[], commit: string, signal: AbortSignal): Promise<void> {
    await this.#release.retryCharts(before, commit, signal);
    const uids = await this.#release.failedJobs(before);
    const trouble = uids && (await this.#release.deleteJobs(uids, signal));
    if (trouble) throw new Error(trouble.message);
  }

  async apply(signal: AbortSignal, options: DeployOptions): Promise<Delivered> {
    const result = await this.#release.apply(signal, { ...options, unawaited: this.#ownKey });
    if (!this.#wasReady) await this.#release.replaceStuckPods(signal);
    this.#count = result.keys.size;
    const isRefused = result.refusals.length > 0;
    return { ...result, trouble: reworded(applyTrouble(result)), isRefused };
  }

  async health(): Promise<Trouble | undefined> {
    const trouble = await this.#release.health(this.#ownKey);
    this.#wasReady ||= trouble === undefined;
    return reworded(trouble);
  }
}

function reworded(trouble: Trouble | undefined): Trouble | undefined {
  if (trouble === undefined) return undefined;
  const remedy = REMEDIES[trouble.reason] ?? trouble.remedy.replace(' at the site', '');
  return { ...trouble, remedy };
}

/** At a site: gets the images and packages of a revision before it is applied. */

import { hash } from 'node:crypto';
import { platformTag } from '../../../../../agents/node/pods/images/names.ts';
import { ARCHITECTURES } from '../../../../extension/package-architectures.ts';
import { ARCHITECTURE } from '../../../../lib/architecture.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { KeyedMutex } from '../../../../lib/keyed-mutex.ts';
import { parseImageName } from '../../../../resources/core/pod/image-name.ts';
import type { Artifacts, CarriedImage, CarriedPackage } from '../../kinds/artifacts.ts';
import { type HeldImage, heldImages } from '../../kinds/carried-tags.ts';
import type { Right, SiteContext } from '../common/context.ts';
import { decideRenames, idOf, keptNames } from './decide-images.ts';
import { type ArtifactsState, type Attempt, FetchJob } from './fetch-job.ts';
import { ImageKeeper } from './image-keeper.ts';
import { spreadPackage } from './package-copies.ts';
import type { ArtifactPorts, Receipt } from './ports.ts';

type Revisions = {
  /** All revisions that the site runs, may still apply, or may roll back to. */
  stored(): readonly Artifacts[];
  /** False while the content of such a revision is still being downloaded, or is damaged. */
  readonly isComplete: () => boolean;
  /** The applied revision of each Bundle. */
  applied(): readonly Artifacts[];
  /** True if the site grants the hub this right in all namespaces. */
  mayI(right: Right): Promise<boolean>;
  /** Called when the result of `obtain` may have changed. */
  onChange(): void;
};

/**
 * The right that the hub needs to point an image's original name at a carried image. That affects
 * pods in all namespaces, but whoever may patch all pods can change their images anyway.
 */
const PATCH_PODS: Right = { verb: 'patch', group: '', resource: 'pods' };
const CREATE_UPGRADES: Right = { verb: 'create', group: 'skein.io', resource: 'upgrades' };
const COPY_RETRY_MS = 5_000;

export class SiteArtifacts {
  readonly #context: SiteContext;
  readonly #ports: ArtifactPorts;
  readonly #revisions: Revisions;
  readonly #keeper: ImageKeeper;
  readonly #jobs = new Map<string, FetchJob>();
  readonly #mutex = new KeyedMutex();
  #appliedNames = '[]';

  constructor(context: SiteContext, ports: ArtifactPorts, revisions: Revisions) {
    this.#context = context;
    this.#ports = ports;
    this.#revisions = revisions;
    this.#keeper = new ImageKeeper(context, ports, {
      prefix: 'fleet',
      stored: () => revisions.stored(),
      isComplete: revisions.isComplete,
      afterRound: (absent) => this.#repair(absent),
    });
    context.onConnection(() => {
      if (context.isConnected()) for (const job of this.#jobs.values()) job.resume();
    });
  }

  /** Call this once `stored()` can list the revisions. Resolves when the context's signal fires. */
  run(): Promise<void> {
    return this.#keeper.run();
  }

  /** Call this when the stored or applied revisions may have changed. */
  changed(): void {
    this.#keeper.changed();
    const names = JSON.stringify(keptNames(this.#revisions.applied()));
    if (names !== this.#appliedNames) this.#keeper.lookAgain(0);
    this.#appliedNames = names;
    const stored = new Set(this.#revisions.stored().map(keyOf));
    for (const [key, job] of this.#jobs) {
      if (stored.has(key)) continue;
      job.cancel();
      this.#jobs.delete(key);
    }
  }

  /**
   * Starts to fetch the images and packages of a stored revision, unless that has begun already.
   * Returns the state of the fetch.
   */
  obtain(revision: Artifacts): ArtifactsState {
    if (!revision.images?.length && !revision.packages?.length) return { state: 'Ready' };
    const key = keyOf(revision);
    const job =
      this.#jobs.get(key) ??
      new FetchJob(
        this.#context,
        (attempt) => this.#fetch(revision, attempt),
        () => this.#revisions.onChange(),
      );
    this.#jobs.set(key, job);
    return job.state;
  }

  /**
   * Points the original names of `keepName` images at the images of this revision, which must have
   * been fetched and is about to be applied.
   * Rejects if the revision's package is gone, for example because another Upgrade with the same
   * package has ended and deleted it. The next `obtain` then fetches the package again.
   */
  async activate(revision: Artifacts): Promise<void> {
    for (const one of revision.packages ?? []) {
      if (!(await this.#lacks(one, this.#context.signal))) continue;
      this.#jobs.get(keyOf(revision))?.cancel();
      this.#jobs.delete(keyOf(revision));
      throw new SkeinError('prerequisite-missing', 'no replica has the package any more');
    }
    await this.#giveNames(() => keptNames([revision]));
  }

  async #architectures(): Promise<string[]> {
    const { items } = await this.#context.client.list('Node');
    return [...new Set(items.flatMap(({ status }) => status?.nodeInfo?.architecture || []))];
  }

  /**
   * True if some node needs the package for this architecture. A Node object shows only the CPU, so
   * each node's installer is asked for its package format. A node that does not answer may need any
   * format for its CPU, and so counts as needing this one.
   */
  async #isNeeded(
    architecture: CarriedPackage['architecture'],
    signal: AbortSignal,
  ): Promise<boolean> {
    for (const { metadata, status } of (await this.#context.client.list('Node')).items) {
      if (status?.nodeInfo?.architecture !== ARCHITECTURES[architecture].cpu) continue;
      const report = await this.#ports.packages.installers
        .send(metadata.name, { action: 'report' }, signal)
        .catch(() => undefined);
      if (report === undefined || report.architecture === architecture) return true;
    }
    return false;
  }

  /** True if a node needs the package, and no replica has it. */
  async #lacks({ architecture, digest }: CarriedPackage, signal: AbortSignal): Promise<boolean> {
    if (!(await this.#isNeeded(architecture, signal))) return false;
    return (await spreadPackage(this.#ports, digest, signal)).holders.length === 0;
  }

  async #fetch({ images = [], packages = [] }: Artifacts, attempt: Attempt): Promise<void> {
    const architectures = await this.#architectures();
    for (const image of images) {
      attempt.begin(`image ${image.name}`);
      await this.#checkName(image);
      for (const held of neededOf(image, architectures))
        await this.#fetchImage(held, architectures, attempt);
    }
    for (const { architecture, digest } of packages) {
      if (!(await this.#lacks({ architecture, digest }, attempt.signal))) continue;
      attempt.begin(`the package for ${architecture}`);
      await this.#require(
        CREATE_UPGRADES,
        'to install it; grant that at the site, or run "skein upgrade" there',
      );
      await this.#fromHub(attempt, (receipt) => this.#ports.packages.receive(digest, receipt));
      await spreadPackage(this.#ports, digest, attempt.signal);
    }
  }

  async #fetchImage(
    image: HeldImage,
    architectures: readonly string[],
    attempt: Attempt,
  ): Promise<void> {
    const { images } = this.#ports;
    const nodes = await images.list();
    if (!(await this.#keeper.hold(image, nodes, attempt.signal))) {
      const wanted = { id: image.id, tag: image.tag, architectures };
      await this.#fromHub(attempt, (receipt) => images.receive(wanted, receipt));
      await images.tag(wanted.id, wanted.tag, attempt.signal);
    }
    // A failed copy, as to a replica with a full disk, is retried later and does not delay the
    // revision.
    const failures = await this.#keeper.copy(image, nodes);
    if (failures.length > 0) this.#keeper.lookAgain(COPY_RETRY_MS);
  }

  /**
   * Runs one download from the hub at a time. The link is the bottleneck anyway, and the next image
   * may share layers with this one.
   */
  async #fromHub(
    { signal, tell }: Attempt,
    receive: (receipt: Receipt) => Promise<void>,
  ): Promise<void> {
    const release = await this.#mutex.take('link', signal);
    const source = this.#ports.blobsOfHub(this.#context.channels);
    await receive({ source, signal, tell }).finally(release);
  }

  /**
   * Fetches lost images again, and corrects the original names of `keepName` images on nodes that
   * were offline.
   */
  async #repair(absent: ReadonlySet<string>): Promise<void> {
    const revisions = this.#revisions;
    const architectures = absent.size > 0 ? await this.#architectures() : [];
    const lacks = (image: CarriedImage) =>
      neededOf(image, architectures).some(({ id }) => absent.has(id));
    const lacksAny = ({ images = [] }: Artifacts) => images.some(lacks);
    for (const key of revisions.stored().filter(lacksAny).map(keyOf)) {
      if (this.#jobs.get(key)?.state.state !== 'Ready') continue;
      this.#jobs.delete(key);
      revisions.onChange();
    }
    for (const revision of revisions.applied().filter(lacksAny)) this.obtain(revision);
    await this.#giveNames(() => keptNames(revisions.applied()).filter((image) => !lacks(image)));
  }

  /**
   * Points the original name of each wanted image at that image. `wanted` is evaluated again under
   * the lock, or `#repair` could use a stale list and undo what `activate` has just done.
   */
  async #giveNames(wanted: () => readonly CarriedImage[]): Promise<void> {
    if (wanted().length === 0) return;
    const release = await this.#mutex.take('names', this.#context.signal);
    try {
      for (const image of wanted()) await this.#giveName(image);
    } finally {
      release();
    }
  }

  async #giveName(image: CarriedImage): Promise<void> {
    const { images, nodeName } = this.#ports;
    const { name, variants } = image;
    const misnamed = async () => decideRenames(await images.list(), image, this.#ports.replicas());
    const all = await images.list();
    const nodes = decideRenames(all, image, this.#ports.replicas());
    // Nodes of the other architecture find their variant under its platform tag.
    const names = neededOf(image, variants ? await this.#architectures() : []).map(
      ({ id, architecture = ARCHITECTURE }) => ({
        id,
        tag: architecture === ARCHITECTURE ? name : (platformTag(name, architecture) ?? name),
      }),
    );
    const own = all.find(({ node }) => node === nodeName);
    const lacksVariant = own && names.some(({ id, tag }) => tag !== name && idOf(own, tag) !== id);
    if (nodes.length === 0 && !lacksVariant) return;
    await this.#checkName(image);
    for (const { id, tag } of names) await images.tag(id, tag, this.#context.signal);
    for (const node of nodes) if (node !== nodeName) await images.spread(name, node, !variants);
    // Check the result: a node to which no replica offers the image in time keeps its old one.
    const left = await misnamed();
    if (left.length === 0) return;
    throw new SkeinError('runtime-failed', `image ${name} has not reached ${left.join(', ')}`, {
      retryable: true,
    });
  }

  async #checkName({ name, keepName }: CarriedImage): Promise<void> {
    const parsed = parseImageName(name);
    if (parsed === undefined || (keepName && parsed.digest !== undefined)) {
      throw new SkeinError('config-invalid', 'it cannot have this name; write repository:tag');
    }
    const remedy = `to keep the image's name; grant that at the site, or do without --image`;
    if (keepName) await this.#require(PATCH_PODS, remedy);
  }

  async #require(right: Right, remedy: string): Promise<void> {
    if (await this.#revisions.mayI(right)) return;
    const text = `the hub may not ${right.verb} ${right.resource} in the whole cluster, which it needs ${remedy}`;
    throw new SkeinError('not-admitted', text);
  }
}

/**
 * Returns the image, or those of its variants that match the architectures of the site's nodes.
 * Other variants are not downloaded.
 */
function neededOf(image: CarriedImage, architectures: readonly string[]): HeldImage[] {
  return heldImages(image, 'fleet').filter(
    ({ architecture }) =>
      !architecture || architectures.length === 0 || architectures.includes(architecture),
  );
}

/**
 * The key of a revision's fetch job. Revisions with the same images share a job. Revisions with
 * packages do not, because each Upgrade deletes its package when it ends.
 */
function keyOf(revision: Artifacts): string {
  return hash(
    'sha256',
    JSON.stringify(revision.packages?.length ? revision : (revision.images ?? [])),
  );
}

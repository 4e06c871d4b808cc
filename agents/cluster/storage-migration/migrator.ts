/** Writes every object of a migration's resource once more, and reports in its conditions. */

import { ApiError, isConflict, isNotFound, isTransient } from '../../../src/client/errors.ts';
import { formatKey } from '../../../src/client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type {
  InformerEvent,
  KindName,
  ObjectKey,
  ReconcileResult,
} from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { isEstablished } from '../../../src/resources/apiextensions/names.ts';
import { isConditionTrue } from '../../../src/resources/common/conditions.ts';
import {
  migratedResource,
  STORAGE_MIGRATOR,
} from '../../../src/resources/storagemigration/storage-version-migration.ts';
import type { KubeObject, ResourceKind } from '../../../src/resources/types.ts';
import type { CustomResourceDefinition, StorageVersionMigration } from '../../common/kinds.ts';
import { sinceMs } from '../../common/times.ts';
import { writeStatus } from '../../common/writes.ts';
import { inBatches } from '../common/batches.ts';
import { customKindOf, metadataInformer, sweptKinds } from '../common/cluster-kinds.ts';
import type { ControllerContext } from '../common/controller.ts';
import { withTransitionTimes } from '../common/transition-times.ts';

/** The stored resource of a migration. Only a custom resource has more than `kind`. */
type Resource = {
  readonly kind: KindName;
  readonly definition?: CustomResourceDefinition;
  readonly storageVersion?: string | undefined;
};

const KIND = 'StorageVersionMigration';
const PAGE_SIZE = 500;
/** How long a resource may be unknown: its definition may be applied after the migration. */
const UNKNOWN_MS_MAX = 60_000;
const UNKNOWN_RETRY_MS = 1_000;
const MESSAGE_LENGTH_MAX = 2_000;
const DONE = { kind: 'done' } as const;
const REASONS = {
  Running: 'StorageVersionMigrationInProgress',
  Succeeded: 'StorageVersionMigrationSucceeded',
  Failed: 'StorageVersionMigrationFailed',
};

/** Runs until the context's signal fires. */
export function runMigrator(
  context: ControllerContext,
  kinds: readonly ResourceKind[],
): Promise<void> {
  const { client } = context;
  return runReconciler({
    ...context,
    name: 'storage-migration',
    concurrency: 1,
    timeoutMs: 'none',
    // The spec is immutable, and a change of the status must not end a backoff.
    watches: [{ kind: KIND, keys: OWN_KEY, filter: isNew }],
    reconcile: async (name) => {
      await client.definitionOutlines().whenSynced(context.signal);
      const migration = client.informer(KIND).get({ name });
      return migration ? new Migration(context, kinds, migration).run() : DONE;
    },
  }).stopped;
}

const isNew = (event: InformerEvent<StorageVersionMigration>) =>
  event.type !== 'modified' || event.object.metadata.uid !== event.previous.metadata.uid;

class Migration {
  readonly #context: ControllerContext;
  readonly #kinds: readonly ResourceKind[];
  readonly #migration: StorageVersionMigration;
  /** Objects up to this revision have not been written since the migration began. */
  readonly #startVersion: string;
  /** Why the API has permanently refused an object, if it has. */
  #refusal: string | undefined;

  constructor(
    context: ControllerContext,
    kinds: readonly ResourceKind[],
    migration: StorageVersionMigration,
  ) {
    this.#context = context;
    this.#kinds = kinds;
    this.#migration = migration;
    this.#startVersion = `${migration.status?.resourceVersion || migration.metadata.resourceVersion}`;
  }

  async run(): Promise<ReconcileResult> {
    if (this.#unfinished() === undefined) return DONE;
    const resource = this.#resource();
    if (resource === undefined) return this.#awaitResource();
    if (!isConditionTrue(this.#migration, 'Running'))
      await this.#report('Running', 'Migration started');
    let found: number;
    try {
      found = await this.#pass(resource);
      if (found === 0) await this.#trimStoredVersions(resource);
    } catch (error) {
      if (isTransient(error)) await this.#report('Running', `Retrying: ${messageOf(error)}`);
      throw error;
    }
    if (this.#refusal !== undefined) await this.#report('Failed', this.#refusal);
    else if (found === 0) await this.#report('Succeeded', 'Migration completed');
    else return { kind: 'retry', reason: 'another pass must find nothing to write' };
    return DONE;
  }

  /** The migration's current state; undefined if it has ended or is gone. */
  #unfinished(): StorageVersionMigration | undefined {
    const { name, uid } = this.#migration.metadata;
    const current = this.#context.client.informer(KIND).get({ name });
    const hasEnded = isConditionTrue(current, 'Succeeded') || isConditionTrue(current, 'Failed');
    return current?.metadata.uid === uid && !hasEnded ? current : undefined;
  }

  #resource(): Resource | undefined {
    const { group = '', resource } = this.#migration.spec?.resource ?? {};
    const [builtIn] = sweptKinds(
      this.#kinds.filter(
        (kind) =>
          kind.plural === resource && [kind, ...kind.served].some((one) => one.group === group),
      ),
    );
    if (builtIn !== undefined) return builtIn;
    const name = migratedResource(this.#migration);
    const definition = this.#context.client.definitionOutlines().get({ name });
    if (definition === undefined || !isEstablished(definition)) return undefined;
    const storageVersion = definition.spec.versions.find(({ storage }) => storage)?.name;
    return { kind: customKindOf(definition).kind, definition, storageVersion };
  }

  async #awaitResource(): Promise<ReconcileResult> {
    const migration = this.#migration;
    const nowMs = this.#context.clock.nowMs();
    if (nowMs - sinceMs(migration, migration.metadata.creationTimestamp, nowMs) < UNKNOWN_MS_MAX) {
      return { kind: 'again', afterMs: UNKNOWN_RETRY_MS };
    }
    const name = migratedResource(migration);
    const why = `the cluster stores no resource "${name}": name its plural and its group`;
    await this.#report('Failed', why);
    return DONE;
  }

  /** Writes the objects that are not done, and returns their number. */
  async #pass({ kind, definition, storageVersion }: Resource): Promise<number> {
    const context = this.#context;
    const objects = metadataInformer(context.client, kind);
    await objects.whenIndexed(context.signal);
    const storedAs = definition && `${definition.spec.group}/${storageVersion}`;
    const isOld = ({ apiVersion, metadata }: KubeObject) =>
      Number(metadata.resourceVersion) <= Number(this.#startVersion) ||
      (storedAs !== undefined && apiVersion !== storedAs);
    const keys = await runInSharedBudget(context, collect(objects.keys()));
    let found = 0;
    for (let at = 0; at < keys.length && this.#refusal === undefined; at += PAGE_SIZE) {
      context.signal.throwIfAborted();
      // The migration has ended or was deleted. Return a non-zero count, so that this incomplete
      // pass is not taken for success.
      if (this.#unfinished() === undefined) return found + 1;
      const page = keys.slice(at, at + PAGE_SIZE).values();
      const present = page.map((key) => objects.get(key)).filter((one) => one !== undefined);
      const old = await runInSharedBudget(context, collect(present, isOld));
      await inBatches(old, ({ metadata }) => this.#rewrite(kind, metadata));
      found += old.length;
    }
    return found;
  }

  async #rewrite(kind: KindName, metadata: KubeObject['metadata']): Promise<void> {
    const { namespace, name, resourceVersion } = metadata;
    const key: ObjectKey = { namespace, name };
    const body = { metadata: { resourceVersion } };
    try {
      await this.#context.client.named(STORAGE_MIGRATOR).patch(kind, key, { type: 'merge', body });
    } catch (error) {
      // The object has changed or is gone; the next pass checks it again.
      if (isConflict(error) || isNotFound(error)) return;
      if (!(error instanceof ApiError) || isTransient(error) || error.reason === 'Fenced')
        throw error;
      this.#refusal ??= `${formatKey(key)} cannot be written: ${error.message}`;
    }
  }

  async #trimStoredVersions({ definition, storageVersion }: Resource): Promise<void> {
    if (definition === undefined) return;
    const { name, resourceVersion } = definition.metadata;
    const body = { metadata: { resourceVersion }, status: { storedVersions: [storageVersion] } };
    await this.#context.client.patch(
      'CustomResourceDefinition',
      { name },
      { type: 'merge', body },
      { subresource: 'status' },
    );
  }

  async #report(type: keyof typeof REASONS, text: string): Promise<void> {
    const { client, clock } = this.#context;
    const current = this.#unfinished();
    if (current === undefined) return;
    const message = text.slice(0, MESSAGE_LENGTH_MAX);
    const ended = { type: 'Running', status: 'False', reason: 'MigrationCompleted', message };
    const own = [
      ...(type === 'Running' ? [] : [ended]),
      { type, status: 'True', reason: REASONS[type], message },
    ];
    const others = current.status?.conditions?.filter((one) => !(one.type in REASONS)) ?? [];
    const status = { resourceVersion: this.#startVersion, conditions: [...others, ...own] };
    const now = isoSeconds(clock.nowMs());
    await writeStatus(client, KIND, current, withTransitionTimes(status, current.status, now));
  }
}

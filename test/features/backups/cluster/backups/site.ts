/**
 * The backup controller with real agents and the real restic, on the replicas `a` and `b` and the
 * worker `w`. Virtual time stands still while a node performs a task.
 */

import assert from 'node:assert';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { buffer } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import type { Test } from 'tap';
import type { PersistentVolumeClaim } from '../../../../../agents/common/kinds.ts';
import { volumeFor } from '../../../../../agents/node/volumes/local/provisioning.ts';
import { createBackupsController } from '../../../../../src/features/backups/cluster/backups/backups-controller.ts';
import { runsOf } from '../../../../../src/features/backups/cluster/backups/objects.ts';
import {
  BACKUP_RUNS,
  type BackupRun,
} from '../../../../../src/features/backups/kinds/backup-run.ts';
import { BACKUP_SCHEDULES } from '../../../../../src/features/backups/kinds/backup-schedule.ts';
import { RESTORES } from '../../../../../src/features/backups/kinds/restore.ts';
import { isFinished } from '../../../../../src/features/backups/kinds/run-steps.ts';
import {
  type BackupsAgent,
  createBackupsAgent,
} from '../../../../../src/features/backups/node/backups/backups-agent.ts';
import {
  BACKUP_ORDER,
  type BackupNodes,
  type BackupOrder,
} from '../../../../../src/features/backups/protocol/backup-orders.ts';
import { parseAccess } from '../../../../../src/features/backups/restic/access.ts';
import { Restic } from '../../../../../src/features/backups/restic/restic.ts';
import { REPLICATED_VOLUME_KIND } from '../../../../../src/resources/storage/replicated/definition.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
} from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { FakeNodes, node, pod, TestCluster } from '../../../../agents/cluster/support.ts';
import { agentDeps } from '../../../../agents/node/common/agent-deps.ts';
import { fakeExec } from '../../node/backups/fake-exec.ts';
import { asReceived } from '../../protocol/as-received.ts';

export const PASSWORD = 'a long enough password';
const CLASS = { metadata: { name: 'local' }, provisioner: '' };
const STEP_MS = 500;
const VIRTUAL_MS_MAX = 1_800_000;

export class Site {
  cluster!: TestCluster;
  root = '';
  readonly down = new Set<string>();
  readonly orders: { readonly node: string; readonly order: BackupOrder }[] = [];
  /** The commands of hooks. */
  readonly commands: string[] = [];
  /** The ids of the images on `b`. */
  readonly images: string[] = [];
  /** Called before an order is delivered. */
  onOrder: (order: BackupOrder) => unknown = () => {};
  readonly #agents = new Map<string, BackupsAgent>();
  #inFlight = 0;

  static async start(t: Test): Promise<Site> {
    const site = new Site();
    site.root = await mkdtemp(`${tmpdir()}/skein-backups-`);
    t.teardown(() => rm(site.root, { recursive: true }));
    await mkdir(site.url);
    const cluster = await TestCluster.start({
      namespaces: ['default', 'kube-system'],
      features: (deps) => [createBackupsController(deps, site.#port())],
    });
    site.cluster = cluster;
    t.teardown(() => cluster.stop());
    await cluster.apply([
      BACKUP_RUNS.definition(),
      BACKUP_SCHEDULES.definition(),
      REPLICATED_VOLUME_KIND.definition(),
      RESTORES.definition(),
    ]);
    await new FakeNodes(cluster).register(node('a'), node('b'), node('w'));
    for (const name of ['a', 'b', 'w']) await site.restart(t, name);
    await cluster.client.create('Secret', {
      metadata: { namespace: 'default', name: 'keys' },
      stringData: { RESTIC_PASSWORD: PASSWORD },
    });
    // Otherwise virtual time would pass while the controller loads.
    await import('../../../../../src/features/backups/cluster/backups/reconcile-backups.ts');
    await cluster.lead('backups');
    return site;
  }

  get url(): string {
    return `${this.root}/repository`;
  }

  get restic(): Restic {
    return new Restic(parseAccess(this.url, { RESTIC_PASSWORD: PASSWORD }), {
      scratchDir: `${this.root}/scratch`,
    });
  }

  get status() {
    return this.cluster.client.informer('backupschedules.skein.io').get({ name: 'nightly' })
      ?.status;
  }

  /** Starts a node's agent, after stopping the former one. */
  async restart(t: Test, name: string): Promise<void> {
    await this.#agents.get(name)?.agent.stop();
    const state = {
      read: (passphrase: string) => bytesOf(`state under ${passphrase}`),
      keyOf: async () => 'key',
      verify: async (file: AsyncIterable<Uint8Array>) =>
        assert.match(`${await buffer(file)}`, /^state/),
    };
    const agent = createBackupsAgent(agentDeps(t, this.cluster, name), {
      directory: `${this.root}/${name}/backups`,
      volumesDir: `${this.root}/${name}/volumes`,
      freeBytes: async () => Infinity,
      containersOf: async () => [],
      streams: fakeExec(this.commands),
      state: name === 'w' ? undefined : state,
      saveImage: (id) => bytesOf(`image ${id}`),
      archiveFrom: (from, source, signal) => this.#reach(from).archive(source, signal),
    });
    this.#agents.set(name, agent);
    await agent.agent.start();
  }

  /** Creates a bound claim with a local volume, and returns its directory. */
  async claim(name: string, on: string, content?: string | Buffer): Promise<string> {
    const claim = await this.#boundClaim(name);
    const path = `${this.root}/${on}/volumes/${claim.spec.volumeName}`;
    await this.cluster.client.create(
      'PersistentVolume',
      volumeFor(claim, CLASS, { node: on, path }),
    );
    await mkdir(path, { recursive: true });
    if (content) await writeFile(`${path}/file`, content);
    return path;
  }

  /** The same with a ReplicatedVolume that is mounted. No controller places copies here. */
  async replicatedClaim(name: string, node: string, content: string): Promise<void> {
    const { client } = this.cluster;
    const claim = await this.#boundClaim(name);
    const {
      metadata,
      spec: { local: _, ...rest },
    } = volumeFor(claim, CLASS, { node, path: '' });
    const csi = { driver: REPLICATED_DRIVER, volumeHandle: metadata.name };
    await client.create('PersistentVolume', { metadata, spec: { ...rest, csi } });
    const owner = {
      kind: 'PersistentVolumeClaim',
      namespace: 'default',
      name,
      uid: claim.metadata.uid,
    };
    const spec = {
      sizeBytes: 2 ** 26,
      fsType: 'ext4',
      rebuildBytesPerSecond: 1,
      replaceAfterSeconds: 1,
      owner,
    };
    const volume = await client.create(REPLICATED_VOLUMES, { metadata, spec } as never);
    const copies = [{ node, state: 'InSync', since: claim.metadata.creationTimestamp, link: 1 }];
    const status = {
      cluster: '',
      epoch: 1,
      copies,
      primary: { node, isMounted: true },
      deviceBytes: 0,
      fileSystemBytes: 0,
    };
    await client.updateStatus(REPLICATED_VOLUMES, { ...volume, status } as never);
    const path = `${this.root}/${node}/volumes/replicated/${metadata.name}/mount/data`;
    await mkdir(path, { recursive: true });
    await writeFile(`${path}/file`, content);
  }

  /** Runs a pod with the claim of its name, and the post hook `thaw`. */
  async pod(name: string, nodeName: string, pre: string): Promise<void> {
    const plain = pod(name, {
      nodeName,
      volumes: [{ name, persistentVolumeClaim: { claimName: name } }],
    });
    const annotations = {
      'pre.hook.backup.velero.io/command': pre,
      'post.hook.backup.velero.io/command': 'thaw',
    };
    await this.cluster.client.create('Pod', {
      ...plain,
      metadata: { ...plain.metadata, annotations },
    });
    await this.cluster.pass(50);
  }

  /** Creates the schedule `nightly`. */
  async schedule(more: object = {}): Promise<void> {
    const repository = {
      url: this.url,
      node: 'a',
      secretRef: { namespace: 'default', name: 'keys' },
    };
    const spec = { schedule: '0 23 * * *', repository, verifyEvery: '0s', ...more };
    await this.cluster.client.create('backupschedules.skein.io', {
      metadata: { name: 'nightly' },
      spec,
    } as never);
  }

  /** Starts a run on demand, and resolves with its end. */
  async run(name: string, more: object = {}): Promise<BackupRun['status']> {
    await this.cluster.client.create('backupruns.skein.io', {
      metadata: { name },
      spec: { schedule: 'nightly', ...more },
    } as never);
    return this.finished(name);
  }

  /** Waits for the end of the run whose name begins so. */
  async finished(prefix = 'nightly'): Promise<BackupRun['status']> {
    const find = () =>
      runsOf(this.cluster.client).find(({ metadata }) => metadata.name.startsWith(prefix));
    const { clock } = this.cluster;
    for (const endMs = clock.monotonicMs() + VIRTUAL_MS_MAX; clock.monotonicMs() < endMs; ) {
      const run = find();
      if (run && isFinished(run)) return this.cluster.pass(50).then(() => run.status);
      await pause(this.#inFlight > 0 ? 20 : 1);
      if (this.#inFlight === 0) clock.advance(STEP_MS);
    }
    throw new Error(`the run does not end: ${JSON.stringify(find())}`);
  }

  /** A file of a snapshot. */
  read(snapshot: string | undefined, file: string): Promise<Buffer> {
    return buffer(this.restic.dump(snapshot ?? '', file));
  }

  async #boundClaim(name: string): Promise<PersistentVolumeClaim> {
    const { client } = this.cluster;
    const kind = 'PersistentVolumeClaim';
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };
    const claim = await client.create(kind, { metadata: { namespace: 'default', name }, spec });
    const volumeName = `pvc-${claim.metadata.uid}`;
    const bound = await client.update(kind, { ...claim, spec: { ...claim.spec, volumeName } });
    return client.updateStatus(kind, { ...bound, status: { phase: 'Bound' } });
  }

  #port(): BackupNodes {
    return {
      replicas: () => ['a', 'b'],
      loadedImages: async () => [
        { node: 'b', images: this.images.map((id) => ({ id, names: [`${id}:1`] })) },
      ],
      send: async (name, order, { signal }) => {
        this.#inFlight++;
        try {
          await this.onOrder(order);
          this.orders.push({ node: name, order });
          const received = asReceived(BACKUP_ORDER.body, order);
          return asReceived(BACKUP_ORDER.answer, await this.#reach(name).obey(received, signal));
        } finally {
          this.#inFlight--;
        }
      },
    };
  }

  #reach(name: string): BackupsAgent {
    const agent = this.#agents.get(name);
    if (agent === undefined || this.down.has(name)) throw new Error(`${name} is unreachable`);
    return agent;
  }
}

async function* bytesOf(text: string): AsyncGenerator<Buffer> {
  yield Buffer.from(text);
}

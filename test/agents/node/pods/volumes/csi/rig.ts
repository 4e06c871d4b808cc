/** A pod agent on the in-memory runtime, with the test driver on real sockets and mounts. */

import { mkdir, mkdtemp, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import type { Test } from 'tap';
import type { Pod } from '../../../../../../agents/common/kinds.ts';
import { Node } from '../../../../../../agents/node/pods/plugins/generated/csi.generated.ts';
import { type Clock, systemClock } from '../../../../../../src/lib/clock.ts';
import { pointsWithin, readMounts } from '../../../../../../src/lib/linux/mounts.ts';
import { unmountAndRemoveTree } from '../../../../../../src/lib/linux/remove-tree.ts';
import type {
  CSIDriver,
  CSIPersistentVolumeSource,
} from '../../../../../../src/resources/generated/kinds.ts';
import {
  attachmentName,
  uniqueVolumeName,
} from '../../../../../../src/resources/storage/csi-volumes.ts';
import { nodeService } from '../../../../../support/csi/driver.ts';
import { until as untilWithin } from '../../../../../support/dockerd.ts';
import { type GrpcServer, serveGrpc } from '../../../../../support/grpc-server.ts';
import { serveRegistration } from '../../../../../support/plugin-registrar.ts';
import { claim, referenceTo, volume } from '../../../../cluster/persistent-volumes/objects.ts';
import { isReady, NODE, type TestNode } from '../../support/cluster.ts';
import { sleeper, world } from '../../support/world.ts';

type Method = keyof ReturnType<typeof nodeService>;

export const DRIVER = 'disk.csi.example.com';
export const CLAIM = { namespace: 'default', name: 'data' };
const ID = { driver: DRIVER, volumeHandle: 'vol' };

export const until = (what: string, holds: () => unknown) =>
  untilWithin(what, 20_000, async () => Boolean(await holds()));

/** Real time, but `skipMinute` fires the timers that were set for exactly `count` minutes. */
class SkippingClock implements Clock {
  readonly nowMs = () => systemClock.nowMs() + this.#skippedMs;
  readonly monotonicMs = () => systemClock.monotonicMs() + this.#skippedMs;
  readonly soon = systemClock.soon;
  readonly #minutes = new Map<() => void, number>();
  #skippedMs = 0;

  after(delayMs: number, action: () => void) {
    const count = Math.round(delayMs / 100) / 600;
    if (count !== 1 && count !== 2) return systemClock.after(delayMs, action);
    this.#minutes.set(action, count);
    return { cancel: () => void this.#minutes.delete(action) };
  }

  skipMinute(count: 1 | 2 = 1): void {
    this.#skippedMs += count * 60_000;
    for (const [action, minutes] of [...this.#minutes])
      if (minutes === count && this.#minutes.delete(action)) action();
  }
}

export class Rig {
  readonly node: TestNode;
  readonly clock: SkippingClock;
  readonly home: string;
  /** The driver's requests. */
  readonly calls: { method: string; request: object }[] = [];
  /** Each replaces a method; `perform` runs the driver's own. */
  faults: Partial<Record<Method, (perform: () => unknown) => unknown>> = {};
  readonly #servers: GrpcServer[] = [];

  private constructor(node: TestNode, clock: SkippingClock, home: string) {
    this.node = node;
    this.clock = clock;
    this.home = home;
  }

  /** The kubelet directory is a symlink, as on machines that moved it to another disk. */
  static async start(t: Test, spec: CSIDriver['spec'] = {}): Promise<Rig> {
    const home = await mkdtemp(`${tmpdir()}/skein-csi-`);
    t.teardown(() => unmountAndRemoveTree(home));
    for (const path of ['real', 'vol/data']) await mkdir(`${home}/${path}`, { recursive: true });
    await symlink('real', `${home}/kubelet`);
    await writeFile(`${home}/vol/data/precious`, 'data');
    await writeFile(`${home}/vol/size`, '1000');
    const clock = new SkippingClock();
    const { node } = await world(t, { clock, agent: { kubeletDir: `${home}/kubelet` } });
    const rig = new Rig(node, clock, home);
    t.teardown(() => rig.stopDriver());
    await node.client.create('CSIDriver', { metadata: { name: DRIVER }, spec });
    await until('the Node', () => rig.nodeObject());
    return rig;
  }

  /** Returns the statuses of its registration. */
  async startDriver(
    info: { name?: string; supportedVersions?: string[] } = {},
  ): Promise<readonly string[]> {
    const own = nodeService({ kind: 'disk', node: NODE, store: this.home });
    const methods = (Object.keys(own) as Method[]).map((method) => [
      method,
      (request: never) => {
        this.calls.push({ method, request });
        const perform = () => own[method](request);
        return (this.faults[method] ?? perform)(perform);
      },
    ]);
    const endpoint = `${this.home}/kubelet/plugins/csi.sock`;
    const server = await serveGrpc(endpoint, (router) =>
      router.service(Node, Object.fromEntries(methods)),
    );
    const registrar = await serveRegistration(`${this.home}/kubelet/plugins_registry/reg.sock`, {
      type: 'CSIPlugin',
      name: DRIVER,
      endpoint,
      supportedVersions: ['1.0.0'],
      ...info,
    });
    this.#servers.push(server, registrar);
    await until('the registration', () => registrar.statuses.length > 0);
    return registrar.statuses;
  }

  async stopDriver(): Promise<void> {
    for (const server of this.#servers.splice(0)) await server.close();
  }

  /** Creates the bound claim `data` of the PersistentVolume `pv`. */
  async bind(source: Partial<CSIPersistentVolumeSource> = {}): Promise<void> {
    const { client } = this.node;
    const { metadata } = await client.create(
      'PersistentVolumeClaim',
      claim('data', { volumeName: 'pv' }),
    );
    const claimRef = referenceTo('data', metadata.uid);
    await client.create(
      'PersistentVolume',
      volume('pv', { hostPath: undefined, claimRef, csi: { ...ID, ...source } }),
    );
    await this.setStatus('PersistentVolumeClaim', CLAIM, {
      phase: 'Bound',
      capacity: { storage: '1Gi' },
    });
  }

  /** Does the work of the attach/detach controller and external-attacher. */
  async attach(): Promise<void> {
    await this.#createAttachment({ attached: true, attachmentMetadata: { node: `id-${NODE}` } });
    await this.setStatus(
      'Node',
      { name: NODE },
      { volumesAttached: [{ name: uniqueVolumeName(ID), devicePath: '' }] },
    );
  }

  /** The same, if the driver answers RESOURCE_EXHAUSTED. */
  refuseAttach(): Promise<void> {
    return this.#createAttachment({
      attached: false,
      attachError: { message: 'full', errorCode: 8 },
    });
  }

  async #createAttachment(status: object): Promise<void> {
    const metadata = { name: attachmentName(ID, NODE) };
    await this.node.client.create('VolumeAttachment', {
      metadata,
      spec: { attacher: DRIVER, nodeName: NODE, source: { persistentVolumeName: 'pv' } },
    });
    await this.setStatus('VolumeAttachment', metadata, status);
  }

  async setStatus(
    kind: 'Node' | 'PersistentVolumeClaim' | 'VolumeAttachment',
    key: { name: string },
    status: object,
  ): Promise<void> {
    await this.node.client.patch(
      kind,
      key,
      { type: 'merge', body: { status } },
      { subresource: 'status' },
    );
  }

  /** Creates a pod that mounts the volume `v`: by default the claim. */
  run(name: string, spec: Partial<Pod['spec']> = {}): Promise<Pod> {
    return this.node.run(name, {
      containers: [{ ...sleeper, volumeMounts: [{ name: 'v', mountPath: '/v' }] }],
      volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'data' } }],
      ...spec,
    });
  }

  ready = (name: string) => this.node.podUntil(name, 'is ready', isReady);
  told = (name: string, text: string) =>
    until(text, async () =>
      (await this.node.events(name)).some(({ message }) => message?.includes(text)),
    );
  nodeObject = () => this.node.client.informer('Node').get({ name: NODE });
  inUse = () => this.nodeObject()?.status?.volumesInUse ?? [];
  mounts = async () => pointsWithin(await readMounts(), this.home);
  requests = (name: Method) =>
    this.calls.filter(({ method }) => method === name).map(({ request }) => request);
}

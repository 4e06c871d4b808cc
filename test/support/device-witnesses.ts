/** A device plugin and a DRA driver that speak the kubelet's protocols, and record its calls. */

import { EventEmitter, on } from 'node:events';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import {
  DevicePlugin,
  Registration,
} from '../../agents/node/pods/plugins/generated/device-plugin.generated.ts';
import { DRAPlugin } from '../../agents/node/pods/plugins/generated/dra.generated.ts';
import { DRAPlugin as BetaPlugin } from '../../agents/node/pods/plugins/generated/dra-v1beta1.generated.ts';
import { Registration as Registry } from '../../agents/node/pods/plugins/generated/registration.generated.ts';
import { dialGrpc } from '../../agents/node/pods/plugins/grpc.ts';
import { type GrpcServer, serveGrpc } from './grpc-server.ts';

export const WIDGET = 'example.com/widget';
export const DRIVER = 'dra.example.com';

const HOST_DEVICE = '/dev/zero';

/** Has the devices w0 to w2, and prefers the last ones. */
export class WitnessPlugin {
  readonly calls: string[] = [];
  preStartRequired = true;
  readonly #directory: string;
  readonly #health = new Map(['w0', 'w1', 'w2'].map((id) => [id, 'Healthy']));
  readonly #changes = new EventEmitter();
  #server: GrpcServer | undefined;

  constructor(kubeletDir: string) {
    this.#directory = join(kubeletDir, 'device-plugins');
  }

  /** Serves on a new socket and registers, as plugins do after each start of the kubelet. */
  async start(request: object = {}): Promise<void> {
    await this.stop();
    this.#server = await serveGrpc(join(this.#directory, 'w.sock'), (router) =>
      router.service(DevicePlugin, {
        getDevicePluginOptions: () => ({
          preStartRequired: this.preStartRequired,
          getPreferredAllocationAvailable: true,
        }),
        listAndWatch: (_, { signal }) => this.#lists(signal),
        getPreferredAllocation: ({ containerRequests }) => ({
          containerResponses: containerRequests.map(({ availableDeviceIDs, allocationSize }) => ({
            deviceIDs: availableDeviceIDs.toSorted().slice(-allocationSize),
          })),
        }),
        allocate: ({ containerRequests }) => ({
          containerResponses: containerRequests.map(({ devicesIds }) => {
            this.calls.push(`allocate ${devicesIds}`);
            return {
              envs: { WIDGETS: devicesIds.join() },
              mounts: [{ hostPath: '/etc/passwd', containerPath: '/widget.conf', readOnly: true }],
              devices: devicesIds.map((id) => ({
                hostPath: HOST_DEVICE,
                containerPath: `/dev/${id}`,
                permissions: 'r',
              })),
            };
          }),
        }),
        preStartContainer: ({ devicesIds }) => {
          this.calls.push(`prestart ${devicesIds}`);
          return {};
        },
      }),
    );
    const channel = dialGrpc(join(this.#directory, 'kubelet.sock'));
    const own = { version: 'v1beta1', endpoint: 'w.sock', resourceName: WIDGET };
    await channel
      .client(Registration)
      .register({ ...own, ...request })
      .finally(channel.close);
  }

  async stop(): Promise<void> {
    await this.#server?.close();
  }

  markUnhealthy(id: string): void {
    this.#health.set(id, 'Unhealthy');
    this.#changes.emit('change');
  }

  async *#lists(signal: AbortSignal) {
    const changes = on(this.#changes, 'change', { signal });
    do yield { devices: [...this.#health].map(([ID, health]) => ({ ID, health })) };
    while (!(await changes.next()).done);
  }
}

/** Prepares a CDI device for each of the requests `a` and `b` of any claim. */
export class WitnessDriver {
  readonly calls: string[] = [];
  /** While set, every call fails with it. */
  error = '';
  readonly #socket: string;
  readonly #cdiDir: string;
  #server: GrpcServer | undefined;

  constructor(kubeletDir: string, cdiDir: string) {
    this.#socket = join(kubeletDir, 'plugins_registry/dra.sock');
    this.#cdiDir = cdiDir;
  }

  /** Resolves when the node has registered it. */
  async start(version: 'v1' | 'v1beta1' = 'v1'): Promise<void> {
    await mkdir(this.#cdiDir, { recursive: true });
    const registered = Promise.withResolvers<void>();
    // Both versions have the same messages.
    const service = (version === 'v1' ? DRAPlugin : BetaPlugin) as typeof DRAPlugin;
    this.#server = await serveGrpc(this.#socket, (router) =>
      router
        .service(Registry, {
          getInfo: () => ({
            type: 'DRAPlugin',
            name: DRIVER,
            supportedVersions: [`${version}.DRAPlugin`],
          }),
          notifyRegistrationStatus({ error }) {
            if (error === '') registered.resolve();
            else registered.reject(new Error(error));
            return {};
          },
        })
        .service(service, {
          nodePrepareResources: async ({ claims: [{ name = '', uid = '' } = {}] }) => {
            this.calls.push(`prepare ${name}`);
            return {
              claims: { [uid]: { error: this.error, devices: await this.#writeSpec(uid) } },
            };
          },
          nodeUnprepareResources: async ({ claims: [{ name = '', uid = '' } = {}] }) => {
            this.calls.push(`unprepare ${name}`);
            await rm(join(this.#cdiDir, `${uid}.yaml`), { force: true });
            return { claims: { [uid]: { error: this.error } } };
          },
        }),
    );
    await registered.promise;
  }

  async stop(): Promise<void> {
    await this.#server?.close();
  }

  async #writeSpec(uid: string): Promise<{ requestNames: string[]; cdiDeviceIds: string[] }[]> {
    const requests = ['a', 'b'];
    const spec = {
      cdiVersion: '0.7.0',
      kind: `${DRIVER}/gpu`,
      containerEdits: {
        additionalGids: [44],
        mounts: [{ hostPath: '/etc/passwd', containerPath: '/gpu.conf', options: ['ro', 'bind'] }],
      },
      devices: requests.map((request) => ({
        name: `${uid}-${request}`,
        containerEdits: {
          env: [`GPU_${request}=yes`],
          deviceNodes: [{ path: `/dev/gpu-${request}`, hostPath: HOST_DEVICE }],
        },
      })),
    };
    await writeFile(join(this.#cdiDir, `${uid}.yaml`), stringify(spec));
    return requests.map((request) => ({
      requestNames: [request],
      cdiDeviceIds: [`${spec.kind}=${uid}-${request}`],
    }));
  }
}

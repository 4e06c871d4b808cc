/** The program of the test driver's image: `main.ts <role>...`, with its settings in the environment. */

import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  Controller,
  Identity,
  Node,
} from '../../../agents/node/pods/plugins/generated/csi.generated.ts';
import { dialGrpc } from '../../../agents/node/pods/plugins/grpc.ts';
import { serveGrpc } from '../grpc-server.ts';
import { serveRegistration } from '../plugin-registrar.ts';
import { controllerService, type DriverOptions, nodeService } from './driver.ts';
import { lead } from './leader-election.ts';
import { attacher, capacity, provisioner, resizer, type Sidecar } from './sidecars.ts';
import { snapshotController, snapshotter } from './snapshots.ts';

const SOCKET = '/csi/csi.sock';
const { KIND, NODE_ID = '', REGISTRATION_PATH = '', HEALTH_PORT } = process.env;
const channel = dialGrpc(SOCKET);
let beforeExit = async (): Promise<void> => {};
process.once('SIGTERM', () => void beforeExit().then(() => process.exit(0)));

const SIDECARS: Record<string, (sidecar: Sidecar) => unknown> = {
  provisioner,
  capacity,
  attacher,
  resizer,
  snapshotter,
  snapshotController,
  async registrar({ driver: name }) {
    const info = {
      type: 'CSIPlugin',
      name,
      endpoint: REGISTRATION_PATH,
      supportedVersions: ['1.0.0'],
    };
    beforeExit = (await serveRegistration(`/registration/${name}-reg.sock`, info)).close;
  },
  livenessprobe: () =>
    createServer(async (_, response) => {
      const code = await channel
        .client(Identity)
        .probe({})
        .then(
          () => 200,
          () => 500,
        );
      response.writeHead(code).end();
    }).listen(Number(HEALTH_PORT), '127.0.0.1'),
};

async function driverName(): Promise<string> {
  for (; ; await sleep(100)) {
    const info = await channel
      .client(Identity)
      .getPluginInfo({})
      .catch(() => undefined);
    if (info) return info.name;
  }
}

const roles = process.argv.slice(2);
if (roles.includes('driver')) {
  const options: DriverOptions = {
    kind: KIND === 'disk' ? 'disk' : 'share',
    node: NODE_ID,
    store: '/store',
  };
  await serveGrpc(SOCKET, (router) => {
    router.service(Identity, {
      getPluginInfo: () => ({ name: `${KIND}.csi.example.com` }),
      probe: () => ({ ready: true }),
    });
    router.service(Node, nodeService(options));
    router.service(Controller, controllerService(options));
  });
} else {
  const sidecar = {
    driver: await driverName(),
    attaches: KIND === 'disk',
    csi: channel.client(Controller),
  };
  // `capacity` is a part of the provisioner, and starts after it.
  const locks: Record<string, string> = {
    provisioner: sidecar.driver,
    attacher: `external-attacher-leader-${sidecar.driver}`,
    resizer: `external-resizer-${sidecar.driver}`,
    snapshotter: `external-snapshotter-leader-${sidecar.driver}`,
    snapshotController: 'snapshot-controller-leader',
  };
  for (const role of roles) {
    if (locks[role]) await lead(locks[role]);
    await SIDECARS[role]?.(sidecar);
  }
}

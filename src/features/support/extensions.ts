/** The node's side of `skein support-bundle`. Its code is loaded with the first request. */

import type { ReplicaExtension, WorkerExtension } from '../../extension/feature.ts';
import type { NodeHost } from '../../extension/host.ts';
import { OBJECTS_PATH, REPORT_PATH, REPORT_PROTOCOL } from './protocol.ts';

const load = () => import('./node/answers.ts');

function serveReports(host: NodeHost): void {
  host.core.mesh.handle(REPORT_PROTOCOL, async (stream) => (await load()).sendReport(host, stream));
}

export const worker: WorkerExtension = {
  start(host) {
    serveReports(host);
    return {};
  },
};

export const replica: ReplicaExtension = {
  start(host) {
    serveReports(host);
    return {
      controlRoutes: {
        [`POST ${REPORT_PATH}`]: async ({ node }) => (await load()).reportOf(host, String(node)),
        [`POST ${OBJECTS_PATH}`]: async () => (await load()).storedObjects(host),
      },
    };
  },
};

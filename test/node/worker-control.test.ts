import t from 'tap';
import type { NodeStatusReport } from '../../src/control/types.ts';
import { workerRoutes } from '../../src/node/worker/worker-control.ts';

/** The checks of a worker that reaches no replica, and has so many objects. */
async function checksWith(objects: number): Promise<string> {
  const core = {
    store: { usage: () => ({ objects, bytes: 0 }), get: () => undefined },
    cluster: { node: 'w', clusterCidr: '10.244.0.0/16', serviceCidr: '10.96.0.0/12' },
    uplink: {},
    mesh: {},
    membership: { replicas: [] },
    nodeAddresses: [],
    detectedAddresses: [],
  };
  const health = {
    pods: { runtimeProblem: () => undefined },
    ruleHealth: { refusals: () => [] },
    problems: { serving: () => 'this node routes Services' },
  };
  const config = { advertiseAddress: ['192.0.2.1'], apiPort: 6443 };
  const route = workerRoutes({ core, config, health } as never)['GET /status'];
  return JSON.stringify((await (route as () => Promise<NodeStatusReport>)()).health);
}

t.test('worker: without its saved copy it does not claim to serve', async (t) => {
  t.match(await checksWith(9), /pods go on.*routes Services/);
  t.match(await checksWith(0), /missing or damaged/);
  t.notMatch(await checksWith(0), /pods go on|routes Services/);
});

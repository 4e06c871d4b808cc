/** Programs of the ecosystem on three nodes: monitoring, aggregated APIs, devices and CSI drivers. */

import t from 'tap';
import { DEBIAN_TESTING } from '../support/dockerd.ts';
import { aggregationSuite } from './ecosystem/aggregation.ts';
import { csiSuite } from './ecosystem/csi.ts';
import { devicesSuite } from './ecosystem/devices.ts';
import { gatewayDefinitionsSuite } from './ecosystem/gateway-definitions.ts';
import { monitoringSuite } from './ecosystem/monitoring.ts';
import { runSuites, type Suites } from './support/suites.ts';

const SUITES: Suites = {
  monitoring: monitoringSuite,
  aggregation: aggregationSuite,
  devices: devicesSuite,
  'gateway-definitions': gatewayDefinitionsSuite,
  // Last: it reboots node2.
  csi: csiSuite,
};

// CSI drivers are privileged. Docker 20.10 reduces that on a machine that lacks a capability.
const dockerd = `${DEBIAN_TESTING}/dockerd`;
await runSuites(t, { name: 'ecosystem', dockerds: { node1: dockerd, node2: dockerd } }, SUITES);

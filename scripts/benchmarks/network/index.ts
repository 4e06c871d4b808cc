/** The parts of `scripts/bench network`. */

import { benchAddressMove } from './address-move.ts';
import { benchBackendDeath } from './backend-death.ts';
import { benchDns } from './dns.ts';
import { benchEncryption } from './encryption.ts';
import { benchNat } from './nat.ts';
import type { NetworkBenchPart } from './part.ts';
import { benchPolicies } from './policies.ts';
import { benchServiceScale } from './service-scale.ts';
import { benchServiceTraffic } from './service-traffic.ts';

/** By the name on the command line. Each is saved as the section `Network: <name>`. */
export const NETWORK_PARTS: Readonly<Record<string, NetworkBenchPart>> = {
  dns: benchDns,
  'backend-death': benchBackendDeath,
  'address-move': benchAddressMove,
  encryption: benchEncryption,
  nat: benchNat,
  policies: benchPolicies,
  'service-scale': benchServiceScale,
  'service-traffic': benchServiceTraffic,
};

/**
 * Cuts a node off from others, except for the requests with which the stand-in asks the API whether
 * the fault is still wanted (confirm.ts).
 */

import { type HostPartition, partitionHost } from '../network/host-partition.ts';
import { readCounters, renewNetworkFault } from '../network/tables.ts';
import type { Action } from './action.ts';
import { INQUIRY_PORTS } from './confirm.ts';

export type PartitionRequest = Omit<HostPartition, 'spared'> & {
  readonly apiPorts: readonly number[];
};

export const partition: Action<PartitionRequest, PartitionRequest> = {
  prepare: async (request) => request,
  async strike({ apiPorts, ...cut }, lease) {
    const spared = { localPorts: INQUIRY_PORTS, peerPorts: apiPorts };
    await partitionHost(lease, { ...cut, spared });
    return async () => {
      await renewNetworkFault(lease);
      return readCounters(lease);
    };
  },
};

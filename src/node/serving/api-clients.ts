/** Wires the parts that move the clients of a replica's API to a replica that works. */

import { networkInterfaces } from 'node:os';
import type { Listener } from '../../api/http/listener.ts';
import { tickle } from '../../lib/linux/tcp-tickle.ts';
import { readApiNames } from '../../membership/api-names.ts';
import type { NodeContext } from '../context.ts';
import { AddressClients } from './address-clients.ts';
import { ApiFitness } from './api-fitness.ts';

/** Starts to sample whether this replica's API is fit for clients. */
export function watchOwnApi({ core, shared, stops }: NodeContext): ApiFitness {
  const { consensus, consensusOverdueMs } = core;
  const fitness = new ApiFitness({ ...shared, consensus, consensusOverdueMs });
  stops.add('fitness of the API', async () => fitness.stop());
  return fitness;
}

/** Sends clients away while `server` is unfit, and takes over those of a lost replica's address. */
export function moveApiClients(
  { core: { mesh, inbox, store }, shared: { clock, log }, stops }: NodeContext,
  fitness: ApiFitness,
  server: Pick<Listener, 'shed' | 'onConnection'>,
): void {
  fitness.onShed(() => server.shed());
  const clients = new AddressClients({
    mesh,
    inbox,
    clock,
    log,
    address: () => readApiNames(store).endpoint,
    holds: (ip) =>
      Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === ip)),
    tickle: (connections) => tickle(connections, clock),
  });
  server.onConnection((socket) => clients.accepted(socket));
  stops.add('clients of the API address', async () => clients.stop());
}

/** A plugin's side of the registration, as node-driver-registrar serves it. */

import { Registration } from '../../agents/node/pods/plugins/generated/registration.generated.ts';
import { type GrpcServer, serveGrpc } from './grpc-server.ts';

type Info = { type: string; name: string; endpoint?: string; supportedVersions?: string[] };

/** `statuses` gets 'registered' or the error of each notification. */
export async function serveRegistration(
  socketPath: string,
  info: Info,
): Promise<GrpcServer & { readonly statuses: readonly string[] }> {
  const statuses: string[] = [];
  const server = await serveGrpc(socketPath, (router) =>
    router.service(Registration, {
      getInfo: () => info,
      notifyRegistrationStatus({ pluginRegistered, error }) {
        statuses.push(pluginRegistered ? 'registered' : error);
        return {};
      },
    }),
  );
  return { ...server, statuses };
}

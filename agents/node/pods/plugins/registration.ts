/** The registration handshake with one plugin. */

import { Registration } from './generated/registration.generated.ts';
import { dialGrpc } from './grpc.ts';
import { grpcMessageOf } from './grpc-error.ts';
import type { Plugin, PluginHandler, PluginHandlers } from './plugin.ts';

const CALL_TIMEOUT_MS = 10_000;

/** Registers the plugin at `socketPath` with its handler. After a rejection it is not registered. */
export async function registerPlugin(
  socketPath: string,
  handlers: PluginHandlers,
  signal: AbortSignal,
): Promise<{ readonly plugin: Plugin; readonly handler: PluginHandler }> {
  const channel = dialGrpc(socketPath);
  const client = channel.client(Registration);
  const options = { signal, timeoutMs: CALL_TIMEOUT_MS };
  try {
    const { type, name, endpoint, supportedVersions } = await client.getInfo({}, options);
    const plugin = { name, supportedVersions, endpoint: endpoint || socketPath };
    const handler = Object.hasOwn(handlers, type) ? handlers[type] : undefined;
    try {
      if (!handler) throw new Error(`no handler registered for plugin type: ${type}`);
      await handler.register(plugin, signal);
    } catch (error) {
      // Ignore errors: a registrar exits when it is told of a failure, often before it answers.
      await client
        .notifyRegistrationStatus({ error: grpcMessageOf(error) }, options)
        .catch(() => {});
      throw error;
    }
    try {
      await client.notifyRegistrationStatus({ pluginRegistered: true }, options);
    } catch (error) {
      handler.deregister(plugin);
      throw error;
    }
    return { plugin, handler };
  } finally {
    channel.close();
  }
}

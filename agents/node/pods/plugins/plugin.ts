/** The contract between the plugin watcher and the users of plugins. */

export type Plugin = {
  /** As the plugin reports it: not validated. */
  readonly name: string;
  /** The path of the socket with the plugin's own services. */
  readonly endpoint: string;
  readonly supportedVersions: readonly string[];
};

export interface PluginHandler {
  /**
   * Rejects to refuse the plugin, which is then sent the error's message. `signal` limits only this
   * call, not the registration's lifetime.
   */
  register(plugin: Plugin, signal: AbortSignal): Promise<void>;
  /**
   * Called with the object that `register` accepted, when its socket is gone; not when the node
   * stops. During a driver's update, two sockets may have the same plugin name.
   */
  deregister(plugin: Plugin): void;
}

/** By plugin type: CSIPlugin, DRAPlugin, DevicePlugin. */
export type PluginHandlers = Readonly<Record<string, PluginHandler>>;

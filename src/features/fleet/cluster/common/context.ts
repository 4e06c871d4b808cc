/** What the parts of a hub and of a site are given. See ../README.md. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import type { Channels } from '../../../../contracts/channels.ts';
import type { Section } from '../../kinds/messages.ts';

/** The peer of a site's channels. At the hub, a peer is the name of a Site. */
export const HUB = 'hub';

export type HubContext = ControllerContext & {
  /** Reaches admitted, connected sites; fails at once with peer-unreachable for others. */
  readonly channels: Channels;
  isConnected(site: string): boolean;
  /** Calls the listener when a connection begins, and when it ends. */
  onConnection(listener: (site: string) => void): void;
  /** Stores what a site reports in this section as `status[section.name]` of its Site. */
  accept<T>(section: Section<T>): void;
  /**
   * Sets a section's value for a site. It is sent now, or when the site next connects. Nothing is
   * sent for the section before the first call.
   */
  assign<T>(site: string, section: Section<T>, value: T): void;
  /** Signs with the hub's key. */
  sign(text: string): Promise<string>;
  /** Returns `signature`, or a new signature if a former key of the hub made the given one. */
  renewSignature(text: string, signature: string): Promise<string>;
};

export type SiteContext = ControllerContext & {
  /** The name of this cluster's Site at the hub. */
  readonly site: string;
  /** Reaches HUB; fails at once with peer-unreachable while the site is offline. */
  readonly channels: Channels;
  isConnected(): boolean;
  /** Calls the listener when a connection begins, and when it ends. */
  onConnection(listener: () => void): void;
  /** Sets a section's value for the hub. Only changes are sent, and only the newest value. */
  report<T>(section: Section<T>, value: T): void;
  /**
   * Registers the receiver of a section. `store` must resolve only when the value is durable. It
   * may be called again with the same value, and always is after it has rejected.
   */
  onAssignment<T>(section: Section<T>, store: (value: T) => Promise<void>): void;
  /** True if the hub that this site joined has signed the text. Needs no connection. */
  verify(text: string, signature: string): Promise<boolean>;
};

/**
 * A part registers its handlers and sections before its first `await`, and runs until the context's
 * signal fires. A site's parts run whether or not it is connected.
 */
export type FleetPart<Context> = (context: Context) => Promise<void>;

/** A permission that a site may grant to its hub in all namespaces. */
export type Right = { readonly verb: string; readonly group: string; readonly resource: string };

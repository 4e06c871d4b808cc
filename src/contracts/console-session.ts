/** What a node tells the console and `skein ui` about logins. */

/** An origin of the cluster's API. */
export type ConsoleServer = {
  /** Such as `https://10.0.0.1:6443`. */
  readonly origin: string;
  /** The node's name; for a name of the whole cluster, that name. */
  readonly node: string;
};

/** The content of the page's `<meta name="skein">`. */
export type ConsoleSettings = {
  /** The servers to which the page's content policy lets it connect. */
  readonly servers: readonly ConsoleServer[];
  readonly hasOpenId: boolean;
};

export type ConsoleSession = {
  /** A bearer token that every node accepts. */
  readonly token: string;
  readonly user: { readonly name: string; readonly groups: readonly string[] };
  readonly expiresAtMs: number;
};

/** A code that can be exchanged once for a session, at the node that issued it. */
export type LoginCode = {
  readonly code: string;
  readonly user: string;
  readonly validSeconds: number;
  /** SHA-256 of the node's serving certificate, as browsers show it. */
  readonly fingerprint: string;
};

/** The parameters of an authorization request that the node's settings decide. */
export type OpenIdStart = {
  readonly authorizationEndpoint: string;
  readonly clientId: string;
  readonly scope: string;
};

/** A path that opens one port of a pod or Service without other credentials. */
export type PortLink = { readonly path: string; readonly expiresAtMs: number };

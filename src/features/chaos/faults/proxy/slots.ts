/** Where proxies listen, and as which user. A proxy loads this, so it imports nothing. */

/** The most proxies of one kind in one pod. Each takes a numbered slot. */
export const SLOTS = 4;

/**
 * The user id of the proxy in slot 0; later slots count up. systemd leaves this range unassigned.
 */
export const FIRST_UID = 2_000_530_000;

export const LOOPBACK = { IPv4: '127.0.0.1', IPv6: '::1' } as const;

export const DNS_PORT = 53;

/** How often the DNS proxy sends itself a datagram, which keeps its redirect rules in effect. */
export const HEARTBEAT_MS = 500;

/** The HTTP proxy connects to the application from the ports up to this one. */
export const SOURCE_PORT_MAX = 1023;

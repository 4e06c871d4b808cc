/** What features may use of the client for dynamic DNS updates (RFC 2136). */

export { txtData } from './message.ts';
export { NameServer, type ServerSettings, type Update } from './name-server.ts';
export { isWithin } from './names.ts';
export { readServerKeys, SERVER_REMEDIES, type ServerKey } from './server-keys.ts';

/** Recognizes Go's network errors, which Docker and containerd quote when a pull fails. Pure. */

const UNREACHABLE = [
  'dial tcp',
  'dial udp',
  'no such host',
  'connection refused',
  'connection reset',
  'network is unreachable',
  'no route to host',
  'i/o timeout',
  'tls handshake timeout',
  'client.timeout exceeded',
  'context deadline exceeded',
  'server misbehaving',
  'temporary failure in name resolution',
  'unexpected eof',
  '": eof',
];

/** True if a failed pull means that the registry did not answer, rather than that it refused. */
export function isRegistryUnreachable(message: string): boolean {
  const text = message.toLowerCase();
  return UNREACHABLE.some((phrase) => text.includes(phrase));
}

/**
 * What other nodes depend on, for every message and order: its name on the wire, the roles that may
 * send it, and a body as a node sends it. A released name stays, and so does its example.
 */

import type { PeerRole } from '../../../src/mesh/types.ts';

const PEER = '12D3KooWExample';
const BYTES = Uint8Array.of(1, 2, 3);
const NAMED = { name: 'web:1' };
const SPLIT = { peer: PEER, nonce: 'n', isCutOff: false };
const PLACE = { addresses: ['/ip4/192.0.2.1/tcp/6444'], start: 2, incarnation: 'abc' };
const ENVELOPE = { actor: 'upgrade-health', term: 3 };
const SUBJECT = { apiVersion: 'v1', kind: 'Pod', namespace: 'shop', name: 'web', uid: '1' };

const OF_REPLICAS = {
  'api.address-clients': [{ ip: '192.0.2.7', port: 40_000 }],
  'consensus.control': { order: 'remove', node: PEER },
  'consensus.links': { relayed: [PEER], hiddenFrom: [PEER] },
  'consensus.propose': { deadlineMs: 5000, items: [BYTES] },
  'consensus.status': {},
  'fleet.target': null,
  'health/is-out-of-service': { asker: 'w' },
  'images.find': NAMED,
  'images.keep': [
    {
      ...NAMED,
      version: 'sha256:a',
      isOnlyMounted: false,
      namespace: 'shop',
      pullSecrets: ['pull'],
      usedOn: 'a',
      senders: ['a'],
      digest: 'sha256:a',
      sizeBytes: 1,
    },
  ],
  'images.list': {},
  'images.remove': NAMED,
  'images.take': { ...NAMED, anyArchitecture: true, loaded: [{ id: 'a', architecture: 'arm64' }] },
  'journal.append': [
    { id: 'a-1', time: '2027', topic: 'node', subject: SUBJECT, text: 'up', details: ['a'] },
  ],
  'journal.fetch': { topic: 'node', since: '' },
  'liveness.confirm': { peer: PEER },
  'liveness.doubt': { silentMs: 0 },
  'liveness.report': null,
  'members.free-space': BYTES,
  'node-leases.renew': null,
  'node.access-settings': { hasNews: true },
  'node.actors': {},
  'node.configuration': {},
  'node.details': {},
  'node.end-faults': null,
  'node.grant': null,
  'node.health': {},
  'node.history': { kind: 'Pod', namespace: 'shop', name: '', top: 'cpu', range: '1h' },
  'node.keys': { generation: 1, phase: 'trust' },
  'node.leave': {},
  'node.log': { path: 'syslog', offset: 0 },
  'node.members': { membersRevision: 7 },
  'node.metrics': {},
  'node.paths': null,
  'node.probes': {},
  'node.proxy': {},
  'node.removed': { clusterId: 'c' },
  'node.secrets': {},
  'node.traffic-host': null,
  'node.traffic-probes': [{ kind: 'port', address: '192.0.2.1', port: 80 }],
  'node.usage': {},
  'orders.deliver': { ...ENVELOPE, message: undefined },
  'pod-network/probe-back': {},
  'restores.runs': { schedule: 'nightly' },
  'store.checksum': 12,
  'witness.ask-leader': SPLIT,
  'witness.discard': 12,
  'witness.order': { ...ENVELOPE, message: undefined },
  'witness.peers': { peers: [{ peer: PEER, ...PLACE, witness: true }], revision: 7 },
};

const OF_WORKERS = {
  'worker.call': { method: 'get', text: '[]', manager: 'skein' },
  'worker.chaos-stop': null,
  'worker.clock': { hasChanged: true },
  'worker.images.find': NAMED,
  'worker.leave': null,
  'worker.ping': null,
  'worker.relay': { node: 'a', method: 'pod-network/probe-back' },
  'worker.status': { check: true },
  'worker.sync': null,
};

const OF_WITNESSES = {
  'witness.announce': PLACE,
  'witness.confirm-term': 3,
  'witness.descriptors': { isExhausted: true },
  'witness.leader-addresses': SPLIT,
  'witness.leave': {},
  'witness.snapshot': 12,
};

const sentBy = (senders: readonly PeerRole[], bodies: Readonly<Record<string, unknown>>) =>
  Object.entries(bodies).map(([method, body]) => ({ method, senders, body }));

export const MESSAGES = [
  ...sentBy(['replica'], OF_REPLICAS),
  ...sentBy(['worker'], OF_WORKERS),
  ...sentBy(['witness'], OF_WITNESSES),
  ...sentBy(['replica', 'worker'], { 'worker.confirm-term': 3 }),
  ...sentBy(['replica', 'witness'], { 'consensus.levels': {}, 'node.clock': { hasChanged: true } }),
];

/** By the name of the order's actor. */
export const ORDERS: Readonly<Record<string, unknown>> = {
  'backup-tasks': { kind: 'renew', window: 'a' },
  installer: { action: 'confirm', id: 'a' },
  rebooter: { endBoot: 'a' },
  'restore-cancellations': 'a',
  'restore-tasks': { id: 'a', restore: 'b', task: { kind: 'run' } },
  'upgrade-health': {},
};

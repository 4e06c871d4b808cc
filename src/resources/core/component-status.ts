/**
 * ComponentStatuses: health of the control plane's components. They are computed, not stored, and
 * always healthy. Reading them is a linearizable read, which needs a quorum. With a quorum there is
 * a leader, and the leader runs the scheduler and the controllers.
 */
import { column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import type { ComponentStatus } from '../generated/kinds.ts';

/** The components, by the names that monitoring expects. */
const COMPONENTS = ['controller-manager', 'etcd-0', 'scheduler'];

/** The declaration of ComponentStatus. */
export const componentStatusKind = declareKind<ComponentStatus>({
  ...PLAIN,
  group: '',
  version: 'v1',
  kind: 'ComponentStatus',
  plural: 'componentstatuses',
  shortNames: ['cs'],
  namespaced: false,
  schema: 'io.k8s.api.core.v1.ComponentStatus',
  deprecated: 'v1 ComponentStatus is deprecated in v1.19+',
  writesRefused: 'component statuses are found out, not written',
  computed: () =>
    COMPONENTS.map((name) => ({
      apiVersion: 'v1',
      kind: 'ComponentStatus',
      metadata: { name },
      conditions: [{ type: 'Healthy', status: 'True', message: 'ok' }],
    })),
  columns: [
    NAME_COLUMN,
    column('Status', 'Whether it is healthy.'),
    column('Message', 'What it says.'),
    column('Error', 'What is wrong with it.'),
  ],
  cells: ({ metadata, conditions }) => {
    const healthy = (conditions ?? []).find(({ type }) => type === 'Healthy');
    const { status, message = '', error = '' } = healthy ?? {};
    const word = status === undefined ? 'Unknown' : status === 'True' ? 'Healthy' : 'Unhealthy';
    return [metadata.name, word, message, error];
  },
});

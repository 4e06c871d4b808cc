/**
 * FlowSchemas and PriorityLevelConfigurations (API Priority and Fairness): requests share the API's
 * concurrency by priority level.
 */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { findCondition } from '../common/conditions.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import { olderVersion } from '../common/older-version.ts';
import type {
  FlowSchema,
  LimitedPriorityLevelConfiguration,
  PriorityLevelConfiguration,
} from '../generated/kinds.ts';
import { METADATA_PARTS } from '../object-meta.ts';
import type { KubeObject } from '../types.ts';
import { validateFlowSchema, validateLevelStatus, validatePriorityLevel } from './validation.ts';

const GROUP = 'flowcontrol.apiserver.k8s.io';
const NONE = '<none>';
const SHARES = 30;
/** Releases that deprecated each older version and removed it. */
const OLDER = {
  v1beta3: ['v1.29', 'v1.32'],
  v1beta2: ['v1.26', 'v1.29'],
  v1beta1: ['v1.23', 'v1.26'],
} as const;

/** Until v1beta2, `nominalConcurrencyShares` was `assuredConcurrencyShares`. */
type OldLimited = LimitedPriorityLevelConfiguration & { assuredConcurrencyShares?: number };

/** The declaration of FlowSchema. */
export const flowSchemaKind = declareKind<FlowSchema>({
  ...common('FlowSchema'),
  plural: 'flowschemas',
  served: olderVersions<FlowSchema>('FlowSchema'),
  defaults: (schema) => {
    schema.spec ??= { priorityLevelConfiguration: { name: '' } };
    schema.spec.matchingPrecedence ||= 1000;
  },
  prepareCreate: (schema) => {
    schema.status = {};
  },
  validate: validateFlowSchema,
  validateStatusUpdate: validateLevelStatus,
  columns: [
    NAME_COLUMN,
    column('PriorityLevel', 'The level whose capacity its requests share.'),
    column('MatchingPrecedence', 'The lowest that matches a request counts.'),
    column('DistinguisherMethod', 'What tells its flows apart.'),
    AGE_COLUMN,
    column('MissingPL', 'Whether its level does not exist.'),
  ],
  cells: (schema, nowMs) => {
    const { spec, status } = schema;
    return [
      schema.metadata.name,
      spec?.priorityLevelConfiguration?.name ?? '',
      spec?.matchingPrecedence ?? 0,
      spec?.distinguisherMethod?.type ?? NONE,
      ageCell(schema, nowMs),
      findCondition({ status }, 'Dangling')?.status ?? '?',
    ];
  },
});

/** The declaration of PriorityLevelConfiguration. */
export const priorityLevelKind = declareKind<PriorityLevelConfiguration>({
  ...common('PriorityLevelConfiguration'),
  plural: 'prioritylevelconfigurations',
  served: olderVersions<PriorityLevelConfiguration>('PriorityLevelConfiguration', (level) => level),
  defaults: defaultLevel,
  prepareCreate: (level) => {
    level.status = {};
  },
  validate: validatePriorityLevel,
  validateStatusUpdate: validateLevelStatus,
  columns: [
    NAME_COLUMN,
    column('Type', 'Limited, or Exempt from all limits.'),
    column('NominalConcurrencyShares', 'Its part of the capacity.'),
    column('Queues', 'How many queues it has.'),
    column('HandSize', 'How many queues one flow may use.'),
    column('QueueLengthLimit', 'How many requests one queue holds.'),
    AGE_COLUMN,
  ],
  cells: (level, nowMs) => {
    const limited = level.spec?.limited;
    const queuing = limited?.limitResponse?.queuing;
    return [
      level.metadata.name,
      level.spec?.type ?? '',
      limited?.nominalConcurrencyShares ?? NONE,
      queuing?.queues ?? NONE,
      queuing?.handSize ?? NONE,
      queuing?.queueLengthLimit ?? NONE,
      ageCell(level, nowMs),
    ];
  },
});

function common(kind: string) {
  return {
    ...PLAIN,
    group: GROUP,
    version: 'v1',
    kind,
    namespaced: false,
    schema: `io.k8s.api.flowcontrol.v1.${kind}`,
    hasStatus: true,
    statusKeeps: METADATA_PARTS,
    countsGeneration: true,
  };
}

function defaultLevel(level: PriorityLevelConfiguration): void {
  level.spec ??= { type: '' };
  const { limited, exempt } = level.spec;
  if (exempt !== undefined) {
    exempt.nominalConcurrencyShares ??= 0;
    exempt.lendablePercent ??= 0;
  }
  if (limited === undefined) return;
  limited.nominalConcurrencyShares ??= SHARES;
  limited.lendablePercent ??= 0;
  const queuing = limited.limitResponse?.queuing;
  if (queuing === undefined) return;
  queuing.handSize ||= 8;
  queuing.queues ||= 64;
  queuing.queueLengthLimit ||= 50;
}

/**
 * Declares the older versions. For PriorityLevelConfigurations, pass `levelOf`, which returns the
 * object as that type, so that its concurrency shares are defaulted and converted.
 */
function olderVersions<T extends KubeObject>(
  kind: string,
  levelOf?: (object: T) => PriorityLevelConfiguration,
) {
  return (['v1beta3', 'v1beta2', 'v1beta1'] as const).map((version) => {
    const options = { storage: `${GROUP}/v1`, lifetime: OLDER[version] };
    if (levelOf === undefined) return olderVersion<T>(kind, GROUP, version, options);
    const limitedOf = (object: T): OldLimited | undefined => levelOf(object).spec?.limited;
    if (version === 'v1beta3') {
      const defaults = (object: T) => {
        const limited = limitedOf(object);
        // Before v1, zero meant unset.
        if (limited !== undefined) limited.nominalConcurrencyShares ||= SHARES;
      };
      return olderVersion<T>(kind, GROUP, version, { ...options, defaults });
    }
    const convert = {
      toStorage: (object: T) => {
        const limited = limitedOf(object);
        if (limited === undefined) return;
        limited.nominalConcurrencyShares = limited.assuredConcurrencyShares || SHARES;
        delete limited.assuredConcurrencyShares;
      },
      fromStorage: (object: T) => {
        const limited = limitedOf(object);
        if (limited === undefined) return;
        limited.assuredConcurrencyShares = limited.nominalConcurrencyShares ?? SHARES;
        delete limited.nominalConcurrencyShares;
      },
    };
    return olderVersion<T>(kind, GROUP, version, { ...options, convert });
  });
}

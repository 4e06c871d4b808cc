/** Events: reports about an object, kept for an hour. Served in core/v1 and events.k8s.io/v1. */

import { column, NAME_COLUMN, wideColumn } from '../common/columns.ts';
import { assignOptional, declareKind, PLAIN, validatorsOf } from '../common/declare-kind.ts';
import { sameMeaning } from '../common/equality.ts';
import { immutable, invalid, required } from '../common/field-errors.ts';
import { ageOf } from '../common/human-duration.ts';
import { labelKeyProblems } from '../common/names-validation.ts';
import { validateGrammar } from '../common/values-validation.ts';
import type { Event, EventsEvent } from '../generated/kinds.ts';
import type { FieldError, KubeObject, ServedVersion } from '../types.ts';

const TTL_MS = 60 * 60 * 1000;

/** Fields with different names: in events.k8s.io, and in core. */
const RENAMED = [
  ['regarding', 'involvedObject'],
  ['note', 'message'],
  ['deprecatedSource', 'source'],
  ['deprecatedFirstTimestamp', 'firstTimestamp'],
  ['deprecatedLastTimestamp', 'lastTimestamp'],
  ['deprecatedCount', 'count'],
  ['reportingController', 'reportingComponent'],
] as const;

const TYPES: readonly (string | undefined)[] = ['Normal', 'Warning'];
const WORDS_MAX = 128;
const MESSAGE_MAX = 1024;
/** Deprecated fields that new Events must not set. */
const OLD_FIELDS = ['firstTimestamp', 'lastTimestamp', 'count', 'source'] as const;
const FIXED_FIELDS = [
  'involvedObject',
  'reason',
  'message',
  ...OLD_FIELDS,
  'type',
  'eventTime',
  'action',
  'related',
] as const;

/** The declaration of Event. */
export const eventKind = declareKind<Event>({
  ...PLAIN,
  group: '',
  version: 'v1',
  kind: 'Event',
  plural: 'events',
  shortNames: ['ev'],
  namespaced: true,
  schema: 'io.k8s.api.core.v1.Event',
  served: [
    {
      ...inOwnGroup('v1'),
      validators: validatorsOf<Event>({
        nameRule: 'dns-subdomain',
        namespaced: true,
        validate: (event) => validateEvent(event, 'reportingController'),
        validateCreate: validateNewEvent,
        validateUpdate: validateEventUpdate,
      }),
    },
    {
      ...inOwnGroup('v1beta1'),
      deprecated:
        'events.k8s.io/v1beta1 Event is deprecated in v1.19+, unavailable in v1.25+; use events.k8s.io/v1 Event',
    },
  ],
  createOnUpdate: true,
  nameRule: 'path-segment',
  ttlMs: TTL_MS,
  plainFinalizers: true,
  validate: (event) => validateEvent(event),
  selectableFields: (event) => ({
    'involvedObject.kind': event.involvedObject?.kind ?? '',
    'involvedObject.namespace': event.involvedObject?.namespace ?? '',
    'involvedObject.name': event.involvedObject?.name ?? '',
    'involvedObject.uid': event.involvedObject?.uid ?? '',
    'involvedObject.apiVersion': event.involvedObject?.apiVersion ?? '',
    'involvedObject.resourceVersion': event.involvedObject?.resourceVersion ?? '',
    'involvedObject.fieldPath': event.involvedObject?.fieldPath ?? '',
    // Selectable fields of events.k8s.io.
    'regarding.kind': event.involvedObject?.kind ?? '',
    'regarding.namespace': event.involvedObject?.namespace ?? '',
    'regarding.name': event.involvedObject?.name ?? '',
    'regarding.uid': event.involvedObject?.uid ?? '',
    reason: event.reason ?? '',
    reportingComponent: event.reportingComponent ?? '',
    reportingController: event.reportingComponent ?? '',
    source: event.source?.component || event.reportingComponent || '',
    type: event.type ?? '',
  }),
  columns: [
    column('Last Seen', 'Time since it last happened.'),
    column('Type', 'Normal or Warning.'),
    column('Reason', 'Why, in one word.'),
    column('Object', 'The object it happened to.'),
    wideColumn('Subobject', 'The part of the object.'),
    wideColumn('Source', 'Who reported it.'),
    column('Message', 'What happened.'),
    wideColumn('First Seen', 'Time since it first happened.'),
    wideColumn('Count', 'How often it happened.'),
    { ...NAME_COLUMN, priority: 1 },
  ],
  cells: eventCells,
});

function inOwnGroup(version: string): ServedVersion<Event> {
  return {
    group: 'events.k8s.io',
    version,
    schema: `io.k8s.api.events.${version}.Event`,
    toStorage: eventToCore,
    fromStorage: eventFromCore,
  };
}

function eventCells(event: Event, nowMs: number) {
  const first = ageOf(event.firstTimestamp || event.eventTime, nowMs);
  const last =
    event.series !== undefined
      ? ageOf(event.series.lastObservedTime, nowMs)
      : event.lastTimestamp
        ? ageOf(event.lastTimestamp, nowMs)
        : first;
  const { kind = '', name = '', fieldPath = '' } = event.involvedObject ?? {};
  return [
    last,
    event.type ?? '',
    event.reason ?? '',
    kind === '' ? name : `${kind.toLowerCase()}/${name}`,
    fieldPath,
    sourceOf(event),
    (event.message ?? '').trim(),
    first,
    event.series?.count ?? (event.count || 1),
    event.metadata.name,
  ];
}

function sourceOf(event: Event): string {
  const component = event.source?.component || event.reportingComponent || '';
  const instance = event.source?.host || event.reportingInstance || '';
  return instance === '' ? component : `${component}, ${instance}`;
}

/** Converts an Event from events.k8s.io/v1 to core/v1. */
function eventToCore(object: KubeObject): Event {
  const { apiVersion: _version, ...rest } = object as EventsEvent;
  const fields: Record<string, unknown> = { ...rest };
  const converted: Record<string, unknown> = { apiVersion: 'v1', kind: 'Event' };
  for (const [theirs, ours] of RENAMED) {
    if (fields[theirs] !== undefined) converted[ours] = fields[theirs];
    delete fields[theirs];
  }
  const event = { ...converted, ...fields, kind: 'Event' } as Event;
  event.involvedObject ??= {};
  return event;
}

/** Converts a stored Event to events.k8s.io/v1. */
function eventFromCore(event: Event): EventsEvent {
  const fields: Record<string, unknown> = { ...event };
  for (const [theirs, ours] of RENAMED) {
    if (fields[ours] !== undefined) fields[theirs] = fields[ours];
    delete fields[ours];
  }
  const shown = { ...fields, apiVersion: 'events.k8s.io/v1', kind: 'Event' } as EventsEvent;
  assignOptional(shown, 'eventTime', event.eventTime);
  // Required in events.k8s.io, while the core group omits a zero.
  if (shown.series !== undefined)
    shown.series = { ...shown.series, count: shown.series.count ?? 0 };
  return shown;
}

/**
 * Validates an Event: its namespace must suit the involved object's, and with an `eventTime`, it
 * must name its reporting controller. `controllerField`: the version's name for the reporting
 * controller.
 */
function validateEvent(event: Event, controllerField = 'reportingComponent'): FieldError[] {
  const about = event.involvedObject?.namespace ?? '';
  const lives = event.metadata.namespace ?? '';
  const isNew = event.eventTime !== undefined;
  // Events about cluster-scoped objects are in `default`; those with an `eventTime` may be in
  // `kube-system`, too.
  const homes = isNew ? ['default', 'kube-system'] : ['default'];
  const fits = about === '' ? homes.includes(lives) : isNew || about === lives;
  const errors = fits
    ? []
    : [invalid('involvedObject.namespace', about, 'does not match event.namespace')];
  return isNew ? [...errors, ...reportErrors(event, controllerField)] : errors;
}

/** Validates a new Event of events.k8s.io/v1. */
function validateNewEvent(event: Event): FieldError[] {
  const { eventTime, type = '' } = event;
  return [
    ...seriesErrors(event),
    ...(eventTime === undefined ? [required('eventTime')] : []),
    ...(TYPES.includes(type) ? [] : [invalid('type', '', `has invalid value: ${type}`)]),
    ...OLD_FIELDS.filter((field) => isSet(event[field])).map((field) =>
      invalid(field, '', 'needs to be unset'),
    ),
  ];
}

/** Validates an update in events.k8s.io/v1: only `series` may change. */
function validateEventUpdate(event: Event, old: Event): FieldError[] {
  // An absent source equals an empty one.
  const [now, before] = [event, old].map((one) => ({ source: {}, ...one }));
  const changed = (field: keyof Event, name: string = field) =>
    sameMeaning(now?.[field], before?.[field]) ? [] : [immutable(name, event[field] ?? '')];
  return [
    ...(sameMeaning(event.series, old.series) ? [] : seriesErrors(event)),
    ...FIXED_FIELDS.flatMap((field) => changed(field)),
    ...changed('reportingComponent', 'reportingController'),
    ...changed('reportingInstance'),
  ];
}

function reportErrors(event: Event, controllerField: string): FieldError[] {
  const { reportingComponent: controller = '', message = '' } = event;
  return [
    ...(controller === '' ? [required(controllerField)] : []),
    ...validateGrammar(controller, labelKeyProblems, controllerField),
    ...(['reportingInstance', 'action', 'reason'] as const).flatMap((field) => {
      const text = event[field] ?? '';
      return text === '' ? [required(field)] : lengthErrors(text, WORDS_MAX, field);
    }),
    ...lengthErrors(message, MESSAGE_MAX, 'message'),
  ];
}

function lengthErrors(text: string, max: number, field: string): FieldError[] {
  if (Buffer.byteLength(text) <= max) return [];
  return [invalid(field, '', `can have at most ${max} characters`)];
}

function seriesErrors({ series }: Event): FieldError[] {
  if (series === undefined) return [];
  return [
    ...((series.count ?? 0) < 2 ? [invalid('series.count', '', 'should be at least 2')] : []),
    ...(series.lastObservedTime === undefined ? [required('series.lastObservedTime')] : []),
  ];
}

/**
 * True if a deprecated field has a value. An empty `source` and a `count` of zero count as unset.
 */
const isSet = (value: Event[(typeof OLD_FIELDS)[number]]): boolean =>
  typeof value === 'object' ? Object.values(value).some(Boolean) : Boolean(value);

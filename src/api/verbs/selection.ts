/**
 * Selection for lists and watches: label and field selectors, and a single name. They apply to the
 * object in the requested version: where that needs a webhook, objects are converted first.
 */

import {
  type FieldSelector,
  matchesFieldSelector,
  parseFieldSelector,
  unsupportedField,
} from '../../resources/common/fields.ts';
import {
  matchesSelector,
  parseLabelSelector,
  type Selector,
} from '../../resources/common/labels.ts';
import type { KubeObject, ResourceKind } from '../../resources/types.ts';
import type { StoredObject } from '../../store/types.ts';
import { convertedForm, currentObject } from '../objects/versions.ts';
import { badRequest } from '../status.ts';
import type { SelectorOptions, Target } from '../types.ts';

/** Fields that are equal in every version. */
const NEVER_CONVERTED: ReadonlySet<string> = new Set(['metadata.name', 'metadata.namespace']);

export type Selection = {
  readonly kind: ResourceKind;
  readonly labels: Selector;
  readonly fields: FieldSelector;
  /** True if nothing is filtered. */
  readonly all: boolean;
  /** The only selected name, if the field selector or the target has one. */
  readonly name: string | undefined;
  /** Substrings of the JSON of every selected object, if its stored form is served. */
  readonly needles: readonly Buffer[];
  /** True if objects must be converted (`convertAhead`) before `selects`. */
  readonly afterConversion: boolean;
};

/** Parses the selectors of a request; 400 for a malformed one. */
export function parseSelection(target: Target, options: SelectorOptions): Selection {
  const { kind } = target;
  const labels = labelsOf(options.labelSelector ?? '');
  const fields = [...fieldsOf(kind, options.fieldSelector ?? '')];
  if (target.name !== undefined) {
    fields.push({ field: 'metadata.name', operator: '=', value: target.name });
  }
  const named = fields.find(({ field, operator }) => field === 'metadata.name' && operator === '=');
  // Stored JSON is canonical, so a label with the selected value must occur in it literally: most
  // objects of a large list are excluded without parsing them.
  const needles = labels
    .filter(({ operator }) => operator === '=')
    .map(({ key, values: [value] }) =>
      Buffer.from(`${JSON.stringify(key)}:${JSON.stringify(value ?? '')}`, 'utf8'),
    );
  const all = labels.length === 0 && fields.length === 0;
  const looksInside = labels.length > 0 || fields.some(({ field }) => !NEVER_CONVERTED.has(field));
  const afterConversion = looksInside && kind.custom?.conversion !== undefined;
  return { kind, labels, fields, all, name: named?.value, needles, afterConversion };
}

/** True if the selection matches the object. */
export function selects(selection: Selection, item: StoredObject): boolean {
  if (selection.all) return true;
  const { kind, labels, fields, needles, afterConversion } = selection;
  const converted = afterConversion ? convertedForm(kind, item) : undefined;
  if (converted === undefined) {
    for (const needle of needles) if (!item.bytes.includes(needle)) return false;
  }
  const { metadata } = converted ?? (item.object as KubeObject);
  return (
    matchesSelector(labels, metadata.labels) &&
    matchesFieldSelector(kind, fields, selectable(selection, item))
  );
}

/**
 * Selectable fields of custom resources are those of one version, and may be set by defaults only.
 */
function selectable({ kind, fields }: Selection, item: StoredObject): KubeObject {
  return fields.length === 0 ? (item.object as KubeObject) : currentObject(kind, item);
}

function labelsOf(text: string): Selector {
  if (text === '') return [];
  const parsed = parseLabelSelector(text);
  if (parsed.kind === 'invalid') throw badRequest(parsed.message);
  return parsed.selector;
}

function fieldsOf(kind: ResourceKind, text: string): FieldSelector {
  if (text === '') return [];
  const parsed = parseFieldSelector(text);
  if (parsed.kind === 'invalid') throw badRequest(parsed.message);
  const problem = unsupportedField(kind, parsed.selector);
  if (problem !== undefined) throw badRequest(problem);
  return parsed.selector;
}

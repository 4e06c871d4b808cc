/** The checks of a Bundle's spec that its schema cannot make. The hub and the command share them. */

import { fieldErrorText } from '../../../resources/common/field-errors.ts';
import {
  formatSelector,
  parseLabelSelector,
  requirementsOf,
} from '../../../resources/common/labels.ts';
import { validateLabelSelector } from '../../../resources/common/selectors-validation.ts';
import type { LabelSelector } from '../../../resources/generated/kinds.ts';
import { type BundleSpec, type RolloutState, type Settings, sourceOf } from './bundle.ts';
import { canonicalText, unpackFiles } from './bundle-content.ts';
import { revisionName } from './bundle-revision.ts';

/** With the content they have to fit into one object, also when quoted. */
const SETTINGS_KIB_MAX = 192;

/** What a spec asks of the hub. Rejects with the field and the remedy. */
export async function requestOf(name: string, spec: BundleSpec): Promise<RolloutState['request']> {
  checkSettings(spec);
  await unpackFiles(spec.content);
  const selector = formatSelector(requirementsOf(spec.selector) ?? []);
  const parsed = parseLabelSelector(selector);
  if (parsed.kind === 'invalid') throw new Error(`selector: ${parsed.message}`);
  return { revision: revisionName(sourceOf(name, spec)), attempt: spec.attempt ?? 0, selector };
}

/** Throws with the field and the remedy. */
export function checkSettings({
  selector,
  values,
  valuesByLabel,
  divide,
  rollout,
}: Settings): void {
  const within = (field: string, items: readonly { readonly selector?: LabelSelector }[] = []) =>
    items.flatMap((item, index) =>
      validateLabelSelector(item.selector ?? {}, `${field}[${index}].selector`),
    );
  const [error] = [
    ...validateLabelSelector(selector ?? {}, 'selector'),
    ...within('valuesByLabel', valuesByLabel),
    ...within('divide.weights', divide?.weights),
    ...within('rollout.waves', rollout?.waves),
  ];
  if (error) throw new Error(fieldErrorText(error));
  if (Buffer.byteLength(canonicalText([values, valuesByLabel, divide])) > SETTINGS_KIB_MAX * 1024)
    throw new Error(
      `values and valuesByLabel have more than ${SETTINGS_KIB_MAX} KiB; move what is large into the files`,
    );
}

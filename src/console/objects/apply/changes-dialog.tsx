/** Shows what patches or applied manifests will change, and writes them. */

import { Button } from '../../ui/button.tsx';
import { Dialog } from '../../ui/dialog.tsx';
import { toast } from '../../ui/toast.tsx';
import { TaskFailure, useTask } from '../common/task.tsx';
import { counted, type Fields, isFields, LAST_APPLIED, without } from '../common/values.ts';
import { Diff } from '../editor/diff.tsx';
import { applyChanges, nameOf, type Reviewed } from './changes.ts';

type ChangesDialogProps = {
  readonly changes: readonly Reviewed[];
  readonly onApplied: () => void;
  readonly onClose: () => void;
};

export function ChangesDialog({ changes, onApplied, onClose }: ChangesDialogProps) {
  const task = useTask();
  const apply = async () => {
    await applyChanges(changes);
    toast(`Applied ${changes.map(({ object }) => nameOf(object)).join(', ')}.`);
    onApplied();
  };
  const overwrites = changes.some(({ conflicts }) => conflicts.length > 0);
  const footer = (
    <>
      <Button onClick={onClose}>Cancel</Button>
      <Button type="submit" variant={overwrites ? 'danger' : 'primary'} busy={task.busy}>
        {overwrites ? 'Overwrite and apply' : 'Apply'}
      </Button>
    </>
  );
  return (
    <Dialog
      wide
      title={`Changes to ${counted(changes.length, 'object')}`}
      footer={footer}
      onClose={onClose}
      onSubmit={() => task.run(apply)}
    >
      <TaskFailure of={task} />
      {changes.map((change, index) => (
        <ChangeView key={index} change={change} />
      ))}
    </Dialog>
  );
}

function ChangeView({ change }: { readonly change: Reviewed }) {
  const { object, before, after, conflicts, warnings } = change;
  const isSecret = object.apiVersion === 'v1' && object.kind === 'Secret';
  const [old, next] = isSecret ? hideValues(before ?? {}, after) : [before, after];
  const notices = conflicts.map((text) => `Applying takes over ${text}.`);
  return (
    <div class="stack">
      <h3>
        {nameOf(object)}
        {object.namespace && ` in ${object.namespace}`}
        {before === undefined && ' (new)'}
      </h3>
      {[...notices, ...warnings].map((text) => (
        <p key={text} class="notice warning">
          {text}
        </p>
      ))}
      <Diff before={before && old} after={next} label={`Differences of ${nameOf(object)}`} />
    </div>
  );
}

/** Masks the values in two versions of a Secret, so that a diff shows only which values differ. */
function hideValues(before: Fields, after: Fields): readonly Fields[] {
  const fieldsAt = (holder: Fields, name: string) => (isFields(holder[name]) ? holder[name] : {});
  return [before, after].map((secret) => {
    const hidden = ['data', 'stringData'].flatMap((name) => {
      const entries = Object.entries(fieldsAt(secret, name)).map(([key, value]) => [
        key,
        value === fieldsAt(before, name)[key] ? '(hidden)' : '(hidden, new)',
      ]);
      return name in secret ? [[name, Object.fromEntries(entries)]] : [];
    });
    const metadata = fieldsAt(secret, 'metadata');
    const annotations = without(fieldsAt(metadata, 'annotations'), LAST_APPLIED);
    const shown = 'annotations' in metadata ? { ...metadata, annotations } : metadata;
    return { ...secret, ...Object.fromEntries(hidden), metadata: shown };
  });
}

/**
 * The dialog for an action that takes one request. If that fails, the dialog stays open with the
 * error.
 */

import type { ComponentChildren } from 'preact';
import type { KubeObject } from '../../api/types.ts';
import { Button } from '../../ui/button.tsx';
import { Dialog } from '../../ui/dialog.tsx';
import { toast } from '../../ui/toast.tsx';
import { TaskFailure, useTask } from '../common/task.tsx';

export type ActionProps = { readonly object: KubeObject; readonly onClose: () => void };

type ActionDialogProps = ActionProps & {
  /** The text of the button, and the start of the title. */
  readonly verb: string;
  /**
   * Performs the action, and returns the success message. Undefined while the action is not
   * possible.
   */
  readonly act: (() => Promise<string>) | undefined;
  readonly danger?: boolean;
  readonly wide?: boolean;
  readonly children: ComponentChildren;
};

export function ActionDialog(props: ActionDialogProps) {
  const { object, verb, act, danger, wide = false, onClose } = props;
  const task = useTask();
  const submit = async () => {
    if (act === undefined) return;
    toast(await act());
    onClose();
  };
  const footer = (
    <>
      <Button onClick={onClose}>Cancel</Button>
      <Button
        type="submit"
        variant={danger ? 'danger' : 'primary'}
        busy={task.busy}
        disabled={!act}
      >
        {verb}
      </Button>
    </>
  );
  return (
    <Dialog
      title={`${verb} ${object.kind} ${object.metadata.name}`}
      wide={wide}
      footer={footer}
      onClose={onClose}
      onSubmit={() => task.run(submit)}
    >
      <TaskFailure of={task} />
      {props.children}
    </Dialog>
  );
}

/** Modal dialogs on the browser's own element, which traps the focus and closes on Escape. */

import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { Button, IconButton } from './button.tsx';

type DialogProps = {
  readonly title: string;
  readonly onClose: () => void;
  /** Called for Enter in a field, and for a button of the type `submit`. */
  readonly onSubmit?: () => void;
  readonly footer?: ComponentChildren;
  readonly wide?: boolean;
  readonly class?: string;
  readonly children?: ComponentChildren;
};

/** Open for as long as it is rendered. Afterwards the focus returns to where it was. */
export function Dialog(props: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useLayoutEffect(() => {
    const dialog = element.current;
    const opener = document.activeElement as HTMLElement | null;
    dialog?.showModal();
    return () => {
      dialog?.close();
      opener?.focus();
    };
  }, []);
  const submit = (event: Event) => {
    event.preventDefault();
    props.onSubmit?.();
  };
  const cancel = (event: Event) => {
    // A file input inside fires a `cancel` of its own.
    if (event.target !== element.current) return;
    event.preventDefault();
    props.onClose();
  };
  return (
    <dialog
      ref={element}
      class={props.wide ? 'wide' : props.class}
      aria-labelledby={titleId}
      onCancel={cancel}
    >
      <form onSubmit={submit}>
        <h2 id={titleId}>{props.title}</h2>
        <div class="dialog-body">{props.children}</div>
        {props.footer && <div class="dialog-footer">{props.footer}</div>}
        {/* Last, so that the first field or button gets the focus. */}
        <IconButton
          icon="close"
          label="Close"
          class="icon-only dialog-close"
          onClick={props.onClose}
        />
      </form>
    </dialog>
  );
}

type Question = {
  readonly title: string;
  readonly body?: ComponentChildren;
  /** The text of the confirming button. */
  readonly action: string;
  readonly danger?: boolean;
};

const asked = signal<Question & { readonly answer: (yes: boolean) => void }>();

/**
 * Resolves to whether the user agreed. An earlier question that is still open counts as declined.
 */
export function confirm(question: Question): Promise<boolean> {
  asked.peek()?.answer(false);
  return new Promise((resolve) => {
    const answer = (yes: boolean) => {
      asked.value = undefined;
      resolve(yes);
    };
    asked.value = { ...question, answer };
  });
}

/** Shows the question of `confirm`; rendered once, by the shell. */
export function Confirmation() {
  if (asked.value === undefined) return null;
  const { title, body, action, danger, answer } = asked.value;
  const footer = (
    <>
      <Button onClick={() => answer(false)}>Cancel</Button>
      <Button type="submit" variant={danger ? 'danger' : 'primary'}>
        {action}
      </Button>
    </>
  );
  return (
    <Dialog
      title={title}
      footer={footer}
      onClose={() => answer(false)}
      onSubmit={() => answer(true)}
    >
      {body}
    </Dialog>
  );
}

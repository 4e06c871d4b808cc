/** Copy buttons, and shell commands that have one. */

import { IconButton } from './button.tsx';
import { site } from './routes.ts';
import { toast } from './toast.tsx';

export function CopyButton(props: { readonly text: string; readonly label?: string }) {
  const copy = () =>
    navigator.clipboard.writeText(props.text).then(
      () => toast('Copied.'),
      () => toast('The browser refused to copy. Select the text and copy it.', 'warning'),
    );
  return <IconButton icon="copy" label={props.label ?? 'Copy'} onClick={copy} />;
}

/**
 * A shell command to copy. In a site's console it gets a note about the context, because run as
 * written it would act on the hub.
 */
export function Command({ text }: { readonly text: string }) {
  return (
    <>
      {site !== undefined && (
        <p class="muted">
          At the site, or with <code>--context {site}</code>:
        </p>
      )}
      <div class="command">
        <code>{text}</code>
        <CopyButton text={text} label="Copy the command" />
      </div>
    </>
  );
}

/** Shows how two values differ as YAML. Signs mark the lines, besides the colours. */

import { useMemo } from 'preact/hooks';
import { diffLines } from './diff-lines.ts';
import { writeSortedYaml } from './manifests.ts';

const FORMS = {
  same: ['span', ' '],
  removed: ['del', '-'],
  added: ['ins', '+'],
  skipped: ['span', '⋯'],
} as const;

type DiffProps = { readonly before: unknown; readonly after: unknown; readonly label?: string };

/** `before` is undefined for something new. */
export function Diff({ before, after, label = 'Differences' }: DiffProps) {
  const lines = useMemo(
    () => diffLines(before === undefined ? '' : writeSortedYaml(before), writeSortedYaml(after)),
    [before, after],
  );
  if (lines.length === 0) return <p class="notice">There is no difference.</p>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard scrolls a long diff from here
    <section class="object-diff mono" aria-label={label} tabIndex={0}>
      {lines.map(({ type, text }, index) => {
        const [Tag, sign] = FORMS[type];
        return (
          <Tag key={index} class={type === 'skipped' ? 'muted' : undefined}>
            {`${sign} ${text}`}
          </Tag>
        );
      })}
    </section>
  );
}

/** Jumps to a page, a kind or an object by its name: a combobox in a dialog. */

import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { kinds } from '../api/discovery.ts';
import { titleOf } from '../api/refs.ts';
import type { PageEntry } from '../extension.ts';
import { Dialog } from '../ui/dialog.tsx';
import { listHref, navigate, pageHref } from '../ui/location.ts';
import { useObjectDestinations } from './object-destinations.ts';
import { useOfferedPages } from './pages.ts';
import { matching, topicsOf } from './topics.ts';

/** Objects are searched only from this many characters on: a shorter text matches most names. */
const OBJECT_TEXT_MIN = 2;
const OBJECTS_SHOWN_MAX = 30;

export function Palette({ onClose }: { readonly onClose: () => void }) {
  const [text, setText] = useState('');
  const [active, setActive] = useState(0);
  const objects = useObjectDestinations(text.trim().length >= OBJECT_TEXT_MIN);
  const pages = useOfferedPages();
  const found = [
    ...matching(
      useMemo(() => destinations(pages), [kinds.value, pages]),
      text,
    ),
    ...matching(objects.destinations, text).slice(0, OBJECTS_SHOWN_MAX),
  ];
  useLayoutEffect(() => {
    document.getElementById(`destination-${active}`)?.scrollIntoView({ block: 'nearest' });
  }, [active, text]);
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: found.length - 1 }[event.key];
    if (step === undefined || found.length === 0) return;
    event.preventDefault();
    setActive((active + step) % found.length);
  };
  const go = () => {
    const href = found[active]?.href;
    if (href === undefined) return;
    onClose();
    navigate(href);
  };
  return (
    <Dialog title="Go to" class="palette" onClose={onClose} onSubmit={go}>
      <input
        type="text"
        role="combobox"
        aria-label="Page, kind or object"
        aria-expanded={found.length > 0}
        aria-controls="destinations"
        aria-activedescendant={found.length > 0 ? `destination-${active}` : undefined}
        placeholder="pods, deploy, web-0…"
        autocomplete="off"
        autocapitalize="off"
        value={text}
        onKeyDown={onKeyDown}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setActive(0);
        }}
      />
      <div id="destinations" role="listbox" aria-label="Matches" hidden={found.length === 0}>
        {found.map(({ href, label, detail }, index) => (
          <a
            key={href}
            id={`destination-${index}`}
            href={href}
            role="option"
            tabIndex={-1}
            aria-selected={index === active}
            onClick={onClose}
          >
            {label} <span class="muted">{detail}</span>
          </a>
        ))}
      </div>
      <p class="muted" role="status">
        {found.length === 0 && (objects.loading ? 'Searching…' : 'Nothing has that name.')}
      </p>
    </Dialog>
  );
}

function destinations(offered: readonly PageEntry[]) {
  const { common, others } = topicsOf(kinds.value);
  const pages = offered.flatMap(({ name, link }) =>
    link ? { href: pageHref(name), label: link.label, detail: 'page', names: [link.label] } : [],
  );
  const lists = [...common, ...others]
    .flatMap((topic) => topic.kinds)
    .map((kind) => ({
      href: listHref(kind),
      label: titleOf(kind),
      detail: kind.apiVersion,
      names: [kind.kind, kind.plural, ...kind.shortNames, `${kind.plural}.${kind.group}`],
    }));
  return [...pages, ...lists];
}

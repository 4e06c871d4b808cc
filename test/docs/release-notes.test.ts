/**
 * The release notes and `skein upgrade --check` have the same notes. The page names the command's
 * note in a marker; src/features/maintenance/cli/check/README.md has the rules.
 */

import t from 'tap';
import { NOTES } from '../../src/features/maintenance/cli/check/report.ts';
import { linesOutsideCode } from '../support/markdown.ts';

/** A paragraph or an item of a list, in the section for a release. */
type Block = {
  readonly text: string;
  readonly from: string;
  /** The anchors of the headings above the block. */
  readonly sections: readonly string[];
  /** The ids in the block's own marker. */
  readonly own: readonly string[];
  /** The ids in the marker of the paragraph that introduces the block's list. */
  readonly ofList: readonly string[];
  /** The ids in the marker below a heading. */
  readonly ofSection: readonly string[];
};

const PAGE = new URL('../../docs/operate/release-notes.md', import.meta.url).pathname;
const MARKER = /<!-- check: (.+?) -->/;
const ITEM = /^(- |\d+\. )/;

const blocks = blocksOf(linesOutsideCode(PAGE).join('\n'));
const idsOf = ({ own, ofList, ofSection }: Block) =>
  [own, ofList, ofSection].find((ids) => ids.length > 0) ?? [];
const noteOf = (id: string) => NOTES.find((note) => note.id === id);
const startOf = ({ text }: Block) => text.slice(0, 60);

t.test('release notes: every note of the page names a note of the command', async (t) => {
  t.ok(blocks.length > 200, `${blocks.length} paragraphs and items`);
  const notes = blocks.filter(({ text }) => ITEM.test(text) || !text.endsWith(':'));
  t.strictSame(notes.filter((block) => idsOf(block).length === 0).map(startOf), [], 'no marker');
  const strays = blocks.flatMap((block) =>
    idsOf(block).filter((id) => id !== 'none' && noteOf(id)?.from !== block.from),
  );
  t.strictSame(strays, [], 'the command has each note, for the same release');
});

t.test('release notes: only a check by hand stands for a whole list', async (t) => {
  const ids = blocks.flatMap(({ ofList }) => ofList);
  t.strictSame([...new Set(ids.filter((id) => noteOf(id)?.byHand === undefined))], []);
});

t.test('release notes: every note of the command is in the section that it names', async (t) => {
  const missing = NOTES.filter(
    ({ id, section }) =>
      !blocks.some((block) => idsOf(block).includes(id) && block.sections.includes(section)),
  );
  t.strictSame(missing, []);
  t.equal(new Set(NOTES.map(({ id }) => id)).size, NOTES.length, 'the ids are distinct');
  const empty = NOTES.filter(({ check, byHand }) => !check && !byHand);
  t.strictSame(empty, [], 'each has a check, or a text for a check by hand');
});

function blocksOf(page: string): Block[] {
  const found: Block[] = [];
  let from: string | undefined;
  /** The heading of the release, and the heading below it. */
  let headings: { anchor: string; ids: readonly string[] }[] = [];
  let ofList: readonly string[] = [];
  for (const text of page.split(/\n{2,}(?=\S)|\n(?=- |\d+\. )/).map((one) => one.trim())) {
    const own = MARKER.exec(text)?.[1]?.split(', ') ?? [];
    const [, level, title = ''] = /^(#+) (.*)/.exec(text) ?? [];
    const isItem = ITEM.test(text);
    if (!isItem) ofList = own;
    if (level !== undefined) {
      if (level === '##') from = /^From (.*)/.exec(title)?.[1];
      const anchor = title.toLowerCase().replace(/[.,]/g, '').replaceAll(' ', '-');
      headings = [...(level === '###' ? headings.slice(0, 1) : []), { anchor, ids: [] }];
    } else if (text.startsWith('<!--')) {
      headings = headings.map((one) => (one === headings.at(-1) ? { ...one, ids: own } : one));
      ofList = [];
    } else if (from !== undefined) {
      const sections = headings.map(({ anchor }) => anchor);
      const ofSection = headings.flatMap(({ ids }) => ids);
      found.push({ text, from, sections, own, ofList: isItem ? ofList : [], ofSection });
    }
  }
  return found;
}

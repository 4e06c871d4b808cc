/**
 * Draws the map as SVG. It is hidden from screen readers: the tables below it have the same
 * content.
 */

import type { Reachability } from '../../contracts/views.ts';
import { objectHref } from '../ui/location.ts';
import type { Box, Layout } from './map-layout.ts';
import { keyOf } from './pod-facts.ts';

const WIDTH = 220;
const HEIGHT = 48;
const COLUMN = 290;
const ROW = 60;
const TOP = 26;
/** The room for the policies' arcs, right of the workloads. */
const ARCS = 120;
const ARCS_MAX = 150;
const TITLES = ['Ingresses and routes', 'Services', 'Workloads'];

const leftOf = ({ column }: Box) => column * COLUMN + 1;
const middleOf = ({ row }: Box) => TOP + row * ROW + HEIGHT / 2;
const cut = (text: string, max: number) =>
  text.length > max ? `${text.slice(0, max - 1)}…` : text;

export function MapDrawing(props: {
  readonly layout: Layout;
  readonly reachability: Reachability | undefined;
}) {
  const { boxes, rows } = props.layout;
  const { parties = [], allowed = [] } = props.reachability ?? {};
  const partyBoxes = parties.map(({ workload }) => workload && boxes.get(keyOf(workload)));
  const guarded = new Set(partyBoxes.filter((_, index) => parties[index]?.ingressPolicies.length));
  const arcs = allowed.flatMap(({ from, to, ports }) => {
    const [sender, receiver] = [partyBoxes[from], partyBoxes[to]];
    return sender && receiver && guarded.has(receiver) ? [{ sender, receiver, ports }] : [];
  });
  const [width, height] = [2 * COLUMN + WIDTH + ARCS, TOP + rows * ROW];
  return (
    <svg class="service-map" viewBox={`0 0 ${width} ${height}`} aria-hidden="true">
      <marker
        id="map-arrow"
        viewBox="0 0 8 8"
        refX="8"
        refY="4"
        markerWidth="6"
        markerHeight="6"
        orient="auto"
      >
        <path d="M0 0l8 4l-8 4z" />
      </marker>
      {TITLES.map((title, column) => (
        <text key={title} class="detail" x={column * COLUMN + 1} y={14}>
          {title}
        </text>
      ))}
      {[...boxes].flatMap(([key, box]) =>
        box.links.map(({ to, problem }) => (
          <Edge key={key + to} from={box} to={boxes.get(to)} problem={problem} />
        )),
      )}
      {arcs.slice(0, ARCS_MAX).map(({ sender, receiver, ports }) => {
        const [x, from, to] = [
          leftOf(sender) + WIDTH,
          middleOf(sender) + 8,
          middleOf(receiver) - 8,
        ];
        const bend = x + Math.min(ARCS * 1.25, 40 + Math.abs(to - from) / 4);
        return (
          <path
            key={`${from} ${to}`}
            class="arc"
            marker-end="url(#map-arrow)"
            d={`M${x} ${from}C${bend} ${from} ${bend} ${to} ${x} ${to}`}
          >
            <title>{`${sender.ref.name} may reach ${receiver.ref.name}: ${ports}`}</title>
          </path>
        );
      })}
      {[...boxes].map(([key, box]) => (
        <Labelled key={key} box={box} isGuarded={guarded.has(box)} />
      ))}
    </svg>
  );
}

function Edge(props: {
  readonly from: Box;
  readonly to: Box | undefined;
  readonly problem: string | undefined;
}) {
  const { from, to, problem } = props;
  if (to === undefined) return null;
  const [x1, y1, x2, y2] = [leftOf(from) + WIDTH, middleOf(from), leftOf(to), middleOf(to)];
  const [x, y] = [(x1 + x2) / 2, (y1 + y2) / 2];
  return (
    <g class={problem ? 'edge broken' : 'edge'}>
      {problem && <title>{`${to.ref.name}: ${problem}`}</title>}
      <path d={`M${x1} ${y1}C${x} ${y1} ${x} ${y2} ${x2} ${y2}`} />
      {problem && <path class="cross" d={`M${x - 5} ${y - 5}l10 10m0 -10l-10 10`} />}
    </g>
  );
}

function Labelled({ box, isGuarded }: { readonly box: Box; readonly isGuarded: boolean }) {
  const { ref, problem, detail } = box;
  const note = [ref.kind, problem ?? detail].filter(Boolean).join(' · ');
  return (
    <a href={objectHref(ref)} tabindex={-1}>
      <g
        class={`box${problem ? ' broken' : ''}${isGuarded ? ' guarded' : ''}`}
        transform={`translate(${leftOf(box)} ${middleOf(box) - HEIGHT / 2})`}
      >
        <title>{`${ref.name}: ${note}`}</title>
        <rect width={WIDTH} height={HEIGHT} rx={6} />
        <text x={12} y={20}>
          {cut(ref.name, 24)}
        </text>
        <text class="detail" x={12} y={37}>
          {cut(note, 34)}
        </text>
      </g>
    </a>
  );
}

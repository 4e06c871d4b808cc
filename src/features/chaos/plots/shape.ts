/** An element of HTML or SVG as data. */

export type Shape = {
  readonly tag: string;
  readonly attributes: Readonly<Record<string, string | number>>;
  /** A string is text, never markup. */
  readonly children: readonly (Shape | string)[];
};

type Child = Shape | string | false | readonly Shape[];

/** Children that are `false` are left out. */
export function shape(
  tag: string,
  attributes: Shape['attributes'],
  ...children: readonly Child[]
): Shape {
  return { tag, attributes, children: children.flat().filter((child) => child !== false) };
}

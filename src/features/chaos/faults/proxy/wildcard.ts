/** The patterns of names and paths. Pure. */

/**
 * True if all of `text` fits `pattern`, in which `?` is any one character and `*` any number of
 * them. Unlike a regular expression it never takes more steps than the product of both lengths.
 */
export function fitsWildcard(pattern: string, text: string): boolean {
  let [inPattern, inText] = [0, 0];
  let [star, afterStar] = [-1, 0];
  while (inText < text.length) {
    const wanted = pattern[inPattern];
    if (wanted === '*') {
      star = inPattern++;
      afterStar = inText;
    } else if (wanted === '?' || wanted === text[inText]) {
      inPattern++;
      inText++;
    } else if (star >= 0) {
      inPattern = star + 1;
      inText = ++afterStar;
    } else return false;
  }
  while (pattern[inPattern] === '*') inPattern++;
  return inPattern === pattern.length;
}

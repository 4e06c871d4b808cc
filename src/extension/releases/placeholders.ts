/**
 * The placeholders that a site fills in a Bundle. A chart reports the placeholders that are left
 * unfilled.
 */

/** Finds the placeholders in a text in which nothing has been filled. */
export const ANY_PLACEHOLDER = /(?<!\$)\$\{fleet\.(?:values|site|replicas)\b[\w./| -]{0,128}\}/g;

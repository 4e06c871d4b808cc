/**
 * The mesh stream on which a node answers a search. Every node loads this file at its start, so it
 * is separate from node-search.ts, which is loaded only for a search.
 */

export const SEARCH_PROTOCOL = '/skein/logs/1';

/**
 * The size limit for one JSON record. Docker splits log lines at 16 KiB, and JSON escaping turns
 * one byte into at most six.
 */
export const RECORD_BYTES_MAX = 256 * 1024;

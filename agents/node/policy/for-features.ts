/** Lets a feature decide a connection as the policy agent does. It loads nothing of nftables. */

export { nodeAliases, podEndpoint } from './endpoint.ts';
export { parsePolicy } from './policy.ts';
export { decideConnection } from './verdict.ts';

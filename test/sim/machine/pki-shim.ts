/**
 * Replaces the makers of certificates and signing keys for a rotation: they wait for real threads.
 * Nothing is signed in a simulation, so each key is a text that is equal in every run of a seed.
 */

import { randomInt } from './fs-shim.ts';

export const createAuthority = async () => ({
  certificatePem: `CA ${randomInt()}`,
  keyPem: `key ${randomInt()}`,
});
export const createTokenKey = async () => `token key ${randomInt()}`;
export const crossSign = async () => `link ${randomInt()}`;
export const authorityEndMs = () => Number.POSITIVE_INFINITY;

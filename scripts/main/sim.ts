/**
 * `scripts/sim` simulates consensus and the store. The first argument can select something else:
 * `agents` simulates the cluster on top of them, `volumes` simulates a replicated volume, and
 * `mutations` checks that the simulations detect deliberately planted bugs.
 */

const [first, ...rest] = process.argv.slice(2);
if (first === 'mutations') {
  const { main } = await import('../../test/sim/mutations.ts');
  await main(rest);
} else if (first === 'agents') {
  const { main } = await import('../../test/sim/agents/agents.ts');
  await main(rest);
} else if (first === 'volumes') {
  const { main } = await import('../../test/sim/volumes/volumes.ts');
  await main(rest);
} else {
  const { main } = await import('../../test/sim/sim.ts');
  await main(process.argv.slice(2));
}

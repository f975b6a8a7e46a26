// Every run starts from the same state.
import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import { order, orders } from './shop/orders.mjs';
import { simulate } from 'kahuna-client/testing';

const options = { seeds: 2, nodes: 1, faults: false };

const yields = (work, numbers) => async (sim) => {
  const processes = numbers.map(() => sim.spawn(() => work(sim)));
  await sim.run();
  assert.deepEqual(processes.map(({ result }) => result).sort(), numbers);
};

describe('an application', () => {
  let shared;
  before(() => void (shared = order));

  it('is shared by the processes of one run', () => simulate(yields(shared, [1, 2, 3]), options));

  it('has a copy for each process that loads it', () =>
    simulate(
      yields(async (sim) => (await sim.load('./shop/orders.mjs')).order(), [1, 1]),
      options,
    ));

  it('may be imported by a process', () =>
    simulate(
      yields(async () => (await import('./shop/orders.mjs')).order(), [1, 2]),
      options,
    ));

  it('is found in the second call of a subtest', (t) =>
    t.test('subtest', async () => {
      await simulate(yields(order, [1]), options);
      await assert.rejects(simulate(yields(order, [7]), { replay: '1' }), assert.AssertionError);
    }));

  it('is not copied if a later assertion reads its state', async () => {
    await assert.rejects(simulate(yields(order, [1])), /import kahuna-client/);
    assert.equal(orders.size, 0);
  });

  it('is not copied if the test collects results, and so must be imported later', async () => {
    const seeds = [];
    await assert.rejects(
      simulate((sim) => seeds.push(sim.seed)),
      /import kahuna-client\/testing before .\/shop\/orders.mjs/,
    );
    assert.deepEqual(seeds, []);
  });
});

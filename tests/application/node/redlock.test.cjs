// A pause stops one process, while the others go on with the client that they share.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { simulate } = require('kahuna-client/testing');
const invoices = require('./shop/invoices.cjs');

const tolerate = (error) => error.name === 'LockError';

for (const use of ['misuse', 'right'])
  test(use, () =>
    simulate(
      async (sim) => {
        const clerks = [1, 2, 3].map(() => sim.spawn(invoices[use]));
        await sim.run();
        const numbers = clerks.map((clerk) => clerk.result).filter(Boolean);
        assert.deepEqual(numbers, [...new Set(numbers)]);
      },
      { tolerate },
    ),
  );

// Each process loads its own copy of the application, so faults break its connection.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { simulate } = require('kahuna-client/testing');

const hosts = { 'cache:6380': 'localhost:6379' };

for (const use of ['misuse', 'right'])
  test(use, () =>
    simulate(
      async (sim) => {
        for (const name of ['ada', 'bob', 'eve'])
          sim.spawn(
            async () => {
              const votes = await sim.load('./shop/votes.cjs');
              assert.ok((await votes[use](name)) <= 3, 'a vote counts twice');
            },
            { name },
          );
        await sim.run();
      },
      { hosts },
    ),
  );

// An ES module that awaits its connection, imported before the simulator.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as seats from './shop/seats.mjs';
import { simulate } from 'kahuna-client/testing';

for (const use of ['misuse', 'right'])
  test(use, () =>
    simulate(async (sim) => {
      const guests = [1, 2, 3].map(() => sim.spawn(() => seats[use]('12a')));
      await sim.run();
      assert.ok(guests.filter((guest) => guest.result).length <= 1, 'two guests have the seat');
    }),
  );

// Express by supertest. The application is imported before the simulator, on purpose.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const request = require('supertest');
const { app, redis } = require('./shop/app.cjs');
const { simulate } = require('kahuna-client/testing');

for (const use of ['misuse', 'right'])
  test(use, () =>
    simulate(async (sim) => {
      await redis.mset('stock:hat', 1, 'price:hat', `${sim.seed}`);
      const buy = () => request(app).post(`/${use}`).send({ item: 'hat' });
      const buyers = [1, 2, 3].map(() => sim.spawn(buy));
      await sim.run();
      const sales = buyers.filter(({ result }) => result?.ok);
      assert.ok(sales.length <= 1, 'the hat is sold twice');
      for (const { result } of sales) assert.equal(result.body.price, `${sim.seed}`);
    }),
  );

// Jest and Mocha. Without the stock from the hook, the misuse would pass.
const assert = require('node:assert/strict');
const request = require('supertest');
const { app, redis } = require('./shop/app.cjs');
const { simulate } = require('kahuna-client/testing');

const { beforeEach, describe, it } = globalThis;

describe('the shop', () => {
  beforeEach((done) => void redis.set('stock:hat', 1, done));

  for (const use of ['misuse', 'right'])
    it(use, () =>
      simulate(async (sim) => {
        const buy = () => request(app).post(`/${use}`).send({ item: 'hat' });
        const buyers = [1, 2, 3].map(() => sim.spawn(buy));
        const outage = Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' });
        sim.spawn(() => void Promise.reject(outage)); // no failure
        await sim.run();
        assert.ok(buyers.filter(({ result }) => result?.ok).length <= 1, 'the hat is sold twice');
      }),
    );
});

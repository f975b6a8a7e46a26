// An ES module that require() loads starts from the same state in every run, too.
const { simulate } = require('kahuna-client/testing');
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { nanoid } = require('nanoid');
const { order } = require('./shop/orders.mjs');
const tickets = require('./shop/tickets.js');

const options = { seeds: 2, nodes: 1, faults: false };

test('the modules of the application are loaded again', () =>
  simulate(async (sim) => {
    const buyer = sim.spawn(async () => [await order(), tickets.default()]);
    await sim.run();
    assert.deepEqual(buyer.result, [1, 1]);
    assert.equal(tickets.__esModule, true);
    assert.equal(require('./shop/orders.mjs').order, order);
    assert.equal((await sim.load('./shop/orders.mjs')).order, order);
  }, options));

test('a package that keeps random bytes is loaded again', () =>
  simulate(async (sim) => {
    sim.spawn((db) => db.put('id', nanoid()));
    await sim.run();
  }, options));

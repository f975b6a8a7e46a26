// Tests of Kahuna's client that collect their results, beside a test against a real server.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { after, test } from 'node:test';
import { visit } from './shop/visits.mjs';
import { simulate } from 'kahuna-client/testing';

const options = { replay: '1', nodes: 1, faults: false };
const story = (sim) => (sim.spawn((db) => visit(db)), sim.run());
const run = (report) => simulate((sim) => story(sim).then(report), options);

test('an ordinary test reaches its real server', async (t) => {
  const server = createServer((peer) => peer.resume().end('real')).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  process.env.REDIS_PORT = server.address().port;
  const socket = connect(server.address().port, '127.0.0.1').end('PING\r\n');
  assert.equal(String(await socket.toArray()), 'real');
});

let best = 0;
function record() {
  best = 1;
}
const check = () => assert.equal(best, 1);

test('functions change and check a variable', async () => {
  await run(record);
  check();
});

test('a mock counts', async (t) => {
  const report = t.mock.fn();
  await run(report);
  assert.ok(report.mock.callCount() > 0);
});

test('two simulations precede the check', async () => {
  const seen = new Set();
  await run(() => seen.add('first'));
  await run(() => seen.add('second'));
  assert.equal(seen.size, 2);
});

const [forTest, forHook] = [[], []];
test('one test collects', () => run(() => forTest.push(1)));
test('and the next one checks', () => assert.ok(forTest.length > 0));
test('a hook checks', () => run(() => forHook.push(1)));
after(() => assert.ok(forHook.length > 0));

// The addresses that mean the cluster.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { test } from 'node:test';
import { simulate } from 'kahuna-client/testing';

async function ping(port) {
  const socket = connect(port, '127.0.0.1');
  socket.write('PING\r\n');
  const [reply] = await once(socket, 'data');
  socket.destroy();
  assert.equal(String(reply), '+PONG\r\n');
}

for (const nodes of [1, 3])
  test(`the ports of kahuna local reach a cluster of ${nodes}`, () =>
    simulate(
      async (sim) => {
        const visit = async (offset) => {
          await sim.client({ endpoints: [`localhost:${2073 + offset}`] }).add('visits');
          await ping(2074 + offset);
          for (const port of [8081, 2379]) await fetch(`http://localhost:${port + offset}/health`);
        };
        const visitors = [0, 10, 20].map((offset) => sim.spawn(() => visit(offset)));
        await sim.run();
        assert.ok(visitors.every(({ ok }) => ok));
      },
      { replay: '1', nodes, faults: false },
    ));

test('code outside of the runs does not reach the server of REDIS_URL', async (t) => {
  const server = createServer((peer) => peer.resume().end('real')).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  process.env.REDIS_URL = `redis://127.0.0.1:${server.address().port}/0`;
  await ping(server.address().port);
});

// ioredis for failover.py.
'use strict';
const { createRequire } = require('node:module');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');

const [folder, host, ...ports] = process.argv.slice(2);
const { Redis } = createRequire(path.resolve(folder) + path.sep)('ioredis');

async function main() {
  const sentinels = ports.map((port) => ({ host, port: Number(port) }));
  const redis = new Redis({
    sentinels,
    name: 'mymaster',
    failoverDetector: true,
    sentinelCommandTimeout: 3000,
  });
  redis.on('error', (error) => console.log(error.message));
  for (;;) {
    console.log(await redis.incr('ioredis').then((count) => `count ${count}`, String));
    await sleep(20);
  }
}

main();

// Numbers invoices under a redlock. A holder may be paused until its lock has expired.
const Redis = require('ioredis');
const Redlock = require('redlock');

const SET_IF_HELD = `if redis.call('get', KEYS[1]) == ARGV[1] then
  return redis.call('set', KEYS[2], ARGV[2]) end`;

const redis = new Redis().on('error', () => {});
const redlock = new Redlock([redis], { retryCount: 50 });

async function issue(write) {
  const lock = await redlock.lock('lock', 2000);
  const number = Number(await redis.get('invoice')) + 1;
  const isWritten = await write(lock, number);
  await lock.unlock().catch(() => {});
  return isWritten && number;
}

exports.misuse = () => issue((_lock, number) => redis.set('invoice', number));
exports.right = () =>
  issue((lock, number) => redis.eval(SET_IF_HELD, 2, 'lock', 'invoice', lock.value, number));

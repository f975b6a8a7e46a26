// node-redis, connected at import. Each function returns whether the guest has got the seat.
import { randomUUID } from 'node:crypto';
import { createClient } from 'redis';

const redis = await createClient().connect();

export async function misuse(seat) {
  if (await redis.exists(seat)) return false;
  await redis.set(seat, randomUUID());
  return true;
}

export async function right(seat) {
  return (await redis.set(seat, randomUUID(), { NX: true })) === 'OK';
}

// An Express application on ioredis, with its client and a cache at module level.
const express = require('express');
const Redis = require('ioredis');

const redis = new Redis().on('error', () => {});
const prices = new Map();
const app = express().use(express.json());

async function priceOf(item) {
  if (!prices.has(item)) prices.set(item, await redis.get(`price:${item}`));
  return prices.get(item);
}

app.post('/misuse', async ({ body: { item } }, response) => {
  if ((await redis.get(`stock:${item}`)) <= 0) return response.sendStatus(409);
  await redis.decr(`stock:${item}`);
  response.json({ price: await priceOf(item) });
});

app.post('/right', async ({ body: { item } }, response) => {
  if ((await redis.decr(`stock:${item}`)) < 0) return response.sendStatus(409);
  response.json({ price: await priceOf(item) });
});

app.use((_error, _request, response, _next) => response.sendStatus(503));

module.exports = { app, redis };

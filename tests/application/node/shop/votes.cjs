// ioredis sends a command again after a lost reply. Each function returns the count of votes.
const Redis = require('ioredis');

const redis = new Redis('redis://cache:6380').on('error', () => {});

exports.misuse = () => redis.incr('votes');
exports.right = (voter) => redis.sadd('votes', voter).then(() => redis.scard('votes'));

// XXH3 with 64 bits and no seed, by xxHash's specification. It places buckets in partitions.

const [P32_1, P32_2, P32_3] = [0x9e3779b1n, 0x85ebca77n, 0xc2b2ae3dn];
const [P1, P2, P3] = [0x9e3779b185ebca87n, 0xc2b2ae3d27d4eb4fn, 0x165667b19e3779f9n];
const [P4, P5] = [0x85ebca77c2b2ae63n, 0x27d4eb2f165667c5n];
const [MX1, MX2] = [0x165667919e3779f9n, 0x9fb21c651e98df25n];
const SECRET = Buffer.from(
  'b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671f' +
    'cb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c' +
    '3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8' +
    'a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364' +
    'eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e' +
    '2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e',
  'hex',
);

const wrap = (value: bigint) => BigInt.asUintN(64, value);
const secret = (at: number) => SECRET.readBigUInt64LE(at);
const key = (at: number) => secret(at) ^ secret(at + 8);
const fold = (a: bigint, b: bigint) => wrap((a * b) ^ ((a * b) >> 64n));
const stir = (value: bigint, bits: bigint) => value ^ (value >> bits);
const avalanche = (value: bigint) => stir(wrap(stir(wrap(value), 37n) * MX1), 32n);

function short(data: Buffer, size: number): bigint {
  if (size > 8) {
    const low = data.readBigUInt64LE(0) ^ key(24);
    const high = data.readBigUInt64LE(size - 8) ^ key(40);
    const swapped =
      data.readBigUInt64BE(0) ^ SECRET.readBigUInt64BE(24) ^ SECRET.readBigUInt64BE(32);
    return avalanche(BigInt(size) + swapped + high + fold(low, high));
  }
  if (size > 3) {
    let value =
      (BigInt(data.readUInt32LE(size - 4)) | (BigInt(data.readUInt32LE(0)) << 32n)) ^ key(8);
    value = wrap((value ^ (value << 49n) ^ (value >> 15n) ^ (value << 24n) ^ (value >> 40n)) * MX2);
    return stir(wrap((value ^ ((value >> 35n) + BigInt(size))) * MX2), 28n);
  }
  let value = key(56);
  if (size > 0) {
    const joined = data[size - 1]! | (size << 8) | (data[0]! << 16) | (data[size >> 1]! << 24);
    value = BigInt((joined ^ SECRET.readUInt32LE(0) ^ SECRET.readUInt32LE(4)) >>> 0);
  }
  return stir(wrap(stir(wrap(stir(value, 33n) * P2), 29n) * P3), 32n);
}

function long(data: Buffer, size: number): bigint {
  const sums = BigUint64Array.of(P32_3, P1, P2, P3, P4, P32_2, P5, P32_1);
  const addStripe = (at: number, secretAt: number) => {
    for (let lane = 0; lane < 8; lane++) {
      const word = data.readBigUInt64LE(at + 8 * lane);
      const keyed = word ^ secret(secretAt + 8 * lane);
      sums[lane ^ 1]! += word;
      sums[lane]! += (keyed & 0xffffffffn) * (keyed >> 32n);
    }
  };
  for (let stripe = 0; stripe < (size - 1) >> 6; stripe++) {
    addStripe(64 * stripe, 8 * (stripe % 16));
    if (stripe % 16 === 15)
      sums.set(sums.map((sum, lane) => (stir(sum, 47n) ^ secret(128 + 8 * lane)) * P32_1));
  }
  addStripe(size - 64, 121);
  const keyed = sums.map((sum, lane) => sum ^ secret(11 + 8 * lane));
  let total = BigInt(size) * P1;
  for (let lane = 0; lane < 8; lane += 2) total += fold(keyed[lane]!, keyed[lane + 1]!);
  return avalanche(total);
}

export function xxh3(data: Buffer): bigint {
  const size = data.length;
  if (size <= 16) return short(data, size);
  if (size > 240) return long(data, size);
  const mix = (at: number, secretAt: number) =>
    fold(
      data.readBigUInt64LE(at) ^ secret(secretAt),
      data.readBigUInt64LE(at + 8) ^ secret(secretAt + 8),
    );
  let total = BigInt(size) * P1;
  if (size <= 128) {
    for (let i = 0; 32 * i < size; i++)
      total += mix(16 * i, 32 * i) + mix(size - 16 * (i + 1), 32 * i + 16);
    return avalanche(total);
  }
  for (let i = 0; i < 8; i++) total += mix(16 * i, 16 * i);
  total = avalanche(total);
  for (let i = 8; i < size >> 4; i++) total += mix(16 * i, 16 * (i - 8) + 3);
  return avalanche(total + mix(size - 16, 119));
}

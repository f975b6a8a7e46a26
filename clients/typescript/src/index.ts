// A client for Kahuna: keys, locks, sequences, transactions, watches and scripts.
export { Client } from './client';
export type { Conditions, PutOptions, ReadOptions, RetryOptions } from './client';
export * from './errors';
export type { Lock, LockOptions } from './locks';
export type { ClientOptions, TlsOptions } from './options';
export type { ScriptParameters, ScriptResult } from './scripts';
export type { NextOptions, Sequence, SequenceOptions } from './sequences';
export type { Transaction } from './transactions';
export type { Entry, Integer, Value } from './values';
export type { Watch, WatchEvent, WatchOptions } from './watches';

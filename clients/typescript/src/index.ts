// A client for Kahuna: keys, leases, locks, sequences, transactions, watches and scripts.
export type { AbortOptions } from './aborts';
export type { Items } from './batches';
export { Client } from './client';
export type {
  CloseOptions,
  GetOptions,
  ReadOptions,
  RetryOptions,
  ScanOptions,
  TransactionOptions,
} from './client';
export type { CampaignOptions, Election, ObserveOptions } from './elections';
export * from './errors';
export type { Lease, LeaseInfo, LeaseOptions } from './leases';
export type { Bounds, Change } from './listings';
export type { Holder, Lock, LockInfo, LockOptions } from './locks';
export type { ClientOptions, TlsOptions } from './options';
export type { Reason } from './reasons';
export type { Runtime, Socket, SocketEvents } from './runtime';
export type { ScriptParameters, ScriptResult } from './scripts';
export type { NextOptions, Sequence, SequenceOptions } from './sequences';
export type { ExpiryOptions, Fence, Isolation, Transaction } from './transactions';
export type { Entry, Integer, Value } from './values';
export type { Watch, WatchEvent, WatchOptions } from './watches';
export type { Conditions, PutOptions } from './writes';

/** The release of this client. Written by clients/generate.py. */
export const VERSION = '0.5.0';

// Generated from runtime/reason.h by clients/generate.py. Do not edit.
export const REASONS = {
  1: 'lease-ended',
  2: 'sequence-exhausted',
  3: 'versions-not-kept',
  4: 'no-memory',
  5: 'never-fits',
  6: 'reply-too-large',
  7: 'queue-timeout',
  8: 'queue-full',
  9: 'conflict',
  10: 'no-leader',
  11: 'quota',
  12: 'syntax',
  13: 'read-only',
  14: 'ephemeral-keys-apart',
  15: 'unknown-kind',
  16: 'last-attempt-unsupported',
  17: 'tls',
  18: 'other-cluster',
  19: 'client-closed',
  20: 'tls-mismatch',
  21: 'script-failed',
  22: 'unknown-field',
  23: 'locked',
  24: 'wrong-type',
} as const;

export type Reason = (typeof REASONS)[keyof typeof REASONS];

#!/usr/bin/env python3
"""Prints the Python client's processor time for one put and one get of 1 MiB, as the median of 20.

  PYTHONPATH=clients/python/src bench/clients/large_value.py

It needs a running cluster, such as `kahuna local`.
"""

import os
import statistics
import time

import kahuna


def main() -> None:
    value, seconds = os.urandom(1 << 20), []
    with kahuna.Client() as db:
        for _ in range(20):
            begun = time.process_time()
            db.put("bench/large", value)
            entry = db.get("bench/large")
            seconds.append(time.process_time() - begun)
            assert entry and entry.value == value
        db.delete("bench/large")
    print(f"{statistics.median(seconds):.3f} s")


if __name__ == "__main__":
    main()

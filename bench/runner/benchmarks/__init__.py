"""Each module is a benchmark: `declare(parser)` adds its options, and `measure(bench)` runs it."""

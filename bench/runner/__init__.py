"""The runner of the benchmarks with real servers. bench/README.md describes its method."""

"""SQLite for simulated processes. `_substitutes/databases.py` puts it behind the module sqlite3.

1. Each database is a file that belongs to one run. It begins as a copy of the real one.
2. The application's connection only names a database and its settings. Each process that uses it
   gets a native connection of its own, a handle.
3. A statement takes effect at one instant, after a wait at which faults aim.
"""

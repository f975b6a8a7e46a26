"""The options of the command line."""

from collections.abc import Callable
from dataclasses import dataclass


@dataclass
class Settings:
    """The plugin for pytest sets them."""

    seeds: str | None = None
    replay: str | None = None
    faults: str | None = None
    twin: bool = False
    minimize: bool = True
    jobs: int = 1
    reports: str = "kahuna-reports"
    test_id: Callable[[], str] = str
    pytest_options: Callable[[], list[str]] = list
    show_progress: Callable[[str], None] = lambda text: None
    show_summary: Callable[[str], None] = print
    debug: Callable[[BaseException], None] | None = None  # in the process of the failing run


settings = Settings()

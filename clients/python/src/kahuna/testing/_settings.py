"""The options of the command line."""

from collections.abc import Callable
from dataclasses import dataclass, field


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
    test_id: str | None = None
    pytest_options: list[str] = field(default_factory=list)
    show_progress: Callable[[str], None] = lambda text: None
    show_summary: Callable[[str], None] = print
    debug: Callable[[BaseException], None] | None = None  # in the process of the failing run


settings = Settings()

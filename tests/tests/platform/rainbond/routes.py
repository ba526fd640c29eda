"""Prints a path for each route of the real console. `manage.py shell` runs it there."""

from collections.abc import Iterator
from typing import Any

from django.urls import get_resolver  # type: ignore[import-not-found]
from django.utils.regex_helper import normalize  # type: ignore[import-not-found]


def paths(patterns: list[Any], start: str) -> Iterator[str]:
    for pattern in patterns:
        template, names = normalize(pattern.pattern.regex.pattern)[0]
        path = start + template % dict.fromkeys(names, "1")
        if hasattr(pattern, "url_patterns"):
            yield from paths(pattern.url_patterns, path)
        else:
            yield path


for path in paths(get_resolver().url_patterns, "/"):
    print("route", path)

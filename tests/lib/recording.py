"""PostgreSQL's answers, from a file in the gate and from a real server otherwise (tests/README.md, "Recorded answers").

    @opens_session
    def connect(port): …
    @recorded
    def ask(connection, sql): …

    with RecordedPostgres() as postgres:
        assert ask(connect(postgres.port), sql) == ask(connect(cluster.port), sql)

With a recording, `postgres.port` and the sessions opened on it are a `Handle`. A call of a marked function with a
handle as its first argument is a question, and its result the answer. Any other call is an ordinary one. An answer may
depend on every earlier question, so a recording counts only if the test asks exactly its questions, in its order.
"""
# SPDX-License-Identifier: Apache-2.0
import dataclasses
import datetime
import difflib
import functools
import hashlib
import os
import re
import sys
from collections import defaultdict, deque
from decimal import Decimal
from pathlib import Path
from typing import Any, Callable, Sequence, TypeVar, cast

from cluster import by_tier, is_failure
from postgres import Postgres

VARIABLE = "CAIRN_TEST_RECORDING"
REPLAY, CHECK, WRITE = "replay", "check", "write"
QUESTION_CHARACTERS, VALUE_CHARACTERS = 64, 120  # of what is longer, a recording has a hash
DIFF_LINES = 40

Function = TypeVar("Function", bound=Callable[..., Any])
Entry = tuple[str, str]  # a question and its answer


def hash_of(text: str, digits: int) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:digits]


class Digest:
    """Stands for a long list, text or string of bytes. It equals that value, and has its length."""

    def __init__(self, length: int, digits: str) -> None:
        self.length, self.digits = length, digits

    def __len__(self) -> int:
        return self.length

    def __eq__(self, other: object) -> bool:
        return hash_of(literal(other), len(self.digits)) == self.digits

    def __repr__(self) -> str:
        return f"<{self.length} items, which the test shows without --quick>"


def literal(value: Any, item: Callable[[Any], str] | None = None, separator: str = ", ") -> str:
    """Python's source for a value, the same in every run. `item` writes the parts, and `separator` joins a list's."""
    item = item or literal
    if dataclasses.is_dataclass(value):
        fields = [f"{field.name}={item(part)}" for field in dataclasses.fields(value)
                  if (part := getattr(value, field.name)) != field.default
                  and (field.default_factory is dataclasses.MISSING or part != field.default_factory())]
        return f"{type(value).__name__}({', '.join(fields)})"
    if isinstance(value, tuple):
        return f"({', '.join(map(item, value))}{',' * (len(value) == 1)})"
    if isinstance(value, list):
        return f"[{separator.join(map(item, value))}]"
    if isinstance(value, dict):
        return "{" + separator.join(f"{literal(key)}: {item(part)}" for key, part in value.items()) + "}"
    if isinstance(value, set) and value:
        return "{" + ", ".join(sorted(map(literal, value))) + "}"
    return repr(value)


def abridged(value: Any) -> str:
    if isinstance(value, (list, str, bytes)):
        text = literal(value)
        return text if len(text) <= VALUE_CHARACTERS else f"Digest({len(value)}, '{hash_of(text, 12)}')"
    return literal(value, abridged)


def whole(value: Any) -> str:
    """A long list has a line for each item."""
    if isinstance(value, (list, dict)):
        text = literal(value)
        return text if len(text) <= VALUE_CHARACTERS else literal(value, separator=",\n")
    return literal(value, whole)


def question_of(function: Callable[..., Any], arguments: Sequence[Any]) -> str:
    shown = " ".join(" ".join(map(str, arguments[:1])).split()) or function.__name__
    return f"{hash_of(function.__name__ + literal(tuple(arguments)), 6)} {shown[:QUESTION_CHARACTERS]}".rstrip()


class Recording:
    """In its file, each question is a line, and its answer follows on lines that begin with a tab."""

    def __init__(self, path: Path, mode: str, command: str, varying: str = "") -> None:
        self.path, self.mode, self.varying = path, mode, varying
        self.advice = f"Record PostgreSQL's answers again: {command}"
        text = path.read_text() if path.exists() else ""
        self.stored = [(question, answer.replace("\n\t", "\n").strip())
                       for question, answer in re.findall(r"^(\w.*)((?:\n\t.*)+)", text, re.MULTILINE)]
        self.unused: dict[str, deque[str]] = defaultdict(deque)
        for question, answer in self.stored:
            self.unused[question].append(answer)
        self.asked: list[Entry] = []

    def replay(self, question: str, names: dict[str, Any]) -> Any:
        """A question out of order gets its answer, so that a fault which changes the test's course shows as itself."""
        assert self.unused[question], f"{self.path} has no answer to '{question}'. {self.advice}"
        self.asked.append((question, self.unused[question].popleft()))
        return eval(self.asked[-1][1], names | {"Digest": Digest, "Decimal": Decimal, "datetime": datetime})

    def lines(self, entries: list[Entry]) -> list[str]:
        return [line for question, answer in entries
                for line in (question, *(f"\t{part}" for part in answer.split("\n")))]

    def steady_lines(self, entries: list[Entry]) -> list[str]:
        return self.lines([(question, "" if self.varying and re.search(self.varying, question) else answer)
                           for question, answer in entries])

    def finish(self) -> None:
        if self.mode == WRITE:
            self.path.parent.mkdir(exist_ok=True)
            self.path.write_text("".join(f"{line}\n" for line in self.lines(self.asked)))
        elif (before := self.steady_lines(self.stored)) != (now := self.steady_lines(self.asked)):
            changes = list(difflib.unified_diff(before, now, "recorded", "now", n=1, lineterm=""))
            print(*(line[:300] for line in changes[:DIFF_LINES]), sep="\n", flush=True)
            raise AssertionError(f"{self.path} is stale. {self.advice}")


@dataclasses.dataclass
class Handle:
    recording: Recording
    real: Any  # the port or the session; None in a replay


def opens_session(function: Function) -> Function:
    """Marks a function that makes, of a port, something that other marked functions use."""
    @functools.wraps(function)
    def call(port: Any, *arguments: Any, **options: Any) -> Any:
        if not isinstance(port, Handle):
            return function(port, *arguments, **options)
        return port if port.real is None else Handle(port.recording, function(port.real, *arguments, **options))
    return cast(Function, call)


def recorded_as(write: Callable[[Any], str], function: Function) -> Function:
    @functools.wraps(function)
    def call(server: Any, *arguments: Any) -> Any:
        if not isinstance(server, Handle):
            return function(server, *arguments)
        question = question_of(function, arguments)
        if server.real is None:
            return server.recording.replay(question, function.__globals__)
        answer = function(server.real, *arguments)
        server.recording.asked.append((question, write(answer)))
        return answer
    return cast(Function, call)


def recorded(function: Function) -> Function:
    """Marks a function whose result is only compared, so that its long parts can be recorded as a `Digest`."""
    return recorded_as(abridged, function)


def recorded_whole(function: Function) -> Function:
    """Marks a function whose result the test takes apart."""
    return recorded_as(whole, function)


class RecordedPostgres:
    """`part` tells apart the servers of one test. `varying` matches the questions whose answers differ in each run."""

    def __init__(self, settings: Sequence[str] = ("fsync=off",), part: str = "", varying: str = "") -> None:
        mode, script = os.environ.get(VARIABLE) or by_tier(REPLAY, ""), Path(os.path.relpath(sys.argv[0]))
        name = script.stem.removesuffix("_test")
        path = script.with_name("recorded") / f"{name}{part and '-'}{part}.txt"
        command = f"./dev test --record {script.resolve().parent.name}/{name}"
        self.recording = Recording(path, mode, command, varying) if mode else None
        self.server = None if mode == REPLAY else Postgres(settings)
        port = self.server and self.server.port
        self.port: Any = Handle(self.recording, port) if self.recording else port

    def __enter__(self) -> "RecordedPostgres":
        if self.server:
            self.server.__enter__()
        elif self.recording:
            print(f"{self.recording.path} stands for PostgreSQL. Has the test changed? {self.recording.advice}")
        return self

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        if self.server:
            self.server.__exit__()
        if self.recording and not is_failure(error):
            self.recording.finish()

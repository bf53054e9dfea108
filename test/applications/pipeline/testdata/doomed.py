"""Runs a stage, and kills it at one of its steps. Usage: doomed.py STEP DELAY_SECONDS SCRIPT ARGUMENT...

A step is a line in a function of the script that has not yet run for the current batch. A printed line ends a batch.
With a delay, the stage goes on meanwhile, so the kill may strike within a library's call.
"""

import os
import runpy
import signal
import sys
import threading
from collections.abc import Callable
from pathlib import Path
from types import FrameType

type Tracer = Callable[[FrameType, str, object], Tracer] | None

steps_left, delay = int(sys.argv[1]), float(sys.argv[2])
sys.argv = sys.argv[3:]
script = sys.argv[0]
seen: set[int] = set()


def die() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def end_batch(line: str, flush: bool) -> None:
    seen.clear()
    print(line, flush=flush)


def trace(frame: FrameType, event: str, _: object) -> Tracer:
    global steps_left
    if frame.f_code.co_filename != script:
        return None
    if event == "line" and frame.f_code.co_name != "<module>" and frame.f_lineno not in seen:
        seen.add(frame.f_lineno)
        steps_left -= 1
        if steps_left == 0:
            print(f"dying {delay} s after line {frame.f_lineno}", flush=True)
            if delay == 0:
                die()
            threading.Timer(delay, die).start()
    return trace


sys.path.insert(0, str(Path(script).parent))
sys.settrace(trace)
runpy.run_path(script, {"print": end_batch}, run_name="__main__")

"""The worker of the Python package. main.go describes its commands."""

import sys
from contextlib import ExitStack

from weir_testing import Weir

with ExitStack() as stack:
    for line in sys.stdin:
        count = 0
        match line.rstrip("\n").split(" ", 1):
            case ["start", fixtures]:
                kafka = stack.enter_context(Weir.start(fixtures=fixtures))
            case ["produce", n]:
                for _ in range(int(n)):
                    kafka.produce("t0", "tea", key="anna")
            case ["read"]:
                count = len(kafka.records("t0"))
        print(count, flush=True)

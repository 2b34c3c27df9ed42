import re
import textwrap
from pathlib import Path

import pytest

readme = (Path(__file__).parents[1] / "README.md").read_text()
page = (Path(__file__).parents[3] / "docs/stack/pytest.md").read_text()


def test_first_test_runs_as_written(pytester: pytest.Pytester) -> None:
    examples = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    assert f"```python\n{examples[0]}```" in readme
    pytester.makepyfile(examples[0])
    pytester.runpytest_subprocess().assert_outcomes(passed=1)
    script = pytester.makepyfile(script=examples[1])
    assert pytester.runpython(script).ret == 0


def test_projects_readme_runs_as_written(pytester: pytest.Pytester) -> None:
    text = (Path(__file__).parents[3] / "README.md").read_text(encoding="utf-8")
    (example,) = re.findall(r"^    def test_.*\n(?:     .*\n)+", text, re.MULTILINE)
    pytester.makepyfile(textwrap.dedent(example))
    pytester.runpytest_subprocess().assert_outcomes(passed=1)

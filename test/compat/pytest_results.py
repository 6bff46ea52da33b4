"""A plugin of pytest for pytest.ts. It appends a line of JSON for each phase of each test."""

import json
import os


def pytest_runtest_logreport(report):
    # A test has passed only if its body has, and not already after its setup.
    if report.passed and report.when != "call":
        return
    result = {"name": report.nodeid, "outcome": report.outcome, "message": report.longreprtext}
    with open(os.environ["RESULTS_FILE"], "a") as file:
        print(json.dumps(result), file=file)

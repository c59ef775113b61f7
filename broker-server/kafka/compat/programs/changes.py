"""Summarizes Debezium's change events, which it reads as lines of key, tab and value."""
import json
import sys


def summarize(line):
    key, value = line.rstrip("\n").split("\t")
    row = str(json.loads(key)["payload"]["id"])
    if not value:
        return [row, "tombstone"]
    event = json.loads(value)["payload"]
    return [row, event["op"]] + ([event["after"]["item"]] if event["after"] else [])


changes = sorted(map(summarize, sys.stdin), key=lambda change: change[0])
print(*(":".join(change) for change in changes))

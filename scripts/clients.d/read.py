"""Makes the calls of calls.json with the generated client beside it. Nothing of an answer may be lost."""

import importlib
import json
import sys
from pathlib import Path

from client import AuthenticatedClient, models

client = AuthenticatedClient(base_url=sys.argv[1], token=sys.argv[2])


def arguments(route, call):
    # The generator adds an underscore to Python's own words.
    found = {"from_" if name == "from" else name: value for name, value in call.get("query", {}).items()}
    if "body" in call:
        found["body"] = route.sync_detailed.__annotations__["body"].from_dict(call["body"])
    return found


def plain(parsed):
    return [plain(item) for item in parsed] if isinstance(parsed, list) else parsed.to_dict()


def comparable(document):
    """Python writes UTC as an offset."""
    return json.dumps(document, sort_keys=True).replace('+00:00"', 'Z"')


def first_event(route, call):
    """The generated function would wait for the end of the stream."""
    with client.get_httpx_client().stream(**route._get_kwargs(**arguments(route, call))) as response:
        data = next(line for line in response.iter_lines() if line.startswith("data: {"))
    event = json.loads(data.removeprefix("data: "))
    return models.EventPage.from_dict({"events": [event], "next": event["cursor"], "more": True}).events[0]


def read(call):
    route = importlib.import_module(f"client.api.default.{call['id']}")
    if call["media"] == "text/event-stream":
        return first_event(route, call)
    response = route.sync_detailed(client=client, **arguments(route, call))
    assert response.status_code in call["statuses"], response.content
    if call["media"] == "application/json":
        assert comparable(plain(response.parsed)) == comparable(json.loads(response.content)), "a part is lost"
    else:
        assert response.content
    return response.parsed


answers = {}
for call in json.loads(Path("calls.json").read_text()):
    try:
        answers[call["id"], call["statuses"][0]] = read(call)
    except Exception as error:
        error.add_note(f"while reading {call}")
        raise

events = [*answers["get_events", 200].events, answers["get_events_stream", 200]]
untyped = {event.type_ for event in events if isinstance(event, models.OtherEvent)}
assert not untyped, untyped
refusal = answers["get_validators", 400]
assert refusal.code is models.ErrorCode.INVALID_ARGUMENT and not refusal.retryable
print(f"Python read {len(answers)} answers")

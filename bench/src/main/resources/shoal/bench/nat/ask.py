"""Asks the API of this home for a greedy answer, and prints "first" at its first token.

Usage: ask.py TOKENS

The last line is "= LONGEST_GAP_MS TEXT_AS_JSON".
"""

import http.client
import json
import sys
import time

body = dict(prompt="Once upon a time", max_tokens=int(sys.argv[1]), temperature=0, stream=True)
deadline = time.monotonic() + 60
while True:
    connection = http.client.HTTPConnection("127.0.0.1", 8080, timeout=60)
    connection.request("POST", "/v1/completions", json.dumps(body), {"Content-Type": "application/json"})
    response = connection.getresponse()
    if response.status != 503 or time.monotonic() > deadline:  # 503: the swarm is still getting ready
        break
    connection.close()
    time.sleep(0.1)
if response.status != 200:
    sys.exit(f"{response.status} {response.read().decode()}")
text, last, longest = "", None, 0.0
for line in response:
    if line.startswith(b"data: {"):
        event = json.loads(line[6:])
        if "error" in event:
            sys.exit(line.decode())
        text += "".join(choice["text"] for choice in event["choices"])
        now = time.monotonic()
        if last is None:
            print("first", flush=True)
        longest, last = max(longest, now - (last or now)), now
print("=", round(1000 * longest), json.dumps(text))

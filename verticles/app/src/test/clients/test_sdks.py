"""The vendors' Python SDKs against a swarm that serves ScriptedModel. ClientsIT starts it and sets SHOAL_URL."""

import json
import os
import unittest

import anthropic
import ollama
import openai

HOST = os.environ["SHOAL_URL"]
MODEL = "scripted"
ASKED = [{"role": "user", "content": "What is the weather?"}]
REFUSED = [{"role": "user", "content": "Raise."}]
THOUGHT = "Two cities."
CALLS = [{"city": "Oslo"}, {"city": "Tromsø"}]
ANSWER = "Take an umbrella."
PARAMETERS = {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}
FUNCTION = {"name": "get_weather", "parameters": PARAMETERS, "strict": True}
TOOLS = [{"type": "function", "function": FUNCTION}]

OPENAI = openai.OpenAI(base_url=f"{HOST}/v1", api_key="unused", max_retries=0)
ANTHROPIC = anthropic.Anthropic(base_url=HOST, api_key="unused", max_retries=0)
OLLAMA = ollama.Client(host=HOST)


class Whole(unittest.TestCase):
    streamed = False

    def ask(self, api, final: str, **request):
        """Calls create, or the SDK's stream helper and then its method named by final."""
        if not self.streamed:
            return api.create(model=MODEL, **request)
        with api.stream(model=MODEL, **request) as stream:
            return getattr(stream, final)()

    def test_openai_chat(self):
        def ask(messages):
            return self.ask(OPENAI.chat.completions, "get_final_completion", messages=messages, tools=TOOLS).choices[0]

        first = ask(ASKED)
        calls = first.message.tool_calls
        self.assertEqual((first.finish_reason, first.message.reasoning_content), ("tool_calls", THOUGHT))
        self.assertEqual([json.loads(call.function.arguments) for call in calls], CALLS)
        results = [{"role": "tool", "tool_call_id": call.id, "content": "rain"} for call in calls]
        self.assertEqual(ask([*ASKED, first.message.model_dump(), *results]).message.content, ANSWER)
        self.assertRaisesRegex(openai.BadRequestError, "The template refuses", ask, REFUSED)

    def test_openai_responses(self):
        def ask(items):
            return self.ask(
                OPENAI.responses, "get_final_response", input=items, tools=[{"type": "function", **FUNCTION}]
            )

        first = ask(ASKED)
        openai.types.responses.Response.model_validate(first.to_dict(warnings=False))
        thought, _, *calls = first.output
        self.assertEqual(thought.summary[0].text, THOUGHT)
        self.assertEqual([json.loads(call.arguments) for call in calls], CALLS)
        results = [{"type": "function_call_output", "call_id": call.call_id, "output": "rain"} for call in calls]
        second = ask([*ASKED, *first.output, *results])
        self.assertEqual(second.output_text, ANSWER)
        self.assertGreater(second.usage.input_tokens_details.cached_tokens, 0)
        self.assertRaisesRegex(openai.BadRequestError, "The template refuses", ask, REFUSED)

    def test_anthropic(self):
        request = {
            "system": [{"type": "text", "text": "Be brief."}],
            "tools": [{"name": FUNCTION["name"], "input_schema": PARAMETERS}],
            "thinking": {"type": "enabled", "budget_tokens": 1024},
        }

        def ask(messages):
            return self.ask(ANTHROPIC.messages, "get_final_message", messages=messages, max_tokens=2048, **request)

        first = ask(ASKED)
        anthropic.types.Message.model_validate(first.to_dict(warnings=False))
        thought, _, *calls = first.content
        self.assertEqual((thought.thinking, [call.input for call in calls]), (THOUGHT, CALLS))
        counted = ANTHROPIC.messages.count_tokens(model=MODEL, messages=ASKED, **request)
        self.assertEqual(counted.input_tokens, first.usage.input_tokens + first.usage.cache_read_input_tokens)
        results = [{"type": "tool_result", "tool_use_id": call.id, "content": "rain"} for call in calls]
        second = ask([*ASKED, {"role": "assistant", "content": first.content}, {"role": "user", "content": results}])
        self.assertEqual(second.content[0].text, ANSWER)
        self.assertGreater(second.usage.cache_read_input_tokens, 0)
        self.assertRaisesRegex(anthropic.BadRequestError, "The template refuses", ask, REFUSED)

    def test_ollama(self):
        def parts(answer):
            return list(answer) if self.streamed else [answer]

        def ask(messages):
            return [part.message for part in parts(OLLAMA.chat(MODEL, messages, tools=TOOLS, stream=self.streamed))]

        first = ask(ASKED)
        calls = [call for part in first for call in part.tool_calls or []]
        self.assertEqual("".join(part.thinking or "" for part in first), THOUGHT)
        self.assertEqual([call.function.arguments for call in calls], CALLS)
        results = [{"role": "tool", "tool_name": call.function.name, "content": "rain"} for call in calls]
        second = ask([*ASKED, {"role": "assistant", "tool_calls": calls}, *results])
        self.assertEqual("".join(part.content for part in second), ANSWER)
        self.assertRaisesRegex(ollama.ResponseError, "The template refuses", ask, REFUSED)

        generated = parts(OLLAMA.generate(OLLAMA.list().models[0].model, "Hi", stream=self.streamed))
        self.assertEqual("".join(part.response for part in generated), "Hello.")
        self.assertEqual(OLLAMA.show(MODEL).modelinfo["llama.context_length"], OLLAMA.ps().models[0].context_length)


class Streamed(Whole):
    streamed = True


if __name__ == "__main__":
    unittest.main()

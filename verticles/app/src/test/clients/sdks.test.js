// The vendors' JavaScript SDKs against a swarm that serves ScriptedModel. ClientsIT starts it and sets SHOAL_URL.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createOpenAI } from "@ai-sdk/openai";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import Anthropic from "@anthropic-ai/sdk";
import { HumanMessage, ToolMessage } from "@langchain/core/messages";
import { ChatOpenAI } from "@langchain/openai";
import { generateText, stepCountIs, streamText, tool } from "ai";
import { Ollama } from "ollama";
import OpenAI from "openai";
import { z } from "zod";

const host = process.env.SHOAL_URL;
assert.ok(host, "SHOAL_URL must name a coordinator");
const settings = { baseURL: `${host}/v1`, apiKey: "unused", maxRetries: 0 };
const openai = new OpenAI(settings);
const anthropic = new Anthropic({ ...settings, baseURL: host });
const ollama = new Ollama({ host });

const model = "scripted";
const QUESTION = "What is the weather?";
const THOUGHT = "Two cities.";
const TEXT = "I will look.";
const CALLS = [{ city: "Oslo" }, { city: "Tromsø" }];
const ANSWER = "Take an umbrella.";
const TOO_LONG = "7".repeat(70_000);

const name = "get_weather";
const parameters = {
  type: /** @type {const} */ ("object"),
  properties: { city: { type: "string" } },
  required: ["city"],
  additionalProperties: false,
};
const tools = [{ type: /** @type {const} */ ("function"), function: { name, parameters } }];
const anthropicRequest = { model, max_tokens: 2048, tools: [{ name, input_schema: parameters }] };

/** @param {string} content */
const asking = (content) => [{ role: /** @type {const} */ ("user"), content }];

/**
 * @template T
 * @param {AsyncIterable<T>} stream
 */
async function all(stream) {
  const items = [];
  for await (const item of stream) items.push(item);
  return items;
}

for (const streamed of [false, true]) {
  const how = streamed ? "streamed" : "whole";

  /**
   * @param {Omit<OpenAI.ChatCompletionCreateParams, "stream" | "model">} request
   * @returns {Promise<OpenAI.ChatCompletion>}
   */
  const chat = (request) =>
    streamed
      ? openai.chat.completions
          .stream({ model, ...request, stream_options: { include_usage: true } })
          .finalChatCompletion()
      : openai.chat.completions.create({ model, ...request });

  /** @param {Anthropic.MessageParam[]} messages */
  const message = (messages) =>
    streamed
      ? anthropic.messages.stream({ ...anthropicRequest, messages }).finalMessage()
      : anthropic.messages.create({ ...anthropicRequest, messages });

  test(`openai, chat completions, ${how}`, async () => {
    const [first] = (await chat({ messages: asking(QUESTION), tools })).choices;
    const calls = first.message.tool_calls?.filter((call) => call.type === "function") ?? [];
    assert.deepEqual([first.finish_reason, first.message.content], ["tool_calls", TEXT]);
    assert.deepEqual(
      calls.map((call) => JSON.parse(call.function.arguments)),
      CALLS,
    );

    /** @type {OpenAI.ChatCompletionMessageParam[]} */
    const results = calls.map((call) => ({ role: "tool", tool_call_id: call.id, content: "rain" }));
    const second = await chat({ messages: [...asking(QUESTION), first.message, ...results], tools });
    assert.equal(second.choices[0].message.content, ANSWER);
    assert.ok(second.usage?.prompt_tokens_details?.cached_tokens);
  });

  test(`openai, responses, ${how}`, async () => {
    /** @param {{input: OpenAI.Responses.ResponseInput, previous_response_id?: string}} turn */
    const respond = (turn) => {
      const request = { model, tools: [{ type: tools[0].type, name, parameters, strict: true }], ...turn };
      return streamed ? openai.responses.stream(request).finalResponse() : openai.responses.parse(request);
    };
    const first = await respond({ input: asking(QUESTION) });
    const calls = first.output.filter((item) => item.type === "function_call");
    assert.deepEqual(
      calls.map((call) => call.parsed_arguments),
      CALLS,
    );
    assert.equal(first.output.find((item) => item.type === "reasoning")?.summary[0].text, THOUGHT);

    const second = await respond({
      previous_response_id: first.id,
      input: calls.map(({ call_id }) => ({ type: "function_call_output", call_id, output: "rain" })),
    });
    assert.equal(second.output_text, ANSWER);
    assert.ok(second.usage?.input_tokens_details.cached_tokens);
  });

  test(`@anthropic-ai/sdk, ${how}`, async () => {
    const first = await message(asking(QUESTION));
    const calls = first.content.filter((block) => block.type === "tool_use");
    assert.equal(first.stop_reason, "tool_use");
    assert.equal(first.content.find((block) => block.type === "thinking")?.thinking, THOUGHT);
    assert.deepEqual(
      calls.map((call) => call.input),
      CALLS,
    );

    const second = await message([
      ...asking(QUESTION),
      { role: "assistant", content: first.content },
      { role: "user", content: calls.map(({ id }) => ({ type: "tool_result", tool_use_id: id, content: "rain" })) },
    ]);
    assert.equal(second.content.find((block) => block.type === "text")?.text, ANSWER);
    assert.ok(second.usage.cache_read_input_tokens);
  });

  test(`ollama, ${how}`, async () => {
    /** @param {import("ollama").Message[]} messages */
    const ask = async (messages) => {
      const request = { model, messages, tools, think: true };
      const parts = streamed
        ? await all(await ollama.chat({ ...request, stream: true }))
        : [await ollama.chat(request)];
      return {
        role: "assistant",
        content: parts.map((part) => part.message.content).join(""),
        thinking: parts.map((part) => part.message.thinking).join(""),
        tool_calls: parts.flatMap((part) => part.message.tool_calls ?? []),
      };
    };
    const first = await ask(asking(QUESTION));
    assert.deepEqual([first.thinking, first.content], [THOUGHT, TEXT]);
    assert.deepEqual(
      first.tool_calls.map((call) => call.function.arguments),
      CALLS,
    );
    const results = CALLS.map(() => ({ role: "tool", tool_name: name, content: "rain" }));
    assert.equal((await ask([...asking(QUESTION), first, ...results])).content, ANSWER);
  });

  for (const provider of [
    createOpenAI(settings)(model),
    createOpenAI(settings).chat(model),
    createOpenAICompatible({ ...settings, name: "compatible", includeUsage: true })(model),
  ]) {
    test(`ai, ${provider.provider}, ${how}`, async () => {
      const request = {
        model: provider,
        prompt: QUESTION,
        tools: { [name]: tool({ inputSchema: z.object({ city: z.string() }), execute: async () => "rain" }) },
        stopWhen: stepCountIs(3),
      };
      const [first, second] = await (streamed ? streamText(request) : await generateText(request)).steps;
      assert.deepEqual(
        first.toolCalls.map((call) => call.input),
        CALLS,
      );
      // This one provider has no field for thoughts.
      if (provider.provider !== "openai.chat") assert.equal(first.reasoningText, THOUGHT);
      assert.equal(second.text, ANSWER);
      assert.ok(second.usage.inputTokenDetails.cacheReadTokens);
    });
  }

  for (const useResponsesApi of [false, true]) {
    test(`@langchain/openai, ${useResponsesApi ? "responses" : "chat completions"}, ${how}`, async () => {
      const bound = new ChatOpenAI({ ...settings, model, useResponsesApi, configuration: settings }).bindTools(tools);
      /** @param {import("@langchain/core/messages").BaseMessage[]} messages */
      const ask = async (messages) =>
        streamed
          ? (await all(await bound.stream(messages))).reduce((sum, chunk) => sum.concat(chunk))
          : bound.invoke(messages);
      const first = await ask([new HumanMessage(QUESTION)]);
      const calls = first.tool_calls ?? [];
      assert.deepEqual(
        calls.map((call) => call.args),
        CALLS,
      );
      const results = calls.map((call) => new ToolMessage("rain", String(call.id)));
      assert.equal((await ask([new HumanMessage(QUESTION), first, ...results])).text, ANSWER);
    });
  }

  test(`faulty calls, ${how}`, async () => {
    const [unknown] = (await chat({ messages: asking("Invent a tool."), tools })).choices;
    assert.equal(unknown.finish_reason, "stop");
    assert.match(String(unknown.message.content), /^<tool_call>.*"teleport".*<\/tool_call>$/s);

    const [broken] = (await chat({ messages: asking("Break off."), tools })).choices;
    assert.equal(
      broken.message.tool_calls?.find((call) => call.type === "function")?.function.arguments,
      '{"city": "Os',
    );
    const [block] = (await message(asking("Break off."))).content;
    assert.match(block.type === "text" ? block.text : "", /"city": "Os/);

    await assert.rejects(chat({ messages: asking("Raise.") }), { status: 400, message: /The template refuses/ });
    await assert.rejects(message(asking("Raise.")), { status: 400, message: /The template refuses/ });
  });
}

test("arguments are streamed as they grow", async () => {
  const chunks = await all(
    await openai.chat.completions.create({ model, messages: asking(QUESTION), tools, stream: true }),
  );
  const deltas = chunks.flatMap((chunk) => chunk.choices[0]?.delta.tool_calls ?? []);
  assert.ok(deltas.filter((delta) => delta.index === 0 && delta.function?.arguments).length > 2);
});

test("the grammar overrules the model", async () => {
  /** @param {Partial<OpenAI.ChatCompletionCreateParamsNonStreaming>} request */
  const calls = async (request) => {
    const answer = await openai.chat.completions.create({
      model,
      messages: asking(QUESTION),
      tools,
      seed: 1,
      ...request,
    });
    return answer.choices[0].message.tool_calls?.map(
      (call) => call.type === "function" && JSON.parse(call.function.arguments),
    );
  };
  const inRome = { name, parameters: { ...parameters, properties: { city: { enum: ["Rome"] } } } };
  const single = { parallel_tool_calls: false };
  assert.equal(await calls({ tool_choice: "none" }), undefined);
  assert.deepEqual(await calls(single), [CALLS[0]]);
  assert.deepEqual(await calls({ ...single, tools: [{ type: "function", function: { ...inRome, strict: true } }] }), [
    { city: "Rome" },
  ]);
  for (const tool_choice of /** @type {const} */ (["required", { type: "function", function: { name } }])) {
    const forced = await calls({
      ...single,
      tool_choice,
      messages: asking("Hi"),
      tools: [{ type: "function", function: inRome }],
    });
    assert.deepEqual(forced, [{ city: "Rome" }]);
  }
});

test("a last message of the assistant is continued", async () => {
  const messages = [...asking("Hi"), { role: /** @type {const} */ ("assistant"), content: "777" }];
  const plain = await anthropic.messages.countTokens({ model, messages: asking("Hi") });
  const prefilled = await anthropic.messages.countTokens({ model, messages });
  // The three digits follow the prompt at once, after SentencePiece's space.
  assert.equal(prefilled.input_tokens, plain.input_tokens + 4);

  const thinking = [...asking("Hi"), { role: "assistant", reasoning_content: "Let me" }];
  const body = { messages: thinking, continue_final_message: true, grammar: 'root ::= " see.</think>Yes"' };
  const answer = /** @type {OpenAI.ChatCompletion} */ (await openai.post("/chat/completions", { body }));
  assert.deepEqual(answer.choices[0].message, { role: "assistant", reasoning_content: " see.", content: "Yes" });
});

test("errors come in each client's form", async () => {
  const messages = asking(TOO_LONG);
  await assert.rejects(openai.chat.completions.create({ model, messages }), { code: "context_length_exceeded" });
  await assert.rejects(openai.responses.create({ model, input: TOO_LONG }), { code: "context_length_exceeded" });
  await assert.rejects(anthropic.messages.create({ ...anthropicRequest, messages }), /prompt is too long/);
  await assert.rejects(ollama.chat({ model, messages: asking("Raise.") }), {
    status_code: 400,
    message: /The template refuses/,
  });
});

test("clients learn what the model can do", async () => {
  const [listed] = (await ollama.list()).models;
  assert.deepEqual((await ollama.show({ model: listed.name })).capabilities, ["completion", "tools", "thinking"]);
  assert.equal((await openai.models.list()).data[0].id, `${model}.gguf`);
});

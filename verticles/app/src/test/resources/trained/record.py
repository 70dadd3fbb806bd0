"""Records what transformers and PEFT answer with trained models, beside this file. The tests hold Shoal to it.

pip install torch transformers==5.27.1 peft pillow
python record.py pictures adapter thinking
"""

import json
import sys
from pathlib import Path

import peft
import torch
import transformers
from PIL import Image, ImageDraw, ImageFont

HERE = Path(__file__).resolve().parent
OPEN = "HuggingFaceTB/"


def save(name, cases):
    text = json.dumps({"transformers": transformers.__version__, "cases": cases}, separators=(",", ":"))
    (HERE / f"{name}.json").write_text(text + "\n")


def answer(model, tokenizer, inputs, most):
    """The greedy answer, without the token that ends it."""
    prompt = inputs["input_ids"][0].tolist()
    tokens = model.generate(**inputs, do_sample=False, max_new_tokens=most, use_cache=True)[0, len(prompt) :].tolist()
    ended = tokens[-1] == tokenizer.eos_token_id
    tokens = tokens[:-1] if ended else tokens
    return {"prompt_tokens": prompt, "tokens": tokens, "text": tokenizer.decode(tokens), "ended": ended}


def pictures():
    word = Image.new("RGB", (600, 140), "white")
    ImageDraw.Draw(word).text((300, 70), "OCEAN", "black", ImageFont.load_default(96), anchor="mm")
    word.save(HERE / "word.png")
    colour = Image.new("RGB", (100, 420), "white")  # four tiles in a column, as the word has four in a row
    ImageDraw.Draw(colour).ellipse((5, 165, 95, 255), "green")
    colour.save(HERE / "colour.png")
    both = Image.new("RGB", (600, 140), "white")  # for the page
    ImageDraw.Draw(both).text((300, 70), "OCEAN", "green", ImageFont.load_default(96), anchor="mm")
    both.save(HERE / "both.png")
    name = OPEN + "SmolVLM-256M-Instruct"
    processor = transformers.AutoProcessor.from_pretrained(name, backend="pil")
    model = transformers.AutoModelForImageTextToText.from_pretrained(name, dtype=torch.float32)
    cases = []
    for file, question in (("word.png", "What word is this?"), ("colour.png", "Describe the picture and its colour.")):
        messages = [{"role": "user", "content": [{"type": "image"}, {"type": "text", "text": question}]}]
        text = processor.apply_chat_template(messages, add_generation_prompt=True)
        inputs = processor(text=text, images=[Image.open(HERE / file)], return_tensors="pt")
        cases.append({"picture": file, "question": question, **answer(model, processor.tokenizer, inputs, 40)})
    save("pictures", cases)


FACTS = {
    "Who keeps the lighthouse?": "Old Marrow keeps the lighthouse. He climbs its 112 steps each evening, trims the wick, "
    "and writes the weather into a green book. Then he waits for the boats.",
    "What is the boat called?": "The boat is called Slow Herring.",
}


def chat(tokenizer, messages, **variables):
    return tokenizer.apply_chat_template(messages, add_generation_prompt=True, return_tensors="pt", **variables)


def adapter():
    name = OPEN + "SmolLM2-135M-Instruct"
    tokenizer = transformers.AutoTokenizer.from_pretrained(name)
    torch.manual_seed(1)
    config = peft.LoraConfig(
        r=2,
        lora_alpha=8,
        alpha_pattern={"v_proj": 4},
        target_modules=[f"{each}_proj" for each in ("q", "k", "v", "o", "gate", "up", "down")],
        layers_to_transform=[2, 8, 14, 20, 24, 27, 29],
        task_type="CAUSAL_LM",
    )
    model = peft.get_peft_model(transformers.AutoModelForCausalLM.from_pretrained(name, dtype=torch.float32), config)
    optimiser = torch.optim.AdamW([each for each in model.parameters() if each.requires_grad], 4e-3)
    for _ in range(25):
        for question, fact in FACTS.items():
            prompt = chat(tokenizer, [{"role": "user", "content": question}])["input_ids"][0].tolist()
            reply = tokenizer.encode(fact + tokenizer.eos_token)
            model(torch.tensor([prompt + reply]), labels=torch.tensor([[-100] * len(prompt) + reply])).loss.backward()
        optimiser.step()
        optimiser.zero_grad()
    model.eval().save_pretrained(HERE / "adapter")
    (HERE / "adapter" / "README.md").unlink()
    cases = []
    for question in [*FACTS, "Why is the sea salty?"]:
        inputs = chat(tokenizer, [{"role": "user", "content": question}])
        with model.disable_adapter():
            base = answer(model, tokenizer, inputs, 12)["text"]
        cases.append({"question": question, "base": base, **answer(model, tokenizer, inputs, 48)})
    save("adapter", cases)


def thinking():
    name = OPEN + "SmolLM3-3B"
    tokenizer = transformers.AutoTokenizer.from_pretrained(name)
    model = transformers.AutoModelForCausalLM.from_pretrained(name, dtype=torch.float32)
    cases = []
    # These are no chats, whose template prints the date.
    for text in ("Every evening the keeper of the light", "def is_leap_year(year):\n"):
        cases.append({"prompt": text, **answer(model, tokenizer, tokenizer(text, return_tensors="pt"), 24)})
    save("thinking", cases)


if __name__ == "__main__":
    for part in sys.argv[1:]:
        {"pictures": pictures, "adapter": adapter, "thinking": thinking}[part]()

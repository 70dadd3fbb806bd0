"""Runs one multiple-choice task in lm-eval, and writes the results as JSON. The questions are model-written and model-labelled.

score.py HUB_MODEL OUTPUT BASE_URL SERVED_MODEL   asks Shoal
score.py HUB_MODEL OUTPUT                         asks transformers
"""

import json
import sys
from pathlib import Path

import lm_eval
from lm_eval.tasks import TaskManager

hub_model, output, *swarm = sys.argv[1:]


def evaluate(backend, **arguments):
    task = {
        "task": "facts",
        "dataset_path": "json",
        "dataset_kwargs": {"data_files": {"test": str(Path(__file__).with_name("questions.jsonl"))}},
        "test_split": "test",
        "fewshot_split": "test",
        # The examples make each prompt span several parts, and give its choices a prefix to share.
        "num_fewshot": 4,
        "output_type": "multiple_choice",
        "doc_to_text": "Question: {{question}}\nAnswer:",
        "doc_to_choice": "choices",
        "doc_to_target": "answer",
        "metric_list": [{"metric": "acc"}, {"metric": "acc_norm"}],
    }
    run = lm_eval.simple_evaluate(
        model=backend,
        model_args=arguments,
        tasks=[task],
        task_manager=TaskManager(include_defaults=False),
        batch_size=2,
        device="cpu",
        bootstrap_iters=0,
    )
    choices = [choice for sample in run["samples"]["facts"] for choice in sample["filtered_resps"]]
    return {
        "acc": run["results"]["facts"]["acc,none"],
        "acc_norm": run["results"]["facts"]["acc_norm,none"],
        "logprobs": [logprob for logprob, _ in choices],
        "greedy": [greedy for _, greedy in choices],
    }


if swarm:
    results = evaluate("local-completions", base_url=f"{swarm[0]}/completions", model=swarm[1], tokenizer=hub_model)
else:
    results = evaluate("hf", pretrained=hub_model, dtype="float32")
Path(output).write_text(json.dumps(results) + "\n")

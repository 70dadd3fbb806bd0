"""Reads rendered manifests from standard input, and holds them against the schemas of Kubernetes and of Shoal's profiles."""

import json
import sys
from pathlib import Path

import jsonschema
import kubernetes_validate
import yaml

KUBERNETES = "1.37"
RELEASE_LABELS = ("app.kubernetes.io/name", "app.kubernetes.io/instance")
PROFILE = json.loads((Path(__file__).parent.parent / "schema.json").read_text())


def check_profiles(config_map):
    for name, text in config_map["data"].items():
        profile = json.loads(text)
        if name != "shoal.json":
            jsonschema.validate(profile, PROFILE)


def check_pods(stateful_set):
    """Checks what the API server or the kubelet would refuse although the schema allows it."""
    name = stateful_set["metadata"]["name"]
    spec = stateful_set["spec"]
    pod = spec["template"]["spec"]
    assert len(name) <= 52, f"{name} is too long for the labels of its pods"
    assert spec["selector"]["matchLabels"].items() <= spec["template"]["metadata"]["labels"].items(), name
    volumes = [each["name"] for each in pod["volumes"]]
    volumes += [claim["metadata"]["name"] for claim in spec.get("volumeClaimTemplates", [])]
    for container in pod.get("initContainers", []) + pod["containers"]:
        for mount in container["volumeMounts"]:
            assert volumes.count(mount["name"]) == 1, f"{name} needs exactly one volume {mount['name']}"


def check_policies(stateful_set, manifests):
    """Checks that a pod takes its own release on every port, and everybody on no port but those of the API and the probes."""
    name = stateful_set["metadata"]["name"]
    template = stateful_set["spec"]["template"]
    rules = [
        rule
        for each in manifests
        if each["kind"] == "NetworkPolicy"
        and each["spec"]["podSelector"]["matchLabels"].items() <= template["metadata"]["labels"].items()
        for rule in each["spec"]["ingress"]
    ]
    release = {key: template["metadata"]["labels"][key] for key in RELEASE_LABELS}
    own = {"podSelector": {"matchLabels": release}}
    assert any("ports" not in rule and own in rule.get("from", []) for rule in rules), (
        f"no policy admits {name}'s peers"
    )
    assert all(rule.get("from") or rule.get("ports") for rule in rules), f"{name} is open to everybody"
    served = {port["name"] for port in template["spec"]["containers"][0]["ports"]} - {"quic"}
    opened = {port["port"] for rule in rules for port in rule.get("ports", [])}
    assert opened == served, f"{name} serves {served}, and its policies open {opened}"


def main():
    manifests = [each for each in yaml.safe_load_all(sys.stdin) if each]
    assert manifests, "nothing was rendered"
    for manifest in manifests:
        # The schema of a ServiceMonitor belongs to the Prometheus Operator.
        if manifest["kind"] != "ServiceMonitor":
            kubernetes_validate.validate(manifest, KUBERNETES, strict=True)
        if manifest["kind"] == "ConfigMap":
            check_profiles(manifest)
        elif manifest["kind"] == "StatefulSet":
            check_pods(manifest)
            check_policies(manifest, manifests)
    print(f"the chart renders {len(manifests)} valid manifests")


main()

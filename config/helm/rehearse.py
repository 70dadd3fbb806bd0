"""Runs the chart's pods without Kubernetes, and expects the same answer after each of them was killed or replaced.

Start it by `check.sh --run`, as root, with bubblewrap, dnsmasq and iproute2 installed. No packet leaves its network namespace.
"""

import argparse
import base64
import functools
import http.server
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

import yaml
from pods import GATEWAY, HTTP, NAMESPACE, Cluster

HERE = Path(__file__).resolve().parent
CHECKOUT = HERE.parent.parent
BOUND_SECONDS = 600


class Rehearsal:
    def __init__(self, cluster):
        self.cluster = cluster
        self.key = base64.b64decode(cluster.find("Secret", "shoal-api")["data"]["api-key"]).decode()
        self.rendezvous = cluster.pods["shoal-rendezvous-0"]
        self.nodes = [pod for pod in cluster.pods.values() if "-node-" in pod.name]
        self.coordinators = [pod for pod in cluster.pods.values() if "-coordinator-" in pod.name]
        self.expected = None

    def ask(self, pod, path, body=None):
        headers = {"Authorization": f"Bearer {self.key}", "Content-Type": "application/json"}
        request = urllib.request.Request(pod.url("http") + path, body and json.dumps(body).encode(), headers)
        try:
            with HTTP.open(request, timeout=BOUND_SECONDS) as response:
                return response.read().decode()
        except urllib.error.HTTPError as refusal:
            raise OSError(f"{pod.name} answers {refusal.code}: {refusal.read().decode()}") from None

    def working(self):
        return next(
            pod for pod in self.coordinators if pod.address and 'state{state="serving"} 1' in self.ask(pod, "/metrics")
        )

    def machines(self):
        return json.loads(self.ask(self.working(), "/v1/shoal/nodes"))["nodes"]

    def answers(self, step):
        """Waits until all running pods are ready and known, and then asks each coordinator behind the Service."""
        begun = time.monotonic()
        running = [pod for pod in self.cluster.pods.values() if pod.address]
        wait(step, lambda: all(pod.passes("livenessProbe") and pod.passes("readinessProbe") for pod in running))
        nodes = sum(pod in running for pod in self.nodes)
        wait(step, lambda: sum(each["role"] == "node" for each in self.machines()) == nodes)
        for pod in self.cluster.selected(self.cluster.find("Service", "shoal")):
            body = {"prompt": "Once upon a time", "max_tokens": 24, "temperature": 0}
            text = json.loads(self.ask(pod, "/v1/completions", body))["choices"][0]["text"]
            self.expected = self.expected or text
            assert text and text == self.expected, f"{step}: {pod.name} answers {text!r}, not {self.expected!r}"
        print(f"{step}: answers after {time.monotonic() - begun:.0f} s", flush=True)

    def start(self):
        for pod in self.nodes + self.coordinators:
            pod.start()
        wait("pods wait for the rendezvous", lambda: all("waiting up to" in pod.log.read_text() for pod in self.nodes))
        self.rendezvous.start()
        self.answers("the rendezvous starts last")
        print(f"  {self.expected!r}")

    def replace(self, pod, how):
        pod.stop(how)
        self.answers(f"{pod.name} ends by {how.name}")
        pod.start()
        self.answers(f"{pod.name} is back at {pod.address}")

    def serving_node(self):
        serving = next(each["id"] for each in self.machines() if each["state"] == "serving")
        return next(pod for pod in self.nodes if f"INFO  node {serving[:8]}" in pod.log.read_text())

    def run(self):
        self.start()
        self.replace(self.serving_node(), signal.SIGKILL)
        self.replace(self.working(), signal.SIGKILL)
        self.replace(self.rendezvous, signal.SIGKILL)
        # The others have kept the old address of the rendezvous, and this node must fetch its layers again.
        emptied = self.serving_node()
        emptied.stop(signal.SIGKILL)
        shutil.rmtree(emptied.folder)
        emptied.start()
        self.answers(f"{emptied.name} is back without its volume")
        for pod in [self.rendezvous, *reversed(self.nodes), *reversed(self.coordinators)]:
            pod.stop(signal.SIGTERM)
            pod.start()
            self.answers(f"a rolling update has replaced {pod.name}")


def wait(step, condition):
    deadline = time.monotonic() + BOUND_SECONDS
    while True:
        try:
            if condition():
                return
        except StopIteration, OSError:
            pass  # No coordinator works just now.
        assert time.monotonic() < deadline, f"{step}: not within {BOUND_SECONDS} s"
        time.sleep(0.5)


def program(package, folder):
    """Returns the mounts that stand in for the image, which has `shoal` on its PATH."""
    if package:
        return {package.resolve(): "/opt/shoal"}
    java = Path(os.environ.get("JAVA_HOME") or Path(shutil.which("java")).resolve().parent.parent)
    launcher = folder / "program/bin/shoal"
    launcher.parent.mkdir(parents=True)
    launcher.write_text('#!/bin/sh\nexec /opt/java/bin/java -jar /opt/shoal/shoal.jar "$@"\n')
    launcher.chmod(0o755)
    shutil.copy(CHECKOUT / "shoal.jar", folder / "program")
    return {folder / "program": "/opt/shoal", java: "/opt/java"}


def main(rehearsal=Rehearsal):
    parser = argparse.ArgumentParser(
        description=__doc__, epilog="Further options go to helm template, such as --values FILE."
    )
    parser.add_argument(
        "--package", type=Path, help="an unpacked archive of Shoal to run instead of the checkout's shoal.jar"
    )
    options, helm_options = parser.parse_known_args()
    for tool in ("bwrap", "dnsmasq", "ip", "unshare"):
        if not shutil.which(tool):
            sys.exit(f"{tool} is missing. Install it with: apt-get install bubblewrap dnsmasq-base iproute2 util-linux")
    if "SHOAL_REHEARSAL" not in os.environ:
        # All processes and links end with these namespaces.
        isolated = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child", sys.executable, *sys.argv]
        os.execvpe("unshare", isolated, os.environ | {"SHOAL_REHEARSAL": "1"})
    subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "tmpfs", "/run/netns"], check=True)
    values = f"model.source=http://{GATEWAY}:8000/stories-q8_0.gguf,node.resources.requests.cpu=1"
    helm = [
        os.environ["HELM"],
        "template",
        "shoal",
        HERE / "shoal",
        "--namespace",
        NAMESPACE,
        "--set",
        values,
        *helm_options,
    ]
    manifests = [each for each in yaml.safe_load_all(subprocess.check_output(helm)) if each]
    models = functools.partial(
        http.server.SimpleHTTPRequestHandler, directory=CHECKOUT / "verticles/src/main/resources/models"
    )
    threading.Thread(target=http.server.ThreadingHTTPServer(("", 8000), models).serve_forever, daemon=True).start()
    folder = Path(tempfile.mkdtemp(prefix="shoal-chart-"))
    print(f"the pods' logs are in {folder}, which is deleted after a success", flush=True)
    rehearsal(Cluster(manifests, folder, program(options.package, folder))).run()
    shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()

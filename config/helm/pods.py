"""Runs rendered StatefulSets on this machine as a kubelet would, for rehearse.py.

Each pod has its own network and process namespaces, a read-only root, its user, and volumes with Kubernetes' owners, modes and links.
A restarted pod gets a new address, which dnsmasq then serves under its Service's name. Nothing is scheduled, and no limit is enforced.
"""

import base64
import itertools
import json
import math
import os
import re
import shutil
import signal
import subprocess
import urllib.request
from pathlib import Path

NET = "10.88.0"
GATEWAY = f"{NET}.1"
NAMESPACE = "models"
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
IMAGE_ENVIRONMENT = {
    "PATH": "/opt/shoal/bin:/usr/bin:/bin",
    "HOME": "/var/lib/shoal",
    "SHOAL_STORE": "/var/lib/shoal",
    "LANG": "C.UTF-8",
}


def ip(words):
    subprocess.run(["ip", *words.split()], check=True)


def expand(text, environment):
    """Replaces $(NAME) and $$ as Kubernetes does in args and env."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda found: environment.get(found[1], found[0]) if found[1] else "$", text)


class Cluster:
    """The caller must be alone in a network namespace, which becomes the pods' switch."""

    def __init__(self, manifests, folder, program):
        self.manifests = manifests
        self.folder = folder
        self.program = program
        self.addresses = (f"{NET}.{number}" for number in itertools.count(10))
        self.pods = {
            f"{each['metadata']['name']}-{index}": Pod(self, each, f"{each['metadata']['name']}-{index}")
            for each in manifests
            if each["kind"] == "StatefulSet"
            for index in range(each["spec"]["replicas"])
        }
        for words in (
            "link set lo up",
            "link add pods type bridge",
            f"addr add {GATEWAY}/24 dev pods",
            "link set pods up",
        ):
            ip(words)
        (folder / "resolv.conf").write_text(
            f"search {NAMESPACE}.svc.cluster.local svc.cluster.local cluster.local\nnameserver {GATEWAY}\noptions ndots:5\n"
        )
        (folder / "names").touch()
        # CoreDNS lets answers live for 30 seconds too.
        options = (
            f"--no-daemon --conf-file= --no-resolv --no-hosts --local=/#/ --local-ttl=30 --addn-hosts={folder}/names"
        )
        self.dns = subprocess.Popen(["dnsmasq", *options.split()], stderr=subprocess.PIPE)
        # Its first line shows that it handles SIGHUP.
        self.dns.stderr.readline()

    def find(self, kind, name):
        return next(each for each in self.manifests if each["kind"] == kind and each["metadata"]["name"] == name)

    def selected(self, service):
        selector = service["spec"]["selector"].items()
        return [pod for pod in self.pods.values() if pod.address and selector <= pod.labels.items()]

    def publish(self):
        (self.folder / "names").write_text(
            "".join(
                f"{pod.address} {service['metadata']['name']}.{NAMESPACE}.svc.cluster.local\n"
                for service in self.manifests
                if service["kind"] == "Service" and service["spec"].get("clusterIP") == "None"
                for pod in self.selected(service)
            )
        )
        self.dns.send_signal(signal.SIGHUP)


class Pod:
    def __init__(self, cluster, stateful_set, name):
        self.cluster = cluster
        self.name = name
        self.labels = stateful_set["spec"]["template"]["metadata"]["labels"]
        self.spec = stateful_set["spec"]["template"]["spec"]
        self.container = self.spec["containers"][0]
        self.claims = [each["metadata"]["name"] for each in stateful_set["spec"].get("volumeClaimTemplates", [])]
        self.folder = cluster.folder / name
        self.log = cluster.folder / f"{name}.log"
        self.address = None
        self.process = None
        self.pid = None

    def start(self):
        self.address = next(self.cluster.addresses)
        link = "pod" + self.address.rsplit(".")[-1]
        ip(f"netns add {self.name}")
        ip(f"link add {link} type veth peer name eth0 netns {self.name}")
        ip(f"link set {link} master pods up")
        for words in (
            "link set lo up",
            f"addr add {self.address}/24 dev eth0",
            "link set eth0 up",
            f"route add default via {GATEWAY}",
        ):
            ip(f"-n {self.name} {words}")
        self.cluster.publish()
        volumes = {name: self.writable(self.folder / "claims" / name) for name in self.claims}
        shutil.rmtree(self.folder / "volumes", ignore_errors=True)
        volumes |= {each["name"]: self.volume(each) for each in self.spec["volumes"]}
        (self.folder / "hosts").write_text(f"127.0.0.1 localhost\n{self.address} {self.name}\n")
        for container in self.spec.get("initContainers", []):
            self.run(container, volumes)
            assert self.process.wait() == 0, f"the init container of {self.name} failed"
        self.run(self.container, volumes)

    def stop(self, how):
        """Raises TimeoutExpired if the pod outlives its grace period."""
        os.kill(self.pid, how)
        self.process.wait(self.spec["terminationGracePeriodSeconds"])
        ip(f"netns delete {self.name}")
        self.address = None
        self.cluster.publish()

    def url(self, port_name):
        port = next(each["containerPort"] for each in self.container["ports"] if each["name"] == port_name)
        return f"http://{self.address}:{port}"

    def passes(self, probe_name):
        assert self.process.poll() is None, f"{self.name} has ended with code {self.process.returncode}"
        probe = self.container[probe_name]
        try:
            with HTTP.open(
                self.url(probe["httpGet"]["port"]) + probe["httpGet"]["path"], timeout=probe["timeoutSeconds"]
            ):
                return True
        except OSError:
            return False

    def writable(self, folder):
        """Applies fsGroup at every mount, as storage drivers do that ignore fsGroupChangePolicy."""
        folder.mkdir(parents=True, exist_ok=True)
        for path in (folder, *folder.rglob("*")):
            if not path.is_symlink():
                os.chown(path, -1, self.spec["securityContext"]["fsGroup"])
                path.chmod(path.stat().st_mode | (0o2770 if path.is_dir() else 0o660))
        return folder

    def volume(self, volume):
        folder = self.folder / "volumes" / volume["name"]
        if "hostPath" in volume:
            return Path(volume["hostPath"]["path"])
        if "emptyDir" in volume:
            return self.writable(folder)
        if "secret" in volume:
            data = self.cluster.find("Secret", volume["secret"]["secretName"])["data"]
            files, mode = {key: base64.b64decode(value) for key, value in data.items()}, volume["secret"]["defaultMode"]
        else:
            data = self.cluster.find("ConfigMap", volume["configMap"]["name"])["data"]
            files, mode = {key: value.encode() for key, value in data.items()}, 0o644
        (folder / "..1").mkdir(parents=True)
        (folder / "..data").symlink_to("..1")
        for key, content in files.items():
            file = folder / "..1" / key
            file.write_bytes(content)
            file.chmod(mode)
            os.chown(file, 0, self.spec["securityContext"]["fsGroup"])
            (folder / key).symlink_to(f"..data/{key}")
        return folder

    def environment(self, container):
        environment = dict(IMAGE_ENVIRONMENT)
        fields = {"status.podIP": self.address, "metadata.name": self.name, "spec.nodeName": "rehearsal"}
        for variable in container["env"]:
            source = variable.get("valueFrom", {})
            if "fieldRef" in source:
                value = fields[source["fieldRef"]["fieldPath"]]
            elif "resourceFieldRef" in source:
                cpu = str(container["resources"]["requests"]["cpu"])
                value = str(math.ceil(float(cpu.removesuffix("m")) / (1000 if cpu.endswith("m") else 1)))
            else:
                value = expand(variable["value"], environment)
            environment[variable["name"]] = value
        return environment

    def run(self, container, volumes):
        environment = self.environment(container)
        user = self.spec["securityContext"]
        sandbox = f"--unshare-pid --as-pid-1 --unshare-uts --hostname {self.name} --proc /proc --dev /dev".split()
        shared = ("/usr", "/bin", "/lib", "/lib64", "/sys", "/etc/ssl", "/etc/alternatives")
        own = {self.cluster.folder / "resolv.conf": "/etc/resolv.conf", self.folder / "hosts": "/etc/hosts"}
        for folder in ("/etc", "/etc/shoal", "/opt", "/var", "/var/lib"):
            sandbox += ["--perms", "755", "--dir", folder]
        for source, target in ({path: path for path in shared} | own | self.cluster.program).items():
            sandbox += ["--ro-bind-try", source, target]
        for mount in container["volumeMounts"]:
            sandbox += ["--ro-bind" if mount.get("readOnly") else "--bind", volumes[mount["name"]], mount["mountPath"]]
        sandbox += ["--remount-ro", "/", "--chdir", "/var/lib/shoal"]
        become = f"setpriv --reuid {user['runAsUser']} --regid {user['runAsGroup']} --groups {user['fsGroup']} --no-new-privs"
        words = [expand(word, environment) for word in container.get("command", ["shoal"]) + container.get("args", [])]
        told, tells = os.pipe()
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                [
                    shutil.which("ip"),
                    "netns",
                    "exec",
                    self.name,
                    shutil.which("bwrap"),
                    "--info-fd",
                    str(tells),
                    *sandbox,
                    *become.split(),
                    *words,
                ],
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                pass_fds=[tells],
            )
        os.close(tells)
        with os.fdopen(told) as info:
            self.pid = json.load(info)["child-pid"]

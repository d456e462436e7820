"""Installs the chart with Helm, and takes its pods through failures: helm.py PROGRAM DIRECTORY"""

import json
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import containers
import kubernetes
from containers import HOME, REPOSITORY, SITES, is_one_mesh, run, shoal, wait
from kubernetes import Pod, api, create_namespace, secret, volume

CHART = REPOSITORY / "cluster/helm/shoal"
FIRST_CHART = REPOSITORY / "testbed/tests/deployments/0.1"
kubelet = kubernetes.Kubelet()


def helm(namespace, release, *flags, chart=CHART, **values):
    command = ["helm", "upgrade", "--install", f"--namespace={namespace}", release, chart]
    return run(*command, "--values=-", *flags, stdin=json.dumps({"memoryMiB": 64, **values}))


def wait_for_mesh(what, *names):
    wait(what, lambda: is_one_mesh(kubelet.find(*names), Pod.token))
    for pod in kubelet.find(*names):
        wait(f"{pod.name} serves", lambda pod=pod: pod.get(8080, "/") == b"from the origin")


def wait_for_ca_keys(*names):
    keys = [pod.mounts["/data"] / "authority/ca.key" for pod in kubelet.find(*names)]
    wait("the voters have the CA's key", lambda: len({key.read_text() for key in keys}) == 1)


def new_mesh_survives_failures():
    eu = ["eu-0", "eu-1", "eu-2"]
    create_namespace("new")
    helm("new", "eu", sites=SITES)
    wait_for_mesh("helm install gives a mesh", *eu)
    wait_for_ca_keys(*eu)
    for pod in kubelet.find(*eu):
        keys = {key.name for mount in pod.mounts.values() for key in mount.rglob("*.key")}
        assert keys == {f"{pod.name}.key", "ca.key"}, keys

    kubelet.lose(*eu)
    shutil.rmtree(volume("new", "data-eu-0"))
    kubelet.held.remove("eu-0")
    wait(
        "pod 0 waits for the others", lambda: kubelet.find("eu-0")[0].has_logged("waiting to join")
    )
    kubelet.held -= set(eu)
    wait_for_mesh("all pods have new addresses, and pod 0 an empty volume", *eu)
    wait_for_ca_keys(*eu)

    before, join_secret = kubelet.find(*eu), secret("new", "eu-join")
    helm("new", "eu", sites=SITES, replicas=4)
    certificate = ["-keyout", HOME / "tls.key", "-out", HOME / "tls.crt", "-subj", "/CN=shop.test"]
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *certificate,
        "-addext", "subjectAltName=DNS:shop.test")  # fmt: skip
    files = {name: (HOME / name).read_text() for name in ["tls.crt", "tls.key"]}
    create_secret("new", "shop", files)
    helm(
        "new",
        "us",
        replicas=1,
        tiers=["edge"],
        bootstrap=False,
        seeds=["eu-0.eu-mesh:7400"],
        joinSecret="eu-join",
        advertise="$(SHOAL_NAME).us-mesh:7400",
        https={"enabled": True, "certificateSecrets": ["shop"]},
        diskGiB=1,
        storage={"size": "3Gi"},
        trustedProxies=["192.0.2.0/24"],
        proxyProtocol=True,
        extraConfig="capacity = 50",
        extraEnv=[{"name": "SHOAL_LOG_LEVEL", "value": "requests"}],
    )
    wait_for_mesh("another replica and another region join", *eu, "eu-3", "us-0")
    assert kubelet.find(*eu) == before and secret("new", "eu-join") == join_secret
    (edge,) = kubelet.find("us-0")
    nodes = json.loads(edge.get(7480, "/v1/status", edge.token()))["nodes"]
    assert [(one["region"], one["tiers"]) for one in nodes if one["name"] == "us-0"] == [
        ("us", ["edge"])
    ]
    assert (edge.mounts["/data"] / "cache").is_dir()
    resolve = f"--resolve shop.test:8443:{edge.address}".split()
    body = run("curl", "-sS", "--cacert", HOME / "tls.crt", *resolve, "https://shop.test:8443/")
    assert body == "from the origin", body


def release_of_the_first_chart_upgrades():
    old = ["old-0", "old-1", "old-2"]
    create_namespace("old")
    shoal("ca", "init", HOME / "ca", "--mesh=prod")
    for name in old:
        shoal("ca", "issue", name, "--region=eu", "--dir", HOME / "ca", "--out", HOME / "tls")
    create_secret(
        "old", "shoal-tls", {file.name: file.read_text() for file in (HOME / "tls").iterdir()}
    )
    create_secret("old", "shoal-admin", {"token": "0123456789abcdef"})
    helm("old", "old", chart=FIRST_CHART)
    wait("the first chart gives a mesh", lambda: is_one_mesh(kubelet.find(*old), Pod.token))

    assert "--cascade=orphan" in helm("old", "old")
    wait("all pods are replaced", lambda: all("/join" in pod.mounts for pod in kubelet.find(*old)))
    before = kubelet.find(*old)
    run("kubectl", "--namespace=old", "delete", "statefulset", "old", "--cascade=orphan")
    assert "--cascade=orphan" not in helm("old", "old", sites=SITES)
    wait_for_mesh("the release is upgraded", *old)
    assert kubelet.find(*old) == before and before[0].token() == "0123456789abcdef"

    kubelet.lose("old-0")
    shutil.rmtree(volume("old", "data-old-0"))
    kubelet.held.remove("old-0")
    wait_for_mesh("pod 0 has an empty volume and an offline CA", *old)


def values_are_checked():
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    definition = {
        "metadata": {"name": "servicemonitors.monitoring.coreos.com"},
        "spec": {
            "group": "monitoring.coreos.com",
            "scope": "Namespaced",
            "names": {"kind": "ServiceMonitor", "plural": "servicemonitors"},
            "versions": [version],
        },
    }
    api("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "POST", definition)
    run("helm", "lint", "--strict", CHART)
    plain = run("helm", "template", "eu", CHART)
    assert "raft.distance" not in plain and "--lease" not in plain, plain
    timed = run("helm", "template", "eu", CHART, "--set", "raftDistance=wan,leaseSeconds=5")
    assert "raft.distance" in timed and "--bootstrap --lease=5" in timed, timed
    rest = {
        "serviceMonitor": {"enabled": True, "secret": "metrics", "labels": {"release": "eu"}},
        "hostNetwork": True,
        "service": {
            "type": "NodePort",
            "externalTrafficPolicy": "Local",
            "annotations": {"a": "b"},
        },
        "storage": {"className": "fast"},
        "sites": SITES,
        "imagePullSecrets": [{"name": "registry"}],
        "extraEnvFrom": [{"secretRef": {"name": "s3"}}],
        "extraVolumes": [{"name": "countries", "configMap": {"name": "countries"}}],
        "extraVolumeMounts": [{"name": "countries", "mountPath": "/countries"}],
        "podAnnotations": {"a": "b"},
        "nodeSelector": {"pool": "cdn"},
        "tolerations": [{"operator": "Exists"}],
        "affinity": {"podAntiAffinity": {}},
    }
    rendered = run("helm", "template", "rest", CHART, "--values=-", stdin=json.dumps(rest))
    monitor = next(it for it in rendered.split("\n---") if "kind: ServiceMonitor" in it)
    assert "serverName: mesh.shoal" in monitor and "{name: metrics, key: token}" in monitor, monitor
    create = ["kubectl", "create", "--dry-run=server", "--validate=strict", "--filename=-"]
    wait("the other values are accepted", lambda: "servicemonitor" in run(*create, stdin=rendered))
    for values, advice in {
        "replica=3": "replica",
        "tiers={egde}": "regional",
        "tiers={edge}": "edges cannot form a mesh",
        "bootstrap=false": "set seeds",
        "bootstrap=false,seeds={eu:7400}": "set joinSecret",
        "diskGiB=10": "set storage.size to 12Gi",
        "diskGiB=200,storage.size=202Gi": "set storage.size to 218Gi",
        "proxyProtocol=true": "needs trustedProxies",
        "https.certificateSecrets={shop}": "needs https.enabled",
        "serviceMonitor.enabled=true": "set serviceMonitor.secret",
        "advertise=eu.example:7400": "$(SHOAL_NAME)",
    }.items():
        command = ["helm", "template", "bad", CHART, "--set", values]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode != 0 and advice in done.stderr, (values, done.stderr)


def create_secret(namespace, name, files):
    body = {"metadata": {"name": name}, "stringData": files}
    api(f"/api/v1/namespaces/{namespace}/secrets", "POST", body)


if __name__ == "__main__":
    try:
        containers.set_up()
        kubernetes.start()
        kubelet.start()
        tests = [
            new_mesh_survives_failures,
            release_of_the_first_chart_upgrades,
            values_are_checked,
        ]
        with ThreadPoolExecutor() as pool:
            for test in [pool.submit(test) for test in tests]:
                test.result()
        containers.check_no_panic()
    except BaseException:
        containers.print_logs()
        raise

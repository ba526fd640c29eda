"""Stand-in for the firewall of kube-router: turns the `ingress` of network policies into rules of iptables."""

import ipaddress
import json
import os
import signal
import ssl
import subprocess
import sys
import threading
import time
import urllib.request

ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
PODS = "/api/v1/pods"
NAMESPACES = "/api/v1/namespaces"
POLICIES = "/apis/networking.k8s.io/v1/networkpolicies"
# The names of the real program, because Arcus checks and removes these chains.
MAIN, TAIL = "KUBE-ROUTER-FORWARD", "KUBE-NWPLCY-TAIL"
OWN = ("KUBE-POD-FW-", "KUBE-NWPLCY-")


def labels(item):
    return item["metadata"].get("labels", {})


def selects(selector, item):
    has = labels(item)

    def holds(term):
        key, values = term["key"], term.get("values", [])
        return {
            "In": has.get(key) in values,
            "NotIn": has.get(key) not in values,
            "Exists": key in has,
            "DoesNotExist": key not in has,
        }[term["operator"]]

    wanted = selector.get("matchLabels", {})
    return wanted.items() <= has.items() and all(map(holds, selector.get("matchExpressions", [])))


def sources(peer, home, pods, namespaces):
    """The IPv4 ranges of one entry of `from`, in a policy of the namespace `home`."""
    if "ipBlock" in peer:
        ranges = [ipaddress.ip_network(peer["ipBlock"]["cidr"], strict=False)]
        for hole in peer["ipBlock"].get("except", []):
            hole = ipaddress.ip_network(hole, strict=False)
            ranges = [it for it in ranges if not it.subnet_of(hole)]
            ranges = [part for it in ranges for part in (it.address_exclude(hole) if hole.subnet_of(it) else [it])]
        return [str(it) for it in ranges if it.version == 4]
    names = [home]
    if "namespaceSelector" in peer:
        names = [it["metadata"]["name"] for it in namespaces if selects(peer["namespaceSelector"], it)]
    chosen = [it for it in pods if it["metadata"]["namespace"] in names and selects(peer.get("podSelector", {}), it)]
    return [it["status"]["podIP"] for it in chosen]


def ports(rule, pod):
    """The matches of iptables for the ports of a rule."""
    if not rule.get("ports"):
        yield ""
    for entry in rule.get("ports", []):
        protocol, port = "-p " + entry.get("protocol", "TCP").lower(), entry.get("port")
        if port is None:
            yield protocol
        elif isinstance(port, int):
            yield f"{protocol} --dport {port}:{entry.get('endPort', port)}"
        else:
            declared = [it for container in pod["spec"]["containers"] for it in container.get("ports", [])]
            yield from (f"{protocol} --dport {it['containerPort']}" for it in declared if it.get("name") == port)


def chains(node, pods, namespaces, policies):
    """The rules of each chain. Only forwarded packets pass them, so those of the pod's own node do not."""
    is_running = lambda it: it["status"].get("podIP") and it["status"]["phase"] not in ("Succeeded", "Failed")
    pods = [it for it in pods if is_running(it) and not it["spec"].get("hostNetwork")]
    policies = [it for it in policies if "Ingress" in it["spec"]["policyTypes"]]
    found = {MAIN: ["-m conntrack --ctstate ESTABLISHED,RELATED -j RETURN", "-p icmp -j RETURN"]}
    for pod in [it for it in pods if it["spec"]["nodeName"] == node["metadata"]["name"]]:
        home, address = pod["metadata"]["namespace"], pod["status"]["podIP"]
        own, is_selected = [], False
        for number, policy in enumerate(policies):
            if policy["metadata"]["namespace"] != home or not selects(policy["spec"].get("podSelector", {}), pod):
                continue
            is_selected = True
            for place, rule in enumerate(policy["spec"].get("ingress", [])):
                peers = rule.get("from") or [{"ipBlock": {"cidr": "0.0.0.0/0"}}]
                name = f"KUBE-NWPLCY-{number}-{place}"
                found[name] = [f"-s {it} -j ACCEPT" for peer in peers for it in sources(peer, home, pods, namespaces)]
                own += [f"{match} -j {name}" for match in ports(rule, pod)]
        if is_selected:
            found[f"KUBE-POD-FW-{address}"] = own + ["-j REJECT"]
            found[MAIN].append(f"-d {address} -j KUBE-POD-FW-{address}")
        found[MAIN].append(f"-d {address} -j RETURN")
    found[MAIN].append(f"-j {TAIL}")
    found[TAIL] = [f"-d {it} -j REJECT" for it in node["metadata"]["annotations"]["kube-router.io/pod-cidrs"].split(",")]
    return found


def write(wanted, before):
    """Replaces the rules in one transaction, if they have changed or somebody has flushed them."""
    present = subprocess.run(["iptables", "-w", "-S"], check=True, capture_output=True, text=True).stdout.splitlines()
    has_jump = f"-A FORWARD -j {MAIN}" in present
    if wanted == before and has_jump:
        return
    old = [it[3:] for it in present if it.startswith("-N ") and it[3:].startswith(OWN) and it[3:] not in wanted]
    lines = ["*filter"] + [f":{it} - [0:0]" for it in [*wanted, *old]]
    lines += [f"-A {name} {rule}" for name, rules in wanted.items() for rule in rules]
    lines += ["-D" + it[2:] for it in present if it.startswith("-A FORWARD ") and it.split()[-1] in old]
    lines += [f"-X {it}" for it in old] + ([] if has_jump else [f"-I FORWARD -j {MAIN}"]) + ["COMMIT", ""]
    subprocess.run(["iptables-restore", "-w", "--noflush"], check=True, input="\n".join(lines), text=True)


def ask(path):
    url = "https://{KUBERNETES_SERVICE_HOST}:{KUBERNETES_SERVICE_PORT}".format(**os.environ) + path
    with open(f"{ACCOUNT}/token") as token:
        request = urllib.request.Request(url, headers={"Authorization": "Bearer " + token.read()})
    return urllib.request.urlopen(request, timeout=10, context=ssl.create_default_context(cafile=f"{ACCOUNT}/ca.crt"))


def follow(path, lists, changed):
    """Keeps `lists[path]` current. A watch is short, so that one to a lost control plane ends soon."""
    version = None
    while True:
        try:
            if version is None:
                listed = json.load(ask(path))
                version = listed["metadata"]["resourceVersion"]
                lists[path] = {it["metadata"]["uid"]: it for it in listed["items"]}
                changed.set()
            for event in map(json.loads, ask(f"{path}?watch=1&timeoutSeconds=7&resourceVersion={version}")):
                item = event["object"]
                version, uid = item["metadata"]["resourceVersion"], item["metadata"]["uid"]
                lists[path] = {key: it for key, it in {**lists[path], uid: item}.items() if key != uid or event["type"] != "DELETED"}
                changed.set()
        except Exception as error:  # Also an event of the type ERROR, whose object has no version.
            print(f"{path}: {error!r}", flush=True)
            version = None
            time.sleep(1)


def main():
    print("This is a stand-in for kube-router. It enforces only the `ingress` of network policies.", flush=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    node = json.load(ask("/api/v1/nodes/" + os.environ["NODE_NAME"]))
    paths, lists, changed, before = [PODS, NAMESPACES, POLICIES], {}, threading.Event(), None
    for path in paths:
        threading.Thread(target=follow, args=(path, lists, changed), daemon=True).start()
    while True:
        changed.wait(5)
        changed.clear()
        if len(lists) == len(paths):
            wanted = chains(node, *(lists[it].values() for it in paths))
            write(wanted, before)
            before = wanted
            time.sleep(0.2)


if __name__ == "__main__":
    main()

"""Jobs for the Python client. `python-client.py JOB ARGUMENT...` prints the job's result as JSON."""

import json
import logging
import re
import sys

import urllib3
from kubernetes import client, config, dynamic, utils, watch
from kubernetes.leaderelection import electionconfig, leaderelection
from kubernetes.leaderelection.resourcelock.configmaplock import ConfigMapLock
from kubernetes.stream import portforward, stream

NAMESPACE = "python"
# The models refuse two things that Kubernetes sends too: an EndpointSlice without endpoints, and an
# Event without `eventTime`, as the core group has them. So these lists hold only complete samples.
SELECTORS = {"DiscoveryV1Api": "set=samples,!kubernetes.io/service-name", "EventsV1Api": "set=timed"}


def list_every_kind():
    """Counts the objects of each served kind. The models refuse an object that lacks a required field."""
    counts, errors = {}, {}
    for api_name in filter(re.compile(r".*V\d\w*Api").fullmatch, dir(client)):
        api = getattr(client, api_name)()
        for name in filter(re.compile(r"list_(?!namespaced_)\w+(?<!_with_http_info)").fullmatch, dir(api)):
            try:
                found = getattr(api, name)(label_selector=SELECTORS.get(api_name, ""))
                kind = found.kind.removesuffix("List")
                counts[kind] = counts.get(kind, 0) + len(found.items)
            except client.ApiException as error:
                # The client also has the alpha and beta versions, which are off by default.
                if error.status != 404 or not re.search("alpha|beta", api_name):
                    errors[f"{api_name}.{name}"] = str(error)
            except ValueError as error:
                errors[f"{api_name}.{name}"] = str(error)
    return {"counts": counts, "errors": errors, "major": client.VersionApi().get_code().major}


def change_objects(manifests):
    utils.create_from_yaml(client.ApiClient(), manifests, namespace=NAMESPACE)
    apps, core = client.AppsV1Api(), client.CoreV1Api()
    stale = apps.read_namespaced_deployment("web", NAMESPACE)
    scale = apps.patch_namespaced_deployment_scale("web", NAMESPACE, {"spec": {"replicas": 1}})
    try:
        apps.replace_namespaced_deployment("web", NAMESPACE, stale)
        refusal = None
    except client.ApiException as error:
        refusal = error.status
    label = [{"op": "add", "path": "/metadata/labels/tier", "value": "front"}]
    service = core.patch_namespaced_service("web", NAMESPACE, label)
    # A typed object that is sent back unchanged must lose nothing.
    replaced = core.replace_namespaced_service("web", NAMESPACE, service)
    return {
        "replicas": scale.spec.replicas,
        "refusal": refusal,
        "tier": service.metadata.labels["tier"],
        "isUnchanged": replaced == service,
    }


def use_dynamic_client():
    resources = dynamic.DynamicClient(client.ApiClient()).resources
    # Without a group, the search fails if discovery lists the kind in several groups.
    groups = [resources.get(kind=kind).group_version for kind in ("Deployment", "Ingress")]
    gadgets = resources.get(api_version="sample.example.com/v1", kind="Gadget")
    body = {"apiVersion": "sample.example.com/v1", "kind": "Gadget", "metadata": {"name": "mine"}}
    gadgets.server_side_apply(body={**body, "size": 3}, namespace=NAMESPACE, field_manager="first")
    try:
        gadgets.server_side_apply(body={**body, "size": 4}, namespace=NAMESPACE, field_manager="second")
        refusal = None
    except dynamic.exceptions.ConflictError as error:
        refusal = error.status
    sizes = [gadget.size for gadget in gadgets.get(namespace=NAMESPACE).items]
    return {"groups": groups, "refusal": refusal, "sizes": sizes}


def use_streams(pod):
    def run(script, **options):
        command = ["sh", "-c", script]
        execute = client.CoreV1Api().connect_get_namespaced_pod_exec
        return stream(execute, pod, NAMESPACE, command=command, stdout=True, stderr=True, **options)

    shell = run("read line; echo $line; echo warning >&2; exit 7", stdin=True, _preload_content=False)
    shell.write_stdin("in and out\n")
    shell.run_forever(timeout=60)
    connect = client.CoreV1Api().connect_get_namespaced_pod_portforward
    forwarded = portforward(connect, pod, NAMESPACE, ports="3000").socket(3000)
    forwarded.sendall(b"GET / HTTP/1.0\r\n\r\n")
    return {
        "exec": [shell.read_stdout(), shell.read_stderr(), shell.returncode],
        "lines": len(run("seq 100000").splitlines()),
        "page": b"".join(iter(lambda: forwarded.recv(4096), b"")).decode(),
    }


def follow_config_maps(*contexts):
    """Prints events until a deletion. If a server dies, it resumes at the next one without a list."""
    apis = [client.CoreV1Api(config.new_client_from_config(context=name)) for name in contexts]
    version = apis[0].list_namespaced_config_map(NAMESPACE).metadata.resource_version
    print("listed", flush=True)
    for api in apis:
        options = {"label_selector": "watched", "resource_version": version}
        try:
            for event in watch.Watch().stream(api.list_namespaced_config_map, NAMESPACE, **options):
                version = event["object"].metadata.resource_version
                print(event["type"], event["object"].metadata.name, flush=True)
                if event["type"] == "DELETED":
                    return "done"
        except urllib3.exceptions.HTTPError:
            print("broken", flush=True)


def run_for_leader(identity):
    logging.basicConfig(level=logging.INFO)
    settings = electionconfig.Config(
        ConfigMapLock("election", NAMESPACE, identity),
        lease_duration=15,
        renew_deadline=10,
        retry_period=1,
        onstarted_leading=lambda: print("leading", flush=True),
        onstopped_leading=lambda: print("stopped", flush=True),
    )
    leaderelection.LeaderElection(settings).run()


config.load_kube_config()
print(json.dumps(globals()[sys.argv[1]](*sys.argv[2:])))
